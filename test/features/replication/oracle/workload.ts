// What clients do in a run. A step is drawn without looking at any region, so that both runs get
// the same one, and it finds whatever the regions generated (IDs, versions) through the API.
import assert from "node:assert/strict";
import { labelsOf } from "../../../../src/contract/version-labels.ts";
import type { HoldfastClient, RequestTo } from "../../../../src/client/client.ts";
import type { PublicOperationName } from "../../../../src/contract/operations.ts";
import type { StateKind } from "../../../../src/contract/stored-state.ts";
import { policyText } from "../../../core/access/example-policy.ts";
import { someKeys } from "../../../core/services/access/known-identity.ts";
import type { Chance } from "../../../simulation/chance.ts";
import { versionToken, type FleetInProcess } from "../fleet-in-process.ts";
import { allow, deny, from, to } from "../protected-fleet.ts";
import { authenticate, clientOf, type Credential } from "./clients.ts";
import { leaseSteps, type Login } from "./lease-steps.ts";
import type { Operator } from "./operator.ts";
import { regionalSteps } from "./regional-steps.ts";
import type { RotatedAccount } from "./rotation-steps.ts";
import { carryOutUndo } from "./undo-plans.ts";
import { RegionInProcess } from "../region-in-process.ts";
import { createSync, runSync } from "./sync-steps.ts";

export interface StepContext {
  /** The region that serves the applications. */
  readonly region: RegionInProcess;
  readonly client: HoldfastClient;
  readonly operator: Operator;
  readonly fleet: FleetInProcess;
  /** The credentials that were issued in this run, by a name that both runs share. */
  readonly wallet: Map<string, Credential>;
  /** The leased logins that must work, by user name. */
  readonly logins: Map<string, Login>;
  readonly databaseUsers: ReadonlyMap<string, string>;
  readonly account: RotatedAccount;
}

export interface Step {
  readonly text: string;
  /** What it changes, as the product names it in a list of losses: `secret NAME` or `TABLE ID`. */
  readonly changes: readonly string[];
  /** What else its outcome depends on. */
  readonly reads?: readonly string[];
  /** The values that it writes, by secret. */
  readonly values?: Readonly<Record<string, string>>;
  /** A revocation holds even if the product lists its record as replaced. */
  readonly isRevocation?: true;
  /** What it gives or takes away. Giving it back lifts a revocation, even if that is then lost. */
  readonly part?: string;
  /**
   * It waits for replication, before and after, and is left out while the link is cut. `healthy`:
   * also from the failover to the failback.
   */
  readonly needs?: "synced" | "healthy";
  /** Only between the last failover and its failback: a later disaster may destroy its secret. */
  readonly isForOutage?: true;
  /** A batch as it would be with only these changes. */
  readonly only?: (changes: readonly string[]) => Step;
  readonly run: (context: StepContext) => Promise<unknown>;
}

export interface Draw {
  readonly chance: Chance;
  /** The step's number, which makes its values unique. */
  readonly number: number;
  /** A time between two earlier steps. */
  readonly earlier: number;
}

export type StepMaker = (draw: Draw) => Step;
export type StepMakers = readonly [StepMaker, ...StepMaker[]];

export const secretNames = ["app/a", "app/b", "app/c", "app/d", "app/e"];
const keyAlias = "alias/app";
const users = ["user/alice", "user/bob"];
const role = "role/pod";
/** Starts the sessions of the role, and is never changed. */
const starter = "user/starter";
const [group, policyName, provider] = ["group/team", "readers", "provider/cluster"];
const iam = "arn:aws:iam::000000000000";
const providerKeys = someKeys();

export function call<Name extends PublicOperationName>(
  operation: Name,
  request: RequestTo<Name>,
  about: Omit<Step, "text" | "run">,
): Step {
  const method = (operation.charAt(0).toLowerCase() + operation.slice(1)) as Uncapitalize<Name>;
  const shown = (key: string, value: unknown) =>
    ["clientRequestToken", "keys"].includes(key) ? undefined : value;
  return {
    ...about,
    text: `${operation} ${JSON.stringify(request, shown).replaceAll(/\\?"/g, "")}`,
    run: ({ client }) => (client[method] as (request: object) => Promise<unknown>)(request),
  };
}

// Secrets.

function onSecret(make: (name: string, draw: Draw) => Omit<Step, "changes">): StepMaker {
  return (draw) => {
    const name = draw.chance.pick(secretNames);
    return { ...make(name, draw), changes: [`secret ${name}`] };
  };
}

const plain = { changes: [] };

function written(name: string, number: number) {
  const secretString = `value-${number}`;
  return [
    { secretString, clientRequestToken: versionToken(number) },
    { changes: [`secret ${name}`], values: { [name]: secretString } },
  ] as const;
}

