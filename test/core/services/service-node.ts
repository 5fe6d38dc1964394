// One node as the services see it: a dispatcher over a real state machine with real keys.
import assert from "node:assert/strict";
import type { Principal } from "../../../src/core/access/principal.ts";
import {
  RefusedError,
  type RefusalCode,
  type ErrorDetailsByCode,
} from "../../../src/contract/errors/errors.ts";
import { clusterId, nodeId } from "../../../src/base/ids.ts";
import { SecretKey } from "../../../src/core/crypto/secret-key.ts";
import { CaRotation } from "../../../src/node/certificates/ca-rotation.ts";
import { accessOn } from "../../../src/core/services/authorization/authorization.ts";
import type { Caller } from "../../../src/core/services/authorization/caller.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { KeyringService } from "../../../src/core/services/unsealing/keyring-service.ts";
import type { DraftOf, OperationName, ResponseOf } from "../../../src/contract/operations.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";
import { checkHandlers } from "../../../src/features/rotation/check-rotation.ts";
import { functionAt } from "../../../src/features/rotation/function-at.ts";
import { webhookHandlers } from "../../../src/features/webhooks/handlers.ts";
import { keyInHand } from "../../support/key-in-hand.ts";
import { ListedMembership } from "../../support/listed-membership.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";
import { SetClock } from "../../support/set-clock.ts";
import { SoloRaftGroup } from "../../support/solo-raft-group.ts";
import { servicePartsOf, type ServedParts } from "../../support/service-parts.ts";
import {
  ConsoleCredentials,
  consoleHandlers,
} from "../../../src/features/sign-in/console-credentials.ts";
import { rotationHandlers } from "../../../src/features/rotation/operations/handlers.ts";
import { callRegion } from "../../../src/features/replication/relayed-calls.ts";
import { startEncryption } from "../../../src/features/encryption/feature.ts";
import { leaseHandlers } from "../../../src/features/leases/handlers.ts";
import { Leases } from "../../../src/features/leases/leases.ts";
import type { LeaseDeps } from "../../../src/features/leases/superuser.ts";
import { nodeCaller } from "../../../src/core/services/node-caller.ts";
import { serviceHandlers } from "../../support/service-handlers.ts";
import { incidentHandlers } from "../../../src/features/incidents/feature.ts";
import { leaseEngine } from "../../../src/features/leases/engines/leasing-engines.ts";
import { extend } from "../../../src/core/feature/feature.ts";
import { runningLeases } from "../../../src/features/leases/feature.ts";
import { syncHandlers } from "../../../src/features/syncs/handlers.ts";
import { SyncScheduler } from "../../../src/features/syncs/scheduler.ts";

const identity = { region: "us-east-1", account: "000000000000" };
export const consoleSettings = {
  enabled: true,
  url: "",
  idleMs: 1e7,
  lifetimeMs: 1e7,
  administrator: undefined,
};
export const home = { clusterId: clusterId("cluster-1"), region: identity.region };
export const administrator: Principal = {
  arn: "arn:aws:iam::000000000000:user/administrator",
  account: identity.account,
  kind: "administrator",
};
/** Somebody of a kind that a newer release may know. */
export const stranger = {
  ...administrator,
  arn: "arn:aws:iam::000000000000:user/stranger",
  kind: "service",
} as unknown as Principal;

/** Tokens of the length that the model asks for. */
export const token = (number: number): string =>
  `00000000-0000-4000-8000-${String(number).padStart(12, "0")}`;

export interface ServiceNode {
  readonly parts: ServedParts;
  readonly group: SoloRaftGroup;
  readonly membership: ListedMembership;
  readonly clock: SetClock;
  readonly dispatcher: Dispatcher;
  readonly keys: KeyringService;
  readonly leases: Leases;
  call<Name extends OperationName>(
    operation: Name,
    draft: DraftOf<Name>,
    principal?: Principal,
  ): Promise<ResponseOf<Name>>;
}

export interface NodeChoices {
  /** To share a state with: the two are nodes of one region. */
  readonly peer?: ServiceNode;
  readonly unsealKey?: SecretKey | undefined;
  readonly limits?: Partial<ServiceDeps["limits"]>;
  readonly seed?: string;
  /** May read values unless it is as a new region has it. */
  readonly administrator?: "as_made";
  readonly authorize?: ServiceDeps["authorize"];
  readonly leases?: Partial<LeaseDeps>;
}

