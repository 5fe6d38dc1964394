// What the review shows and withholds, and what is checked when a change is proposed.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { team, type Team } from "../grants/team.ts";

const folder = "shop/prod/";
const plain = [{ key: "holdfast:plain", value: "true" }];
const readsSettings = {
  Effect: "Allow",
  Action: "secretsmanager:GetSecretValue",
  Resource: "*",
  Condition: { StringEquals: { "aws:ResourceTag/holdfast:plain": "true" } },
};

function put(name: string, secretString: string, more?: Partial<SecretChange>): SecretChange {
  return { name: folder + name, action: "put", versions: [{ secretString }], ...more };
}

describe("a proposed change", () => {
  let t: Team;
  beforeEach(async () => {
    t = await team();
    await t.grant("group/developers", "list", folder);
    await t.grant("group/leads", "write", folder);
  });

  async function propose(change: SecretChange, by = t.dana): Promise<{ proposalId: string }> {
    const request = { clientRequestToken: randomUUID(), folder, reason: "Why", changes: [change] };
    const { proposal } = await t.node.call("CreateProposal", request, by);
    return { proposalId: proposal?.proposalId ?? "" };
  }
  const reviewed = async (id: { proposalId: string }, by = t.lee) =>
    (await t.node.call("GetProposal", { ...id, withValues: true }, by)).review?.[0];

  it("has its mark, key, guarded name and references pointed out", async () => {
    await t.node.call("CreateKey", { aliasName: "alias/own" });
    const more = { tags: plain, kmsKeyId: "alias/own" };
    const id = await propose(put("NODE_OPTIONS", "{{holdfast:./db}}", more));

    const kinds = async (by = t.lee) => (await reviewed(id, by))?.notes?.map(({ kind }) => kind);
    assert.deepEqual(await kinds(), ["mark", "key", "guarded", "reference"]);
    assert.deepEqual(await kinds(t.dana), ["mark", "key", "guarded"]);
  });

  it("names its key by the alias, to a reviewer who may see that key", async () => {
    const { keyMetadata } = await t.node.call("CreateKey", { aliasName: "alias/own" });
    const id = await propose(put("KEY", "x", { kmsKeyId: keyMetadata?.keyId }));
    const note = async () => String((await reviewed(id))?.notes?.[0]?.text);
    assert.doesNotMatch(await note(), /alias/);

    await t.region.putPolicy("user/lee", [
      { Effect: "Allow", Action: "kms:DescribeKey", Resource: "*" },
    ]);

    assert.equal(await note(), "It is encrypted with the key alias/own.");
  });

  it("shows a setting without its secrets, and warns only of a mark that could reveal one", async () => {
    const tags = [{ key: "holdfast:plain", value: "auto" }];
    await t.node.call("ChangeSecrets", {
      clientRequestToken: randomUUID(),
      changes: [put("OLD", "hidden")],
    });
    const seen = async (change: SecretChange) => {
      const request = { ...(await propose(change)), withSettings: true };
      const [first] = (await t.node.call("GetProposal", request, t.lee)).review ?? [];
      return [first?.after?.secretString, first?.notes?.some(({ isWarning }) => isWarning)];
    };
    assert.deepEqual(await seen(put("PORT", "80", { tags })), ["80", false]);
    assert.deepEqual(await seen(put("NAME", "x", { tags: plain })), ["x", true]);
    assert.deepEqual(await seen(put("OLD", "80", { tags })), [undefined, true]);
    assert.deepEqual(await seen(put("TOKEN", "9f8e7d6c5b4a", { tags })), [undefined, false]);
    assert.deepEqual(await seen(put("KEY", "x")), [undefined, false]);
  });

  it("has the default key pointed out where its neighbours have another", async () => {
    const id = await propose(put("KEY", "new"));
    assert.deepEqual((await reviewed(id))?.notes, []);

    const { keyId: kmsKeyId } = (await t.node.call("CreateKey", {})).keyMetadata ?? {};
    await t.node.call("CreateSecret", {
      name: `${folder}CARD`,
      kmsKeyId,
      clientRequestToken: randomUUID(),
    });

    assert.equal((await reviewed(id))?.notes?.[0]?.kind, "key");
  });

  it("is withheld while its key is disabled", async () => {
    const { keyId } = (await t.node.call("CreateKey", {})).keyMetadata ?? {};
    const id = await propose(put("KEY", "new", { kmsKeyId: keyId }));
    assert.equal((await reviewed(id))?.after?.secretString, "new");

    await t.node.call("DisableKey", { keyId });

    assert.equal((await reviewed(id))?.after, undefined);
  });

  it("opens no secret to someone whose policy lets them read settings", async () => {
    await t.region.putPolicy("user/dana", [readsSettings]);
    const name = `${folder}db`;
    await assertRefused(propose({ name, action: "update", tags: plain }), "invalid_change");

    await t.node.call("TagResource", { secretId: name, tags: plain });
    const id = await propose(put("db", "new", { removeTagKeys: ["holdfast:plain"] }), t.lee);

    assert.equal((await reviewed(id, t.dana))?.isWithheld, true);
  });

  it("allows a guarded name only with a manager's approval", async () => {
    const tags = [{ key: "holdfast:environment", value: "true" }];
    const id = await propose(put(".environment", '{"allow":["PATH"]}', { tags }));
    await assertRefused(t.node.call("ApproveProposal", id, t.lee), "access_denied");

    await t.grant("user/lee", "manage", folder);

    assert.equal((await t.node.call("ApproveProposal", id, t.lee)).proposal?.status, "applied");
  });

  it("is checked at once for a proposer who may read the whole folder", async () => {
    const broken = put("URL", "{{holdfast:./MISSING}}");

    await propose(broken);
    await assertRefused(propose(broken, t.lee), "environments_broken");
  });

  const store = (...changes: SecretChange[]) =>
    t.node.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });

  it("may change a JSON secret of which another key is overridden", async () => {
    await store(put("db", '{"host":"a","port":1}'), put("DB_HOST", "b"));

    const id = await propose(put("db", '{"host":"a","port":2}'));

    assert.equal((await t.node.call("ApproveProposal", id, t.lee)).proposal?.status, "applied");
  });

  it("names what it overrides in a list of folders, or says that this is unknown", async () => {
    const { proposal: { proposalId = "" } = {} } = await t.node.call(
      "CreateProposal",
      {
        clientRequestToken: randomUUID(),
        folder,
        reason: "Why",
        changes: [put("KEY", "older")],
        plainEnvironments: [{ folders: ["common/", folder] }],
      },
      t.dana,
    );
    t.node.clock.advance(1_000);
    await store(put("KEY", "newer", { name: "common/KEY" }));
    const notes = async () => JSON.stringify((await reviewed({ proposalId }))?.notes);

    assert.match(await notes(), /may not list common\/,/);
    await t.grant("group/leads", "list", "common/");
    assert.match(await notes(), /comes from common\/KEY\. That has changed since/);
  });

  it("no longer counts against the limit once it is outdated", async () => {
    const first = await propose(put("KEY", "new"));
    for (let count = 1; count < 20; count += 1) await propose(put("KEY", "new"));
    await t.node.call("ApproveProposal", first, t.lee);

    await propose(put("KEY", "newer"));
    await propose(put("OTHER", "new"));

    assert.equal((await t.node.call("ListProposals", {}, t.lee)).proposals?.length, 2);
  });
});
