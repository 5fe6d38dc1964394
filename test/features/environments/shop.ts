// A region in memory, with the environment dev/, which includes shared/ and uses keys/MAIL.
import { randomUUID } from "node:crypto";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { addUser, callOn } from "../../core/services/access/known-user.ts";
import { announceOn } from "../../core/services/announced-members.ts";
import { serviceNode } from "../../core/services/service-node.ts";
import type { MemoryState } from "../../support/memory-state.ts";
import { deny } from "../replication/protected-fleet.ts";
import { systemEntropy } from "../../../src/base/entropy.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { addPrincipal, withOwnPolicy } from "../../../src/core/services/access/plan-entities.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";

export const definitionTags = [{ key: "holdfast:environment", value: "" }];

export function put(
  name: string,
  secretString = "text",
  more?: Partial<SecretChange>,
): SecretChange {
  return { name, action: "put", versions: [{ secretString }], ...more };
}

export function define(folder: string, definition: object = {}): SecretChange {
  return put(`${folder}.environment`, JSON.stringify(definition), { tags: definitionTags });
}

export function times<Item>(length: number, item: (at: number) => Item): Item[] {
  return Array.from({ length }, (_, at) => item(at));
}

export function denyOn(prefix: string, action = "*", condition?: object): object {
  return deny(action, `arn:aws:secretsmanager:*:*:secret:${prefix}*`, condition);
}

export const unreadable = (prefix: string) => denyOn(prefix, "secretsmanager:GetSecretValue");

/** Holds back the next page of an index until `happening` has ended. */
export function duringListing(view: MemoryState, happening: () => Promise<unknown>): void {
  const indexed = view.indexed.bind(view);
  view.indexed = (range) => {
    view.indexed = indexed;
    return indexed(range).finally(happening);
  };
}

const allButListing = { Effect: "Allow", NotAction: "secretsmanager:ListSecrets", Resource: "*" };

export async function openShop() {
  const node = await serviceNode({ limits: { secretsPerRegion: 10_000 } });
  const batch = (request: DraftOf<"ChangeSecrets">, by?: Principal) =>
    node.call("ChangeSecrets", { clientRequestToken: randomUUID(), ...request }, by);
  const store = (...changes: SecretChange[]) => batch({ changes });
  await announceOn(node);
  await store(put("shared/HOST"), put("keys/MAIL"), put("dev/KEY", "hunter2"));
  await store(define("dev/", { include: ["shared/"], uses: ["keys/MAIL"] }));
  return {
    ...node,
    batch,
    store,
    /** The user may do whatever `denials` leave, except list all secrets. */
    async user(...denials: object[]): Promise<Principal> {
      const statements = [allButListing, ...denials];
      return (await addUser(node, randomUUID(), { statements })).principal;
    },
    /** Adds users with the policy of `user`, in few changes and without tokens. */
    async users(count: number, ...denials: object[]): Promise<void> {
      const document = policyText(allButListing, ...denials);
      const { account } = node.parts.identity;
      const setting = { account, now: node.clock.now(), entropy: systemEntropy };
      await changeRecords(callOn(node), (records) => {
        for (const name of times(count, (at) => `reader${at}`)) {
          const user = addPrincipal(records, { kind: "user", name, tags: [] }, setting);
          const allowed = withOwnPolicy(user, { name: "own", document });
          records.put(recordTables.principal, `user/${name}`, allowed);
        }
      });
    },
    /** Lets the time for a search of readers pass while the next one lists the principals. */
    stallReaderSearch(): void {
      const { view } = node.group;
      const records = view.records.bind(view);
      view.records = (range) => {
        if (range.table !== recordTables.principal.name) return records(range);
        view.records = records;
        node.clock.advance(2_100);
        return records(range);
      };
    },
    /** Runs `happening` after the next command is planned, and before it is applied. */
    beforeCommit(happening: () => Promise<unknown>): void {
      const propose = node.group.propose.bind(node.group);
      node.group.propose = async (command, options) => {
        node.group.propose = propose;
        await happening();
        return propose(command, options);
      };
    },
  };
}

export type Shop = Awaited<ReturnType<typeof openShop>>;