export async function serviceNode(choices: NodeChoices = {}): Promise<ServiceNode> {
  const { peer, seed = "node" } = choices;
  const clock = peer?.clock ?? new SetClock();
  const group = new SoloRaftGroup(clock, peer?.group.view);
  const membership = new ListedMembership(group, clock);
  const entropy = numberedEntropy(seed);
  const unsealKey = "unsealKey" in choices ? choices.unsealKey : unsealKeyOf(9);
  const keys = new KeyringService({ ...keyInHand(unsealKey), group, home, clock, entropy });
  await keys.poll();

  const usual = servicePartsOf({ group, membership, keys, clock, entropy, identity });
  const asMade = { region: identity.region, nodeId: "n1", clock, entropy };
  const parts: ServedParts = {
    ...usual,
    ...(choices.administrator && accessOn({ ...asMade, view: () => group.view })),
    ...(choices.authorize !== undefined && { authorize: choices.authorize }),
    limits: { ...usual.limits, ...choices.limits },
  };
  const leases: Leases = new Leases({
    services: parts,
    caller: (options) => nodeCaller(parts, nodeId("n1"), options),
    later: () => () => undefined,
    onJobError: assert.ifError,
    engineFor: leaseEngine,
    send: (caller, request) => dispatcher.call("IssueLease", caller, request),
    ...choices.leases,
  });
  extend(parts.extensions, runningLeases(leases).hooks);
  const handlers = {
    ...serviceHandlers,
    ...rotationHandlers,
    ...webhookHandlers,
    ...incidentHandlers,
    ...leaseHandlers(leases),
    CallRegion: callRegion({ ask: () => Promise.reject(new Error("No region is linked.")) }),
    ...new CaRotation({
      services: parts,
      certificates: { ca: "" },
      wire: { ask: () => assert.fail("No region is linked") },
      caller: () => callerOf(clock),
      later: () => () => undefined,
      onJobError: assert.ifError,
    }).handlers,
    ...startEncryption({
      services: parts,
      caller: () => callerOf(clock),
      backup: () => undefined,
      send: () => assert.fail("No key has material here"),
      later: () => () => undefined,
      onJobError: assert.ifError,
    }).handlers,
    ...syncHandlers(
      new SyncScheduler({
        services: parts,
        caller: () => callerOf(clock),
        send: () => assert.fail("No destination is reachable here"),
        later: () => () => undefined,
        onJobError: assert.ifError,
      }),
    ),
    ...consoleHandlers(new ConsoleCredentials(parts, consoleSettings)),
    ...checkHandlers((place) => functionAt(place, parts.functionRules)),
  };
  const dispatcher = new Dispatcher(parts, handlers);
  return {
    parts,
    group,
    membership,
    clock,
    dispatcher,
    keys,
    leases,
    call: (operation, draft, principal = administrator) =>
      dispatcher.call(operation, callerOf(clock, principal), draft),
  };
}

export function callerOf(clock: SetClock, principal = administrator): Caller {
  return { principal, requestId: "request-1", deadlineMs: clock.monotonicMs() + 5_000 };
}

export function unsealKeyOf(byte: number): SecretKey {
  return SecretKey.take(new Uint8Array(32).fill(byte));
}

/** A secret named `db` with the value `hunter2`, made with token 1. */
export async function withSecret(node: ServiceNode): Promise<{ readonly arn: string }> {
  const created = await node.call("CreateSecret", {
    name: "db",
    clientRequestToken: token(1),
    secretString: "hunter2",
  });
  assert.ok(created.arn);
  return { arn: created.arn };
}

/** A secret named `gone`, which waits for its deletion. */
export async function withDeletedSecret(node: ServiceNode): Promise<void> {
  await node.call("CreateSecret", { name: "gone", clientRequestToken: token(2) });
  await node.call("DeleteSecret", { secretId: "gone" });
}

/** For `assert.throws` and `assert.rejects`. */
export function refusalOf(code: RefusalCode): (error: unknown) => boolean {
  return (error) => error instanceof RefusedError && error.refusal.code === code;
}

/**
 * Meets a refusal with this code, and with these facts if they are named. A denial has the id of a
 * decision besides, which is another each time.
 */
export async function assertRefused<Code extends RefusalCode>(
  call: Promise<unknown>,
  code: Code,
  facts?: ErrorDetailsByCode[Code],
): Promise<void> {
  await assert.rejects(call, (error) => {
    if (!(error instanceof RefusedError)) return false;
    assert.equal(error.refusal.code, code, error.message);
    const { decision } = error.refusal.facts as ErrorDetailsByCode["access_denied"];
    const met = decision === undefined ? facts : { decision, ...facts };
    if (facts !== undefined) assert.deepEqual(error.refusal.facts, met);
    return true;
  });
}
