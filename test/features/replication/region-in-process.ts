// One region of a fleet in one thread: real services over a real state machine with real keys.
import { proposalHandlers } from "../../../src/features/proposals/handlers.ts";
import assert from "node:assert/strict";
import type { Principal } from "../../../src/core/access/principal.ts";
import { clusterId, nodeId } from "../../../src/base/ids.ts";
import type { KnownRegion } from "../../../src/generated/record-types.ts";
import { ownFeatureLevel } from "../../../src/core/machine/feature-level.ts";
import { MemoryState } from "../../support/memory-state.ts";
import { votersOnly, type Configuration } from "../../../src/core/raft/configuration.ts";
import { listenerHandlers } from "../../../src/features/replication/receiving/announce-listener.ts";
import { identityHandlers } from "../../../src/features/replication/operations/identity-handlers.ts";
import type { LinkRequest, RegionWire } from "../../../src/features/replication/region-wire.ts";
import { withLevelCheck } from "../../../src/features/replication/region-levels.ts";
import { ruleHandlers } from "../../../src/features/replication/operations/rule-handlers.ts";
import { ReplicationRules } from "../../../src/features/replication/rules/replication-rules.ts";
import { ownLinkKeys } from "../../../src/features/replication/sending/own-link-keys.ts";
import {
  pushRound,
  type PushDeps,
  type PushRound,
} from "../../../src/features/replication/sending/push-documents.ts";
import {
  listRegions,
  regionHandlers,
} from "../../../src/features/replication/operations/region-handlers.ts";
import { createFetchLatest } from "../../../src/features/replication/operations/fetch-latest.ts";
import { RegionLinks } from "../../../src/features/replication/sending/region-links.ts";
import type { RegionServiceDeps } from "../../../src/features/replication/known-regions.ts";
import { readRecord } from "../../../src/core/storage/codecs/record-table.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { KeyringService } from "../../../src/core/services/unsealing/keyring-service.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import type { DraftOf, OperationName, ResponseOf } from "../../../src/contract/operations.ts";
import { resumeCluster } from "../../../src/core/services/cluster/resume-cluster.ts";
import { unsealKeyOf } from "../../core/services/service-node.ts";
import { keptState, type KeptState } from "../../support/kept-state.ts";
import { keyInHand } from "../../support/key-in-hand.ts";
import { ListedMembership } from "../../support/listed-membership.ts";
import { SoloRaftGroup } from "../../support/solo-raft-group.ts";
import { servicePartsOf, type ServedParts } from "../../support/service-parts.ts";
import { RegionHealth } from "../../../src/core/health/region-health.ts";
import { webhookHandlers, webhookChecks } from "../../../src/features/webhooks/handlers.ts";
import { leaseHandlers } from "../../../src/features/leases/handlers.ts";
import { Leases } from "../../../src/features/leases/leases.ts";
import { memoryEngine } from "./memory-database.ts";
import { RegionTime } from "./region-time.ts";
import { RegionMachine } from "./region-machine.ts";
import { rotationHandlers } from "../../../src/features/rotation/operations/handlers.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { serviceHandlers } from "../../support/service-handlers.ts";
import { incidentHandlers } from "../../../src/features/incidents/feature.ts";
import { healthSource } from "../../../src/features/replication/rules/health-source.ts";
import { extend } from "../../../src/core/feature/feature.ts";
import { runningLeases } from "../../../src/features/leases/feature.ts";
import { createCoreChecks } from "../../../src/core/health/leader-checks.ts";
import { caChecks } from "../../../src/node/certificates/feature.ts";
import { shippingChecks } from "../../../src/features/audit-shipping/health.ts";
import { rotationChecks } from "../../../src/features/rotation/health.ts";
import { addressChecks } from "../../../src/features/people/address-check.ts";
import { exposureChecks } from "../../../src/features/incidents/exposure-check.ts";
import { replicationChecks } from "../../../src/features/replication/monitoring/health.ts";

import type { RotationScheduler } from "../../../src/features/rotation/rotation-scheduler.ts";
import type { FleetInProcess } from "./fleet-in-process.ts";
import { until } from "../../support/waiting.ts";
import { EncryptionInProcess } from "../encryption/encryption-in-process.ts";
import type { Checks } from "../../../src/core/services/extensions.ts";
import { callRegion } from "../../../src/features/replication/relayed-calls.ts";
import { syncHandlers } from "../../../src/features/syncs/handlers.ts";
import { syncChecks } from "../../../src/features/syncs/reports.ts";
import { SyncScheduler } from "../../../src/features/syncs/scheduler.ts";
import { leaseChecks } from "../../../src/features/leases/health.ts";
import { createOtherRegions } from "../../../src/features/replication/feature.ts";

const account = "000000000000";

const administrator: Principal = {
  arn: `arn:aws:iam::${account}:user/administrator`,
  account,
  kind: "administrator",
};

