// What a node's data holds of secrets, in the words of the model that judges it.
import { createHash } from "node:crypto";
import { clusterId, nodeId } from "../../../src/base/ids.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { votersOnly } from "../../../src/core/raft/configuration.ts";
import { NodeStore } from "../../../src/core/storage/node-store.ts";
import type { StateStore } from "../../../src/core/storage/state/state-store.ts";
import type { Labels } from "../history.ts";
import type { SecretState } from "../secret-model.ts";

export const self = nodeId("n1");

/** The data of a region of one. Damage that is met later is thrown at whoever reads. */
export function openData(directory: string): Promise<NodeStore> {
  const identity = { clusterId: clusterId("c0ffee"), region: "us-east-1", nodeId: self };
  const founders = votersOnly([self]);
  return NodeStore.open({ directory, identity, founders, now: systemClock.now() }, () => undefined);
}

export type Secrets = ReadonlyMap<string, SecretState>;

/** Every secret with its labels, and a digest of each sealed value for the value. */
export async function secretsIn(state: StateStore): Promise<Secrets> {
  const found = new Map<string, SecretState>();
  for (let after: number | undefined; ;) {
    const page = await state.namesByOrder({ direction: "ascending", after, limit: 1_000 });
    if (page.length === 0) return found;
    for (const { name } of page) found.set(name, secretIn(state, name));
    after = page.at(-1)?.order;
  }
}

function secretIn(state: StateStore, name: string): SecretState {
  const record = state.secret(name);
  if (record === undefined) return undefined;
  const versions = [...record.versions.keys()].map((token) => {
    const value = state.sealedValue(name, token)?.sealedValue;
    return [token, value === undefined ? "missing" : digestOf(value)] as const;
  });
  const labels = [...record.labels].map(([label, token]) => [
    label.slice("AWS".length).toLowerCase(),
    token,
  ]);
  return { versions: new Map(versions), labels: Object.fromEntries(labels) as Labels };
}

export function digestOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex").slice(0, 24);
}
