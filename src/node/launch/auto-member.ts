// What a running node adds under `holdfast server auto`: it reports its state to the other members,
// invites empty ones, replaces the members whose volumes they lost, and delays a stop that would
// cost the region its quorum.
import { existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { utf8 } from "../../base/bytes.ts";
import { nodeId, type NodeId } from "../../base/ids.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { numberedNodeId } from "../../contract/join-token.ts";
import type { AutoOrder } from "../../contract/local/launch-order.ts";
import type { ClusterSecret } from "../../core/crypto/cluster-secret.ts";
import { isUsed } from "../../core/machine/membership.ts";
import type { Log } from "../../core/observability/log.ts";
import type { LinkCallReceived } from "../../features/replication/api.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { bundleOf, readAuthority } from "../../core/services/cluster/region-authority.ts";
import type { Configuration } from "../config/config.ts";
import { nodeDirectory } from "../config/node-directory.ts";
import { isNeededForQuorum, supersededMember } from "../discovery/decisions.ts";
import {
  serveHello,
  memberState,
  readClusterSecret,
  readInvite,
  type RunningState,
} from "../discovery/protocol.ts";
import { isReadyVoter } from "../node-status.ts";

const pollMs = 1_000;
const proposalMs = 5_000;
const tokenLifetimeMs = 300_000;

export class AutoMember {
  readonly #order: AutoOrder;
  readonly #configuration: Configuration;
  readonly #log: Log;
  #phase: "running" | "waiting_to_stop" | "stopping" = "running";

  constructor(order: AutoOrder, configuration: Configuration, log: Log) {
    this.#order = order;
    this.#configuration = configuration;
    this.#log = log;
  }

  /** Undefined for a call that is not part of discovery. */
  answer(services: ServiceDeps, received: LinkCallReceived): Promise<Uint8Array> | undefined {
    if (received.call === "invite") return this.#invite(services, received);
    if (received.call !== "hello") return undefined;
    return serveHello(received, this.#secret(), () => this.#state(services));
  }

  /** Runs until the node stops. Any leader finishes what an earlier one began. */
  async replaceLostMembers({ group, membership, clock }: ServiceDeps): Promise<void> {
    for (;;) {
      await pause(pollMs);
      if (this.#phase === "stopping") return;
      if (group.leadership().kind !== "leader") continue;
      const lost = supersededMember(membership.members());
      if (lost === undefined) continue;
      const deadlineMs = clock.monotonicMs() + proposalMs;
      try {
        await (lost.learner === undefined
          ? membership.remove(lost.dead, { deadlineMs, safety: "kept" })
          : membership.promote(lost.learner, { deadlineMs, replacing: lost.dead }));
        this.#log.notice("Replaced a member that lost its data", { reason: `node "${lost.dead}"` });
      } catch (error) {
        // Such as a learner that has not caught up yet.
        if (!(error instanceof RefusedError)) throw error;
      }
    }
  }

  /** Until the region can spare this node or has no quorum anyway, or `--stop-wait` is over. */
  async waitUntilSpared(services: ServiceDeps): Promise<void> {
    // A second signal ends the wait.
    if (this.#phase !== "running") return;
    this.#phase = "waiting_to_stop";
    const end = performance.now() + this.#order.stopWait * 1_000;
    for (let round = 0; performance.now() < end && (await this.#isNeeded(services)); round++) {
      if (round % 60 === 0) {
        this.#log.warn("Delaying the stop: the region would lose its quorum without this node");
      }
      await pause(pollMs);
    }
  }

  /** From now on, the others must not count on this node. */
  close(): void {
    this.#phase = "stopping";
  }

  async #isNeeded(services: ServiceDeps): Promise<boolean> {
    const { nodeId: self } = this.#configuration;
    const secret = this.#secret();
    const others = services.membership
      .members()
      .members.filter((member) => member.standing !== "learner" && member.nodeId !== self)
      .map(({ addresses }) => memberState(addresses?.grpc ?? "", secret));
    if (!isNeededForQuorum(await Promise.all(others))) return false;
    // An election, as after the leader stopped, does not mean that the quorum is lost.
    return isReadyVoter(services, self, proposalMs);
  }

  /** Read at each use, so that the operator can replace it without a restart. */
  #secret(): ClusterSecret {
    return readClusterSecret(this.#order.clusterSecretFile);
  }

  /** No member may join before the initial member, as the leader, has created the first user. */
  #ca({ group }: ServiceDeps): string | undefined {
    const isFounding = existsSync(nodeDirectory(this.#order.dataDir).bootstrapping);
    const record = readAuthority(group.view);
    return isFounding ? undefined : record && bundleOf(record);
  }

  async #state(services: ServiceDeps): Promise<RunningState> {
    const { clusterId, region, account, nodeId: self } = this.#configuration;
    const { listen, advertise = listen } = this.#configuration;
    const isReady = await isReadyVoter(services, self);
    return {
      kind: "running",
      address: advertise.grpc,
      region,
      account,
      clusterId,
      ca: this.#ca(services),
      isLeader: services.group.leadership().kind === "leader",
      isReady: isReady && this.#phase !== "stopping",
      isWaitingToStop: this.#phase === "waiting_to_stop",
    };
  }

  async #invite(services: ServiceDeps, received: LinkCallReceived): Promise<Uint8Array> {
    const { group, membership, clock } = services;
    const ca = this.#ca(services);
    if (ca === undefined) throw refuseCall("no_leader", {});
    const { address, position } = await readInvite(received, this.#secret(), ca);
    const deadlineMs = clock.monotonicMs() + proposalMs;
    await group.readBarrier({ deadlineMs });
    const isReplacement = membership
      .members()
      .members.some((each) => each.standing !== "learner" && each.addresses?.grpc === address);
    const { token } = await membership.invite(this.#unusedId(services, position), {
      deadlineMs,
      lifetimeMs: tokenLifetimeMs,
      // A replacement must not vote beside the dead member: four voters need three for a quorum.
      becomes: isReplacement ? "learner" : "voter",
    });
    return utf8(token);
  }

  /** `REGION-n3` for the third member, then `REGION-n3-2` and so on for its replacements. */
  #unusedId({ group }: ServiceDeps, position: number): NodeId {
    const first = numberedNodeId(this.#configuration.region, position + 1);
    let id = first;
    for (let count = 2; isUsed(group.view, id); count++) id = nodeId(`${first}-${count}`);
    return id;
  }
}
