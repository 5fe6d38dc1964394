// Aims every exempt operation at a protected environment, its keys and its readers.
import assert from "node:assert/strict";
import { operations, publicOperationNames } from "../../../../src/contract/operations.ts";
import type { DraftOf, PublicOperationName } from "../../../../src/contract/operations.ts";
import { exemptOperations } from "../../../../src/contract/protection-exemptions.ts";
import { namedMembers } from "../../../../src/contract/shape.ts";
import { policyText } from "../../../core/access/example-policy.ts";
import { drafts } from "../../../core/services/access/asked-operations.ts";
import { allow, deny, to } from "../../replication/protected-fleet.ts";
import { define, put } from "../shop.ts";
import { addPrincipal, keyPolicyFor, randomValueArn, teamTag } from "./protection/application.ts";
import { FleetStage } from "./protection/fleet-stage.ts";
import { findLosses, readEnvironment } from "./protection/reads.ts";
import type { Credentials } from "./protection/stage.ts";

const [folder, secretId, keyId] = ["prod/", "prod/SESSION", "alias/prod"];
const principal = "user/api";
const group = "group/team";
const denyAll = policyText(deny("*"));
const denyReader = { ...deny("*"), Principal: { AWS: `arn:aws:iam::000000000000:${principal}` } };

/** Each of these requests takes the environment away from its reader. */
const revocations: { readonly [Name in PublicOperationName]?: DraftOf<Name> } = {
  UpdatePrincipal: { principal, disabled: true },
  RemoveFromGroup: { principal, group },
  PutPolicy: { holder: principal, policyName: "own", policyDocument: denyAll },
  AttachPolicy: { holder: principal, policyName: "nothing" },
  DeleteGrant: { holder: group, prefix: "shared/" },
  PutGrant: { holder: group, prefix: "shared/", level: "list" },
  PutResourcePolicy: { secretId, resourcePolicy: policyText(denyReader) },
  DisableKey: { keyId },
  PutKeyPolicy: { keyId, policy: keyPolicyFor([], denyReader) },
  TagKey: { keyId, tags: [{ key: teamTag.key, value: "other" }] },
  UntagKey: { keyId, tagKeys: [teamTag.key] },
};

const targets: Readonly<Record<string, string>> = {
  secretId,
  keyId,
  principal,
  group,
  holder: group,
  who: principal,
  prefix: folder,
  folder,
  region: to,
  to,
  issuer: "https://127.0.0.1",
};

/** Returns the smallest valid request, with the environment's own parts wherever it names one. */
function aim(operation: PublicOperationName): Record<string, unknown> {
  const fields = namedMembers(operations[operation].input).map(({ name }) => name);
  const aimed = Object.entries(targets).filter(([name]) => fields.includes(name));
  return { ...drafts[operation], ...Object.fromEntries(aimed), ...revocations[operation] };
}

async function createProduction(stage: FleetStage): Promise<Credentials> {
  const client = stage.client();
  await client.createKey({ aliasName: keyId, tags: [teamTag] });
  const changes = [put("shared/HOST"), put(secretId, "first", { kmsKeyId: keyId })];
  await client.changeSecrets({ changes });
  await client.changeSecrets({ changes: [define(folder, { include: ["shared/"] })] });
  await client.rotateSecret({ secretId, rotationLambdaArn: randomValueArn });
  await stage.finishRotations();
  const hasTag = { StringEquals: { [`aws:ResourceTag/${teamTag.key}`]: teamTag.value } };
  const statements = [
    allow("secretsmanager:*", "arn:*:*:*:*:secret:prod/*"),
    allow("kms:*", "*", hasTag),
  ];
  const reader = await addPrincipal(client, principal, { statements });
  await client.createGroup({ group });
  await client.addToGroup({ group, principal });
  await client.putGrant({ holder: group, level: "read", prefix: "shared/" });
  await client.putPolicy({ policyName: "nothing", policyDocument: denyAll });
  await client.setEnvironmentProtection({ name: folder, isProtected: true });
  await stage.regions.settle();
  return reader;
}

describe("an operation that is exempt from protection", () => {
  let stage: FleetStage;
  let reader: Credentials;
  let undo: () => Promise<void>;

  before(async () => {
    stage = await FleetStage.open();
    reader = await createProduction(stage);
  });
  beforeEach(() => {
    undo = stage.mark();
  });
  afterEach(() => undo());

  const send = (operation: PublicOperationName) =>
    stage.write({ api: "gRPC", operation, request: aim(operation) });

  for (const operation of publicOperationNames.filter((each) => exemptOperations.has(each))) {
    if (operation in revocations) {
      it(`is accepted although it locks out a reader: ${operation}`, async () => {
        const readers = new Map([[principal, stage.client(reader)]]);
        const before = await readEnvironment(folder, stage.client(), readers);

        assert.deepEqual(await send(operation), { kind: "accepted" });

        const after = await readEnvironment(folder, stage.client(), readers);
        assert.notDeepEqual(findLosses(before, after), []);
      });
    }

    it(`is not rejected, even while the environment cannot be evaluated: ${operation}`, async () => {
      assert.notEqual((await send(operation)).kind, "rejected");
      await undo();
      undo = stage.mark();
      await stage.client().disableKey({ keyId });
      assert.notEqual((await send(operation)).kind, "rejected");
    });
  }
});
