// Everything that clients can observe in a region, as named facts that two runs can compare. What a
// region generates at random is left out, and a version is named by its value.
import { secretsUnder } from "../../../../src/cli/changes/read-secrets.ts";
import type { Change } from "../../../../src/cli/core/batches.ts";
import type { HoldfastClient } from "../../../../src/client/client.ts";
import { to } from "../protected-fleet.ts";
import { authenticate, clientOf, orCode, type Credential } from "./clients.ts";
import { planUndo } from "./undo-plans.ts";
import { secretNames } from "./workload.ts";
import { labelsOf } from "../../../../src/contract/version-labels.ts";
import { rotatedName } from "./rotation-steps.ts";
import { leasedName } from "./lease-steps.ts";
import { RegionInProcess } from "../region-in-process.ts";

export interface Fact {
  readonly value: string;
  /** What it depends on, such as `secret NAME` or `identities`. */
  readonly about: readonly string[];
  /** Whether the product said that it does not know. */
  readonly isUnsure?: boolean;
}

export type Facts = Map<string, Fact>;

export interface Questions {
  readonly wallet: ReadonlyMap<string, Credential>;
  /** The times that undo is asked about. */
  readonly times: readonly number[];
  /** `replica`: it only serves reads. `stand-in`: it has taken over. `primary`: as at the start. */
  readonly role: "replica" | "stand-in" | "primary";
}

export async function observe(region: RegionInProcess, questions: Questions): Promise<Facts> {
  const facts: Facts = new Map();
  const client = clientOf(region);
  const { role } = questions;
  // Only the primary region has the secrets that no rule covers.
  const listed = await secretsUnder(client, role === "primary" ? "" : "app/");
  for (const { name } of listed) {
    if (name !== leasedName && name !== rotatedName) {
      await observeSecret(client, name, questions, facts);
    }
  }
  await observeAccess(region, questions, facts);
  const lists = {
    ...(await identityLists(client)),
    ...(role !== "stand-in" && { protection: await client.listProtection({}) }),
    ...(role === "primary" && { readiness: await readinessOf(client) }),
  };
  for (const [name, list] of Object.entries(lists)) {
    facts.set(name, { value: text(list), about: ["identities"] });
  }
  return facts;
}

async function observeSecret(
  client: HoldfastClient,
  name: string,
  { role, times }: Questions,
  facts: Facts,
): Promise<void> {
  const about = [`secret ${name}`];
  const state = await secretState(client, name);
  for (const [aspect, value] of Object.entries(state.aspects)) {
    facts.set(`${aspect} of ${name}`, { value: text(value), about });
  }
  if (role === "replica") return;
  const check = client.changeSecrets({ changes: [{ name, action: "delete" }], dryRun: true });
  const isWritable = await orCode(check.then(() => true));
  facts.set(`${name} can be changed`, { value: text(isWritable), about });
  for (const at of [undefined, ...times]) {
    const { changes, isUnsure } = await planUndo(client, { name, ...(at && { at }) });
    const undo = at === undefined ? "rollback" : `restore to ${new Date(at).toISOString()}`;
    const value = typeof changes === "string" ? changes : changes.map(state.shownChange);
    facts.set(`${undo} of ${name}`, { value: text(value), about, isUnsure });
  }
}

async function readinessOf(client: HoldfastClient): Promise<readonly unknown[]> {
  const { findings } = await client.checkReadiness({ to });
  return findings.map(({ kind }) => kind);
}

/** Fields that are random, or that each region has its own of. */
const incomparable = new Set(["arn", "uniqueId", "keyId", "targetKeyId", "aliasArn", "createdAt"]);

function text(value: unknown): string {
  const kept = (key: string, each: unknown) =>
    incomparable.has(key) || (Array.isArray(each) && each.length === 0 && key !== "")
      ? undefined
      : each;
  return JSON.stringify(value ?? null, kept).replaceAll(/\\?"/g, "");
}

async function secretState(client: HoldfastClient, secretId: string) {
  const secret = await client.describeSecret({ secretId });
  const { versions } = await client.listSecretVersionIds({ secretId, includeDeprecated: true });
  const values = new Map<string, string>();
  for (const { versionId = "", createdDate = 0 } of versions) {
    const read = await orCode(client.getSecretValue({ secretId, versionId }));
    const value = typeof read === "string" ? read : read.secretString;
    values.set(versionId, `${value}@${new Date(createdDate).toISOString().slice(11, 16)}`);
  }
  const shownLabel = (label: string, id = "") => `${label}=${values.get(id) ?? (id && "new")}`;
  const policy = await orCode(client.getResourcePolicy({ secretId }));
  const { description, tags, createdDate, deletedDate } = secret;
  return {
    aspects: {
      values: [...values.values()].sort(),
      labels: [...labelsOf(secret.versionIdsToStages)].map((each) => shownLabel(...each)).sort(),
      settings: { description, tags, createdDate, hasKey: secret.kmsKeyId !== undefined },
      deletion: deletedDate,
      policy: typeof policy === "string" ? policy : policy.resourcePolicy,
    },
    shownChange: ({ action, restore, versions: added = [], labels = [] }: Change) => [
      restore === true ? "undelete" : action,
      ...added.map(({ secretString }) => secretString),
      ...labels.map(({ label, versionId }) => shownLabel(label, versionId)),
    ],
  };
}

/** A credential that is rejected has no facts, like one that was never issued. */
async function observeAccess(
  region: RegionInProcess,
  { wallet }: Questions,
  facts: Facts,
): Promise<void> {
  for (const [holder, credential] of wallet) {
    const principal = authenticate(region, credential);
    if (principal === undefined) continue;
    facts.set(`${holder} is accepted`, {
      value: "true",
      about: ["identities", `credential ${holder}`],
    });
    const client = clientOf(region, principal);
    for (const secretId of secretNames) {
      const read = await orCode(client.getSecretValue({ secretId }));
      if (typeof read === "string") continue;
      const about = [
        "identities",
        `credential ${holder}`,
        `secret ${secretId}`,
        `read of ${secretId}`,
      ];
      facts.set(`${holder} reads ${secretId}`, { value: text(read.secretString), about });
    }
  }
}

async function identityLists(client: HoldfastClient): Promise<Readonly<Record<string, unknown>>> {
  const { keys } = await client.listKeys({});
  const { policies } = await client.listPolicies({});
  const documents = policies.map(({ policyName = "" }) => client.describePolicy({ policyName }));
  return {
    principals: await client.listPrincipals({}),
    groups: await client.listGroups({}),
    // They are listed by their holders' random IDs.
    grants: (await client.listGrants({})).grants
      .map((each) => ({ ...each, createdDate: 0, expiresDate: 0, accessRequestId: "" }))
      .sort((one, other) => `${one.holder}`.localeCompare(`${other.holder}`)),
    "approval rules": await client.listApprovalRules({}),
    policies: (await Promise.all(documents)).map(({ policy, policyDocument }) => [
      policy?.policyName,
      policy?.useCount,
      policyDocument,
    ]),
    "identity providers": await client.listIdentityProviders({}),
    "managing services": await client.listManagingServices({}),
    "rotation functions": (await client.listRotationFunctions({})).functions.map(({ url }) => url),
    keys: keys
      .filter(({ keyManager }) => keyManager === "CUSTOMER")
      .map(({ aliases, keyState, tags }) => ({ aliases, keyState, tags })),
  };
}