function create(name: string, { chance, number }: Draw): Step {
  const [value, about] = written(name, number);
  if (chance.happens(0.7)) return call("CreateSecret", { name, ...value }, about);
  return call("CreateSecret", { name, ...value, kmsKeyId: keyAlias }, { ...about, reads: ["key"] });
}

const put = onSecret((secretId, { chance, number }) => {
  const [value, about] = written(secretId, number);
  const versionStages = chance.happens(0.2) ? ["canary"] : undefined;
  return call("PutSecretValue", { secretId, ...value, versionStages }, about);
});

const moveLabel = onSecret((secretId, { chance }) => {
  const versionStage = chance.pick(["AWSCURRENT", "canary"]);
  return {
    text: `Move ${versionStage} of ${secretId} to the version that is AWSPREVIOUS`,
    run: async ({ client }) => {
      const labels = labelsOf((await client.describeSecret({ secretId })).versionIdsToStages);
      return client.updateSecretVersionStage({
        secretId,
        versionStage,
        removeFromVersionId: labels.get(versionStage),
        moveToVersionId: labels.get("AWSPREVIOUS"),
      });
    },
  };
});

function putAll(names: readonly string[], number: number): Step {
  const secretString = `value-${number}`;
  const versions = [{ secretString, versionId: versionToken(number) }];
  const changes = names.map((name) => ({ name, action: "put", versions }));
  return {
    text: `ChangeSecrets: put ${secretString} into ${names.join(", ")}`,
    changes: names.map((name) => `secret ${name}`),
    values: Object.fromEntries(names.map((name) => [name, secretString])),
    only: (kept) =>
      putAll(
        names.filter((name) => kept.includes(`secret ${name}`)),
        number,
      ),
    run: ({ client }) => client.changeSecrets({ changes }),
  };
}

const batch: StepMaker = ({ chance, number }) =>
  putAll([...new Set([1, 2, 3].map(() => chance.pick(secretNames)))], number);

const secrets: StepMakers = [
  put,
  put,
  put,
  put,
  moveLabel,
  // No rule covers it, so the failback must take it along or name it.
  (draw: Draw): Step => ({ ...create(`new/${draw.number}`, draw), isForOutage: true }),
  onSecret(create),
  onSecret(create),
  onSecret((secretId, { number }) =>
    call("TagResource", { secretId, tags: [{ key: "step", value: `${number}` }] }, plain),
  ),
  onSecret((secretId, { number }) =>
    call("UpdateSecret", { secretId, description: `step ${number}` }, plain),
  ),
  onSecret((secretId, { chance }) => {
    const user = chance.pick(users);
    const statement = chance.pick([allow, deny])("secretsmanager:GetSecretValue");
    const resourcePolicy = policyText({ ...statement, Principal: { AWS: `${iam}:${user}` } });
    const about = { ...plain, reads: [`principal ${user}`] };
    return call("PutResourcePolicy", { secretId, resourcePolicy }, about);
  }),
];

const deletions: StepMakers = [
  onSecret((secretId) => ({
    text: `Schedule the deletion of ${secretId}`,
    run: async ({ client, operator }) => {
      // A rule gives no replica to a deleted secret, so the runs must agree on which came first.
      await operator.applyRules();
      return client.deleteSecret({ secretId, recoveryWindowInDays: 7 });
    },
  })),
  onSecret((secretId) => call("RestoreSecret", { secretId }, plain)),
  onSecret((secretId) =>
    call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true }, plain),
  ),
];

const history: StepMakers = [
  onSecret((name) => ({
    text: `holdfast secret rollback ${name}`,
    run: ({ client }) => carryOutUndo(client, { name }),
  })),
  onSecret((name, { earlier: at }) => ({
    text: `holdfast restore --prefix '${name}*' --at ${new Date(at).toISOString()}`,
    run: ({ client }) => carryOutUndo(client, { name, at }),
  })),
];

// Identities.

function onUser(make: (principal: string, draw: Draw) => Omit<Step, "changes">): StepMaker {
  return (draw) => {
    const principal = draw.chance.pick(users);
    return { ...make(principal, draw), changes: [`principal ${principal}`] };
  };
}

const revocation = { changes: [], isRevocation: true } as const;
const readsGroup = { changes: [], reads: ["group team"] };
const readsPolicy = { changes: [], reads: [`policy ${policyName}`] };

function readPolicy({ chance }: Draw): string {
  const names = chance.pick(["app/*", "app/*", "app/a*", "app/b*"]);
  const resource = `arn:aws:secretsmanager:${chance.pick([from, "*"])}:*:secret:${names}`;
  return policyText(allow("secretsmanager:GetSecretValue", resource), allow("kms:Decrypt"));
}