/** The test says when a region tells another one something. */
class QuietLinks extends RegionLinks {
  override poll(): void {
    return undefined;
  }

  /** Runs the leader's own round for each link, and waits until the one to `region` has ended. */
  async runRound(region: string): Promise<void> {
    const before = this.stateOf(region);
    super.poll();
    await until("the round ends", () => {
      const { remote, trouble } = this.stateOf(region);
      return remote !== before.remote || trouble !== before.trouble;
    });
  }
}

export class RegionInProcess {
  /** A test that expects unexpected errors of jobs sets this. Otherwise they are thrown. */
  jobErrors: unknown[] | undefined;
  readonly name: string;
  readonly life: number;
  readonly group: SoloRaftGroup;
  readonly parts: ServedParts;
  readonly service: RegionServiceDeps;
  readonly links: QuietLinks;
  readonly fetchLatest: ReturnType<typeof createFetchLatest>;
  readonly time: RegionTime;
  readonly replicationRules: ReplicationRules;
  readonly machine: RegionMachine;
  readonly health: RegionHealth;
  readonly leases: Leases;
  readonly encryption: EncryptionInProcess;
  /** Of the last rotation scheduler that a test has run here. */
  readonly forecasts: RotationScheduler["forecasts"] = new Map();
  waiting: RotationScheduler["waiting"] = new Map();
  logins: RotationScheduler["logins"] | undefined;
  readonly #keys: KeyringService;
  readonly #dispatcher: Dispatcher;
  readonly #wire: RegionWire;
  /** Where the next round of telling a region goes on. */
  readonly #resumeAfter = new Map<string, PushRound["resumeAfter"]>();

