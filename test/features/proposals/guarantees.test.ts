// What a reviewed change guarantees, one example each. The search of authorizations combines them.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { RefusalCode } from "../../../src/contract/errors/errors.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { announceOn } from "../../core/services/announced-members.ts";
import { iam } from "../../core/services/authorization/search/random-policies.ts";
import {
  emptyRegion,
  trusting,
  type Region,
} from "../../core/services/authorization/search/region.ts";
import { administrator, assertRefused } from "../../core/services/service-node.ts";
import { addProvider, signOn, verified } from "../people/company.ts";

const folder = "shop/prod/";
const secretId = `${folder}KEY`;
const Resource = `arn:aws:secretsmanager:*:*:secret:${folder}*`;
const dayMs = 86_400_000;
const pat = "company:person/pat@example.com";

let region: Region;
let dev: Principal;
let lead: Principal;

const update = (name: string, secretString: string): SecretChange => ({
  name: folder + name,
  action: "update",
  versions: [{ secretString }],
});
const create = (name: string, value: string): SecretChange => ({
  ...update(name, value),
  action: "create",
});
const usual = update("KEY", "proposed-value");
const grant = (holder: string, level: string, prefix = folder) =>
  region.must("PutGrant", { holder, level, prefix });
const approve = (proposalId: string, by = lead) =>
  region.node.call("ApproveProposal", { proposalId }, by);
const view = (proposalId: string, by = lead) =>
  region.node.call("GetProposal", { proposalId, withValues: true }, by);
const write = (changes: SecretChange[], by?: Principal) =>
  region.node.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes }, by);
const signIn = (subject = "first") =>
  signOn(region.node, verified(subject, "pat@example.com", "staff"));
const current = async () => (await region.must("GetSecretValue", { secretId }))["secretString"];

async function user(name: string, level: string): Promise<Principal> {
  await region.must("CreatePrincipal", { principal: `user/${name}` });
  await grant(`user/${name}`, level);
  return region.tokenOf(`user/${name}`);
}

async function propose(
  changes = [usual],
  by = dev,
  clientRequestToken: string = randomUUID(),
): Promise<string> {
  const request = { clientRequestToken, folder, reason: "A launch", changes };
  const { proposal } = await region.node.call("CreateProposal", request, by);
  return proposal?.proposalId ?? assert.fail("The response has no proposal.");
}

async function valuesSeen(id: string, by: Principal): Promise<string[]> {
  return JSON.stringify(await view(id, by)).match(/\w+-value/g) ?? [];
}

async function assertChangesNothing(attempt: () => Promise<unknown>, code: RefusalCode) {
  const secrets = () => region.must("ListSecrets", { includeDefinitions: true });
  const before = await secrets();
  await assertRefused(attempt(), code);
  assert.deepEqual(await secrets(), before);
}

async function setUp(): Promise<void> {
  region = await emptyRegion(() => undefined);
  await announceOn(region.node);
  await addProvider(region.node);
  await write([
    create("KEY", "stored-value"),
    create("db", '{"password":"login-value"}'),
    { ...create(".environment", "{}"), tags: [{ key: "holdfast:environment", value: "" }] },
  ]);
  [dev, lead] = [await user("dev", "list"), await user("lead", "write")];
  await grant("company:group/staff", "list");
}

describe("the values of a proposal", () => {
  beforeEach(setUp);

  it("are shown only to those who may read the secret, for as long as they may", async () => {
    const id = await propose();
    assert.deepEqual(await valuesSeen(id, lead), ["stored-value", "proposed-value"]);
    await grant("user/lead", "list");
    for (const each of [dev, lead, await signIn()]) {
      assert.deepEqual(await valuesSeen(id, each), []);
    }
    await assertRefused(view(id, await region.tokenOf("user/caller")), "proposal_not_found");
  });

  it("are withheld from an approver who may write but not read", async () => {
    await region.putPolicy("user/lead", [
      { Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource },
    ]);
    assert.deepEqual(await valuesSeen(await propose(), lead), []);
  });

  it("do not include a deleted value for a reader who could not restore it", async () => {
    await region.must("DeleteSecret", { secretId });
    await grant("user/dev", "read");
    await assert.rejects(region.node.call("GetSecretValue", { secretId }, dev));
    const id = await propose([{ ...usual, restore: true }]);
    assert.deepEqual(await valuesSeen(id, dev), ["proposed-value"]);
  });

  it("are not quoted in an error for an approver who may not read them", async () => {
    await region.putPolicy("user/lead", [
      { Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource },
    ]);
    const id = await propose([update("KEY", "{{holdfast:./hidden-value}}")]);
    assert.deepEqual(await valuesSeen(id, lead), []);
    await assert.rejects(approve(id), (error) => !String(error).includes("hidden"));
  });

  it("are withheld while their key is disabled", async () => {
    const { keyMetadata: { keyId = "" } = {} } = await region.node.call("CreateKey", {});
    const id = await propose([{ ...create("NEW", "new-value"), kmsKeyId: keyId }]);
    await region.must("DisableKey", { keyId });
    assert.deepEqual(await valuesSeen(id, lead), []);
    await region.must("EnableKey", { keyId });
    assert.deepEqual(await valuesSeen(id, lead), ["new-value"]);
  });

  for (const closing of ["ApproveProposal", "RejectProposal", "WithdrawProposal"] as const) {
    it(`are gone after ${closing}`, async () => {
      const proposalId = await propose();
      await region.node.call(closing, { proposalId }, closing === "WithdrawProposal" ? dev : lead);
      assert.deepEqual(await valuesSeen(proposalId, lead), []);
      await assertChangesNothing(() => approve(proposalId, administrator), "proposal_closed");
    });
  }

  it("get a version ID that the proposer did not choose", async () => {
    const { versionId } = await region.node.call("GetSecretValue", { secretId });
    await approve(await propose([update("KEY", "stored-value")], dev, versionId));
    assert.notEqual((await region.node.call("GetSecretValue", { secretId })).versionId, versionId);
  });
});