export function issueToken(principal: string, holder: string): Step {
  return {
    text: `CreateToken for ${principal}`,
    changes: [`principal ${principal}`],
    run: async ({ client, wallet }) => {
      const { token = "" } = await client.createToken({ principal });
      wallet.set(holder, { token });
    },
  };
}

function issueKey(principal: string, { number }: Draw): Step {
  return {
    text: `CreateAccessKey for ${principal}`,
    changes: [`principal ${principal}`],
    run: async ({ client, wallet }) => {
      const { accessKeyId = "", secretAccessKey = "" } = await client.createAccessKey({
        principal,
      });
      wallet.set(`access key ${number} of ${principal}`, { accessKeyId, secretAccessKey });
    },
  };
}

const revokeCredential = onUser((principal) => ({
  ...revocation,
  text: `Delete the oldest credential of ${principal}`,
  run: async ({ client }) => {
    const { credentials } = await client.listCredentials({ principal });
    const [{ kind, id = "" } = {}] = credentials.toSorted(
      (one, other) => (one.createdDate ?? 0) - (other.createdDate ?? 0),
    );
    return kind === "token"
      ? client.deleteToken({ principal, tokenId: id })
      : client.deleteAccessKey({ principal, accessKeyId: id });
  },
}));

const putPolicy: StepMaker = (draw) =>
  call(
    "PutPolicy",
    { policyName, policyDocument: readPolicy(draw) },
    // Of an unreplicated version, what both allow would remain. team-steps.ts has that case.
    { changes: [`policy ${policyName}`], needs: "synced" },
  );

const putProvider: StepMaker = ({ number }) =>
  call(
    "PutIdentityProvider",
    { provider, issuer: "https://cluster.invalid", audience: `step-${number}`, keys: providerKeys },
    { changes: ["identity-provider cluster"] },
  );

const identities: StepMakers = [
  putPolicy,
  putProvider,
  onUser((principal, { number }) => issueToken(principal, `token ${number} of ${principal}`)),
  onUser(issueKey),
  onUser((principal) => call("CreatePrincipal", { principal }, plain)),
  onUser((principal) => call("UpdatePrincipal", { principal, disabled: false }, plain)),
  onUser((holder) =>
    call("AttachPolicy", { holder, policyName }, { ...readsPolicy, part: `policy of ${holder}` }),
  ),
  onUser((holder) =>
    call(
      "DetachPolicy",
      { holder, policyName },
      { ...readsPolicy, ...revocation, part: `policy of ${holder}` },
    ),
  ),
  onUser((principal) =>
    call("AddToGroup", { principal, group }, { ...readsGroup, part: `team of ${principal}` }),
  ),
  onUser((principal) =>
    call(
      "RemoveFromGroup",
      { principal, group },
      { ...readsGroup, ...revocation, part: `team of ${principal}` },
    ),
  ),
];

/** The starter is never changed otherwise. grants.test.ts has the changes that are not synced. */
const starterGrant = { holder: starter, prefix: "app/" };
const grants: StepMakers = [
  ({ chance }) =>
    call(
      "PutGrant",
      { ...starterGrant, level: chance.pick(["list", "read"] as const) },
      { changes: [], needs: "synced" },
    ),
  () => call("DeleteGrant", starterGrant, { changes: [], needs: "synced" }),
];

/** It is ended in the same step, because the other region would not have it. */
const breakGlass: StepMaker = () => ({
  text: `Break the glass as ${starter}, read, and end it`,
  changes: [],
  run: async ({ region, wallet }) => {
    const credential = wallet.get(starter);
    const caller = credential && authenticate(region, credential);
    if (caller === undefined) return "not authenticated";
    const client = clientOf(region, caller);
    const wanted = { level: "read", prefix: "app/", durationSeconds: 60, reason: "drill" } as const;
    const { request } = await client.requestAccess({ ...wanted, breakGlass: true });
    const checks = [{ action: "secretsmanager:GetSecretValue", resource: "app/none" }];
    assert.deepEqual((await client.checkPermissions({ checks })).allowed, [true]);
    await client.endAccessRequest({ id: request?.id ?? "" });
    return undefined;
  },
});

const revocations = [
  revokeCredential,
  onUser((principal) => call("UpdatePrincipal", { principal, disabled: true }, revocation)),
  onUser((principal) => call("DeletePrincipal", { principal }, revocation)),
];