  /** `life`: counts the clusters that the region was. */
  constructor(fleet: FleetInProcess, name: string, life = 1, state = foundedState(name)) {
    this.name = name;
    this.life = life;
    const { clock } = (this.time = fleet.timeIn(name));
    this.group = new SoloRaftGroup(clock, state);
    const entropy = fleet.entropyOf(`${name} ${life}`);
    const home = { clusterId: clusterId(`cluster-${life}-of-${name}`), region: name };
    const inHand = keyInHand(unsealKeyOf(name.length));
    const keys = new KeyringService({ ...inHand, group: this.group, home, clock, entropy });
    this.#keys = keys;
    const membership = new ListedMembership(this.group, clock);
    membership.clusterId = home.clusterId;
    const parts = servicePartsOf({
      group: this.group,
      keys,
      clock,
      entropy,
      nodeId: `${name}-n1`,
      membership,
      identity: { region: name, account },
    });
    this.parts = parts;
    this.machine = new RegionMachine(this.parts);
    const checks: Checks[] = [];
    this.health = new RegionHealth({ ...this.machine.healthDeps, checks: () => checks });
    const service = {
      services: this.parts,
      health: healthSource(this.health),
      clusterId: home.clusterId,
      authority: () => `the authority of ${name}`,
      caller: (options: { readonly deadlineMs: number }) =>
        nodeCaller(this.parts, nodeId(`${name}-n1`), options),
    };
    this.#wire = withLevelCheck({
      ask: ({ region, clusterId: expected }, call, request) =>
        fleet.ask(name, region, { call, request, clusterId: expected }),
    });
    const later = () => () => undefined;
    const onJobError = (error: unknown): void => {
      if (this.jobErrors === undefined) throw error;
      this.jobErrors.push(error);
    };
    const job = { later, onJobError };
    this.fetchLatest = createFetchLatest({ service, wire: this.#wire });
    this.links = new QuietLinks({
      service,
      wire: this.#wire,
      fetchLatest: this.fetchLatest,
      ...job,
    });
    const troubleWith = () => undefined;
    this.replicationRules = new ReplicationRules({
      service,
      wire: this.#wire,
      ...job,
      troubleWith,
      heardAt: (region) => this.links.stateOf(region).heardAt,
      strandedIn: this.links.strandedIn.bind(this.links),
    });
    this.service = {
      ...service,
      onContact: this.links.onContact.bind(this.links),
      onAssessed: this.replicationRules.noteAssessed.bind(this.replicationRules),
      dispatcher: { call: (...call) => this.#dispatcher.call(...call) },
      onHandover: this.replicationRules.visitSoon.bind(this.replicationRules),
    };
    const join = (ticket: { readonly region: string }, request: LinkRequest<"join">) =>
      fleet.ask(name, ticket.region, { call: "join", request });
    this.leases = new Leases({
      ...service,
      ...job,
      engineFor: () => memoryEngine(fleet.clock, fleet.databaseUsers),
      send: (caller, request) => this.#dispatcher.call("IssueLease", caller, request),
    });
    extend(parts.extensions, runningLeases(this.leases).hooks);
    this.encryption = new EncryptionInProcess(this.service, () => this.machine.backup);
    extend(parts.extensions, { otherRegions: createOtherRegions(parts, this.#wire) });
    const requireLogin: RotationScheduler["logins"]["requireLogin"] = async (...asked) =>
      this.logins?.requireLogin(...asked);
    checks.push(
      leaseChecks,
      this.encryption.checks,
      createCoreChecks(),
      caChecks(() => Promise.resolve([])),
      shippingChecks,
      rotationChecks(this),
      webhookChecks,
      addressChecks,
      exposureChecks,
      replicationChecks({ list: listRegions(this), replicationRules: this.replicationRules }),
      syncChecks,
    );
    const syncs = new SyncScheduler({
      ...service,
      onJobError,
      later: fleet.later,
      send: (request) => fleet.sendOutside(this, request),
    });
    this.group.onApplied(() => {
      syncs.poll();
    });
    this.#dispatcher = new Dispatcher(this.parts, {
      ...serviceHandlers,
      ...syncHandlers(syncs),
      ...rotationHandlers,
      ...regionHandlers({ service, links: this.links, wire: this.#wire, join, requireLogin }),
      ...ruleHandlers(this.replicationRules, this.#wire),
      ...this.health.handlers,
      ...leaseHandlers(this.leases),
      ...this.encryption.handlers,
      ...webhookHandlers,
      ...proposalHandlers(),
      ...incidentHandlers,
      ...identityHandlers(this.#wire),
      CallRegion: callRegion(this.#wire),
      ...listenerHandlers,
      ResumeCluster: resumeCluster,
    });
  }

  async open(): Promise<void> {
    const node = nodeId(`${this.name}-n1`);
    const addresses = { peer: "here:1", grpc: "here:2", https: "here:3" };
    const featureLevel = ownFeatureLevel;
    await this.group.propose({ kind: "announce_member", nodeId: node, addresses, featureLevel });
    await this.#keys.poll();
    const caller = this.service.caller({ deadlineMs: this.parts.clock.monotonicMs() + 5_000 });
    const announcement = { nodeId: node, address: `${this.name}:4` };
    await this.#dispatcher.call("AnnounceListener", caller, announcement);
  }

  call<Name extends OperationName>(
    operation: Name,
    draft: DraftOf<Name>,
    principal = administrator,
  ): Promise<ResponseOf<Name>> {
    const deadlineMs = this.parts.clock.monotonicMs() + 60_000;
    const caller = { principal, requestId: "request-1", deadlineMs };
    return this.#dispatcher.call(operation, caller, draft);
  }

  /** One round of telling another region what it is owed. */
  async push(to: string): Promise<PushRound> {
    const known = this.known(to);
    assert.ok(known !== undefined, `${this.name} knows ${to}`);
    const round = await pushRound(await this.pushParts(), known, this.#resumeAfter.get(to));
    this.#resumeAfter.set(to, round.resumeAfter);
    return round;
  }

  /** One run of the replication rules for another region, if there are any. */
  async applyRules(to: string): Promise<void> {
    const known = this.known(to);
    if (known !== undefined) await this.replicationRules.applyRules(known);
  }

  async pushParts(): Promise<PushDeps> {
    const keyring = this.parts.keys.keyring();
    assert.ok(keyring !== undefined);
    const caller = this.service.caller({ deadlineMs: this.parts.clock.monotonicMs() + 60_000 });
    const call = { deps: this.parts, caller };
    const keys = await ownLinkKeys(call, keyring);
    return { call, clusterId: this.service.clusterId, keys, wire: this.#wire };
  }

  /** Sets the feature level of its only node, even to a lower one. */
  announceLevel(featureLevel: number): void {
    const node = nodeId(`${this.name}-n1`);
    const member = this.group.view.member(node);
    assert.ok(member !== undefined);
    this.group.view.absorb([{ row: "member", nodeId: node, record: { ...member, featureLevel } }]);
  }

  /** Its node opens no value any more. */
  lock(): void {
    this.#keys.lock();
  }

  /** What a backup of now would bring back. */
  keep(): KeptState {
    return keptState(this.group.view, this.service.clusterId);
  }

  known(region: string): KnownRegion | undefined {
    return readRecord(this.group.view, recordTables.region, region);
  }

  async value(secretId: string, versionId?: string): Promise<string | undefined> {
    return (await this.call("GetSecretValue", { secretId, versionId })).secretString;
  }

  /** The id of an orphan of the secret that has this value. */
  async orphanWith(name: string, value: string): Promise<string | undefined> {
    let after: string | undefined;
    do {
      const { orphans = [], next } = await this.call("ListOrphans", { prefix: `${name} `, after });
      for (const { id } of orphans.filter(({ versionId }) => versionId !== undefined)) {
        if ((await this.call("GetOrphan", { id })).secretString === value) return id;
      }
      after = next;
    } while (after !== undefined);
    return undefined;
  }
}

export function foundersOf(region: string): Configuration {
  return votersOnly([nodeId(`${region}-n1`)]);
}

function foundedState(region: string): MemoryState {
  return new MemoryState(foundersOf(region));
}