describe("a proposal is outdated, and shows no stale value", () => {
  beforeEach(setUp);

  // The clock stands still, so a date alone cannot reveal these changes.
  const changes: Record<string, () => Promise<unknown>> = {
    "another proposal": async () => approve(await propose([update("KEY", "other")])),
    "a write of the same value": () => write([update("KEY", "stored-value")]),
    "a deletion": () => region.must("DeleteSecret", { secretId }),
    "a mark": () =>
      region.must("TagResource", { secretId, tags: [{ key: "holdfast:plain", value: "true" }] }),
    "the creation of its new secret": () => write([create("NEW", "other")]),
    "a namesake with the same version ID": async () => {
      const { versionId: clientRequestToken } = await region.must("GetSecretValue", { secretId });
      await region.must("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
      await region.must("CreateSecret", {
        name: secretId,
        clientRequestToken,
        secretString: "other",
      });
    },
  };
  for (const [name, change] of Object.entries(changes)) {
    it(`after ${name}`, async () => {
      const id = await propose([create("NEW", "new-value"), usual]);
      await change();
      assert.equal((await view(id)).proposal?.status, "outdated");
      assert.deepEqual(await valuesSeen(id, lead), []);
      await assertChangesNothing(() => approve(id), "proposal_outdated");
    });
  }
});

describe("a proposer", () => {
  beforeEach(setUp);

  it("cannot approve with another token or through a role", async () => {
    const role = "role/deploy";
    await region.must("CreatePrincipal", {
      principal: role,
      trustPolicy: trusting(iam("user/lead")),
    });
    await grant(role, "write");
    const session = await region.node.call("AssumeRole", { role, sessionName: "dev" }, lead);
    const id = await propose([usual], lead);
    for (const each of [
      await region.tokenOf("user/lead"),
      region.signIn({ ...session }) ?? assert.fail(),
    ]) {
      await assertChangesNothing(() => approve(id, each), "own_proposal");
    }
  });

  it("cannot approve from a merged account", async () => {
    await grant("company:group/staff", "write");
    const id = await propose([usual], await signIn());
    for (const subject of ["second", "third"]) {
      region.node.clock.advance(1_000);
      await region.must("ReassignAddress", { who: pat, subject, samePerson: true });
      await assertChangesNothing(async () => approve(id, await signIn(subject)), "own_proposal");
    }
  });

  it("can withdraw without any grant", async () => {
    const proposalId = await propose();
    await region.must("DeleteGrant", { holder: "user/dev", prefix: folder });
    const { proposal } = await region.node.call("WithdrawProposal", { proposalId }, dev);
    assert.equal(proposal?.status, "withdrawn");
  });

  it("need not stay signed in", async () => {
    const id = await propose([usual], await signIn());
    region.node.clock.advance(6 * dayMs);
    await approve(id);
    assert.equal(await current(), "proposed-value");
  });

  const losses: Record<string, () => Promise<unknown>> = {
    "a Deny": () =>
      region.putPolicy("user/dev", [
        { Effect: "Deny", Action: "secretsmanager:PutSecretValue", Resource },
      ]),
    "a disabled account": () =>
      region.must("UpdatePrincipal", { principal: "user/dev", disabled: true }),
    "an offboarding": () => region.must("Offboard", { who: "user/dev" }),
  };
  for (const [name, lose] of Object.entries(losses)) {
    it(`is stopped by ${name} that follows the proposal`, async () => {
      const id = await propose();
      await lose();
      assert.ok((await view(id)).obstacle);
      await assertChangesNothing(() => approve(id), "proposal_not_allowed");
    });
  }

  it("cannot use the right to propose as the right to read a new source", async () => {
    await write([
      create("inner/TOKEN", "inner-value"),
      { ...create("inner/.environment", "{}"), tags: [{ key: "holdfast:environment", value: "" }] },
    ]);
    const change = update(".environment", JSON.stringify({ include: [`${folder}inner/`] }));
    await assertRefused(propose([change]), "access_denied");
    await grant("user/dev", "read", `${folder}inner/`);
    await approve(await propose([change]));
  });
});

describe("a proposal", () => {
  beforeEach(setUp);

  it("is applied once, and a retry gets the first response", async () => {
    const token = randomUUID();
    const id = await propose([usual], dev, token);
    assert.equal(await propose([usual], dev, token), id);
    await Promise.allSettled([propose([update("KEY", "swapped")], dev, token)]);
    const first = await approve(id);
    assert.equal(await current(), "proposed-value");
    region.node.clock.advance(dayMs);
    await write([update("KEY", "later")]);
    assert.deepEqual(await approve(id), first);
    assert.equal(await current(), "later");
  });

  it("expires after seven days", async () => {
    const id = await propose();
    region.node.clock.advance(7 * dayMs + 1);
    assert.equal((await view(id)).proposal?.status, "expired");
    assert.deepEqual(await valuesSeen(id, lead), []);
    await assertChangesNothing(() => approve(id), "proposal_expired");
  });

  it("is limited in size, and in number for each proposer", async () => {
    const large = Array.from({ length: 36 }, (_, at) => create(`V${at}`, "x".repeat(65_000)));
    await assertChangesNothing(() => propose(large), "proposal_too_large");
    assert.deepEqual((await region.node.call("ListProposals", {})).proposals ?? [], []);
    const proposalId = await propose();
    await assertChangesNothing(async () => {
      for (let count = 0; count < 200; count += 1) await propose();
    }, "too_many_proposals");
    await propose([usual], lead);
    await region.node.call("WithdrawProposal", { proposalId }, dev);
    await propose();
  });

  it("holds nothing that its review would not show", async () => {
    const value = { secretString: "hidden" };
    const extras: Partial<SecretChange>[] = [
      { name: "shop/production/KEY", action: "create" },
      { resourcePolicy: "" },
      { kmsKeyId: "alias/other" },
      { tags: [{ key: "team", value: "dev" }] },
      { removeTagKeys: ["team"] },
      { labels: [{ label: "AWSPREVIOUS" }] },
      { versions: [value, value] },
      { versions: [{ ...value, versionId: randomUUID() }] },
      { versions: [{ ...value, versionStages: ["AWSPENDING"] }] },
      { versions: [], restore: true },
      { versions: [], action: "delete", forceDeleteWithoutRecovery: true },
    ];
    for (const extra of extras) {
      await assertRefused(propose([{ ...usual, ...extra }], administrator), "invalid_change");
    }
  });

  it("cannot hide a rotated login that its proposer may not read", async () => {
    await region.must("RotateSecret", {
      secretId: `${folder}db`,
      clientRequestToken: randomUUID(),
      rotationLambdaArn: "random-value",
      rotateImmediately: false,
      rotationRules: { automaticallyAfterDays: 30 },
    });
    const id = await propose([create("DB_PASSWORD", "fixed")]);
    assert.equal((await view(id, dev)).obstacle, undefined);
    assert.match((await view(id)).obstacle ?? "", /rotated/);
    await assert.rejects(approve(id), /rotated/);
    await approve(await propose([create("DB_POOL", "5")]));
  });

  it("must leave an environment that resolves, which only the approver learns", async () => {
    await write([create("URL", "{{holdfast:./KEY}}")]);
    const id = await propose([{ name: secretId, action: "delete" }]);
    assert.doesNotMatch(JSON.stringify(await view(id, dev)), /URL/);
    assert.match((await view(id)).obstacle ?? "", /URL/);
    await assertChangesNothing(() => approve(id), "environments_broken");
    await write([update("URL", "text")]);
    await approve(id);
  });

  it("is the only way to write under a policy that requires holdfast:Reviewed", async () => {
    const other = await user("other", "write");
    const Condition = { BoolIfExists: { "holdfast:Reviewed": "false" } };
    for (const holder of ["user/lead", "user/other"]) {
      await region.putPolicy(holder, [
        { Effect: "Deny", Action: "secretsmanager:PutSecretValue", Resource, Condition },
      ]);
    }
    const id = await propose([usual], lead);
    await assertChangesNothing(() => write([usual], lead), "access_denied");
    await assertChangesNothing(() => approve(id), "own_proposal");
    assert.equal((await view(id, other)).proposal?.mayDecide, true);
    await approve(id, other);
    assert.equal(await current(), "proposed-value");
    await assertChangesNothing(() => write([usual], other), "access_denied");
  });
});