const assumeRole: StepMaker = ({ number }) => ({
  text: `AssumeRole ${role}`,
  changes: [],
  reads: [`principal ${role}`],
  run: async ({ region, wallet }) => {
    const credential = wallet.get(starter);
    const caller = credential && authenticate(region, credential);
    if (caller === undefined) return "not authenticated";
    const client = clientOf(region, caller);
    const request = { role, sessionName: `step-${number}`, durationSeconds: 43_200 };
    const {
      accessKeyId = "",
      secretAccessKey = "",
      sessionToken,
    } = await client.assumeRole(request);
    wallet.set(`session ${number}`, { accessKeyId, secretAccessKey, sessionToken });
    return undefined;
  },
});

const endSessions: StepMaker = () =>
  call("EndSessions", { principal: role }, { ...revocation, changes: [`principal ${role}`] });

// Keys, rotation, services and rules.

function onKey(
  text: string,
  change: (client: HoldfastClient, keyId: string) => Promise<unknown>,
): Step {
  return {
    text: `${text} ${keyAlias}`,
    changes: ["key"],
    needs: "synced",
    run: async ({ client }) => {
      const { keyMetadata } = await client.describeKey({ keyId: keyAlias });
      return change(client, keyMetadata?.keyId ?? "");
    },
  };
}

const keys: StepMakers = [
  ({ number }) =>
    onKey("TagKey", (client, keyId) =>
      client.tagKey({ keyId, tags: [{ key: "step", value: `${number}` }] }),
    ),
  () => onKey("DisableKey", (client, keyId) => client.disableKey({ keyId })),
  () => onKey("EnableKey", (client, keyId) => client.enableKey({ keyId })),
];

const rotateKey: StepMaker = () =>
  onKey("RotateKeyOnDemand", (client, keyId) => client.rotateKeyOnDemand({ keyId }));

const functionName = "rotator";
const aboutFunction = { changes: [`rotation-function ${functionName}`] };
const registerFunction: StepMaker = ({ number }) =>
  call(
    "RegisterRotationFunction",
    { name: functionName, url: `https://rotator.invalid/${number}` },
    aboutFunction,
  );

const services: readonly StepMaker[] = [
  ({ chance }) => {
    const principal = chance.pick(users);
    const about = { changes: ["managing-service db"], reads: [`principal ${principal}`] };
    return call("RegisterManagingService", { name: "db", principal }, about);
  },
  () => call("DeregisterManagingService", { name: "db" }, { changes: ["managing-service db"] }),
];

function changeRule(operation: "ProtectRegion" | "UnprotectRegion"): StepMaker {
  return () => call(operation, { to, prefix: "other/" }, { changes: ["rules"], needs: "healthy" });
}

/** A kind of stored state without a step does not compile. */
export const stepMakers: Readonly<Record<StateKind, StepMakers>> = {
  secrets,
  batches: [batch, batch],
  deletions,
  history,
  identities: [...identities, ...revocations],
  grants,
  breakGlass: [breakGlass],
  sessions: [assumeRole, assumeRole, endSessions],
  keys,
  // test/features/encryption/key-play.ts has the plays in which applications use keys.
  applicationKeys: [rotateKey],
  keyMaterial: [rotateKey],
  services: [registerFunction, ...services],
  rules: [changeRule("ProtectRegion"), changeRule("UnprotectRegion")],
  leases: leaseSteps,
  syncs: [createSync],
  syncStates: [runSync],
  ...regionalSteps,
};

const trustPolicy = policyText({
  Effect: "Allow",
  Action: "sts:AssumeRole",
  Principal: { AWS: `${iam}:${starter}` },
});

/** What every run begins with. */
export const firstSteps: readonly StepMaker[] = [
  () => call("CreateKey", { aliasName: keyAlias }, plain),
  putPolicy,
  () => call("CreateGroup", { group }, plain),
  () => call("AttachPolicy", { holder: group, policyName }, plain),
  () => call("CreatePrincipal", { principal: starter }, plain),
  () => issueToken(starter, starter),
  () => call("PutApprovalRule", { prefix: "app/", level: "read", breakGlass: [starter] }, plain),
  () => call("CreatePrincipal", { principal: role, trustPolicy, maxSessionSeconds: 43_200 }, plain),
  () => call("AttachPolicy", { holder: role, policyName }, plain),
  ...users.map((principal) => () => call("CreatePrincipal", { principal }, plain)),
  () => call("AddToGroup", { principal: "user/alice", group }, plain),
  () => call("AttachPolicy", { holder: "user/bob", policyName }, plain),
  () => issueToken("user/alice", "token of user/alice"),
  assumeRole,
  (draw) => issueKey("user/bob", draw),
  ...secretNames.slice(0, 3).map((name) => (draw: Draw) => create(name, draw)),
];
