// What the server denies, withholds and bounds when a change is proposed, reviewed or decided.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { allOf } from "../../../src/core/services/all-records.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { proposalTables as tables } from "../../../src/features/proposals/tables.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { addUser, callOn } from "../../core/services/access/known-user.ts";
import { Region, trusting } from "../../core/services/authorization/search/region.ts";
import { assertRefused, callerOf } from "../../core/services/service-node.ts";
import {
  define,
  definitionTags,
  denyOn,
  duringListing,
  openShop,
  put,
  times,
  unreadable,
  type Shop,
} from "../environments/shop.ts";
import { addProvider, signOn, verified } from "../people/company.ts";
import { allow, deny } from "../replication/protected-fleet.ts";

interface Id {
  readonly proposalId: string;
}

const [folder, secretId, dayMs] = ["dev/", "dev/KEY", 86_400_000];
const usual = put(secretId, "proposed");
const plain = [{ key: "holdfast:plain", value: "true" }];

let shop: Shop;
let region: Region;
let ann: Principal;
beforeEach(async () => {
  shop = await openShop();
  region = new Region(shop);
  ann = await shop.user();
});

async function propose(changes = [usual], by = ann, more?: DraftOf<"CreateProposal">): Promise<Id> {
  const request = { clientRequestToken: randomUUID(), folder, reason: "Why", changes, ...more };
  return {
    proposalId: (await shop.call("CreateProposal", request, by)).proposal?.proposalId ?? "",
  };
}
const approve = (id: Id, by?: Principal) => shop.call("ApproveProposal", id, by);
const reject = (id: Id, by?: Principal) => shop.call("RejectProposal", id, by);
const view = (id: Id, by?: Principal) => shop.call("GetProposal", { ...id, withValues: true }, by);
const nameOf = ({ arn }: Principal) => arn.replace(/.*:/, "");

describe("a new proposal", () => {
  const definition = "dev/.environment";
  const invalid: readonly (readonly [RegExp, SecretChange])[] = [
    [/environment inside/, put("dev/inner/A")],
    [/environment inside/, define("dev/new/")],
    [/and no other/, { ...usual, tags: definitionTags }],
    [/and no other/, { ...usual, tags: plain, removeTagKeys: ["holdfast:plain"] }],
    [/and no other/, put(definition, "{}", { removeTagKeys: ["holdfast:environment"] })],
    [/one value for each/, { ...usual, versions: [{ secretString: "a" }, { secretString: "b" }] }],
    [/needs a value/, { ...usual, versions: [], tags: plain, restore: true }],
    [/needs a value/, { name: definition, action: "update", tags: plain }],
  ];

  it("is rejected if it is empty, or has a change that cannot be reviewed", async () => {
    await shop.store(define("dev/inner/"));
    for (const [cause, change] of invalid) await assert.rejects(propose([change]), cause);
    await assert.rejects(
      propose([put("new/.environment", "{}")], ann, { folder: "new/" }),
      /needs the tag/,
    );
    await assert.rejects(propose([]), /has no change/);
    await assert.rejects(propose([usual], ann, { reason: " " }), /blank/);
    await assertRefused(propose(times(501, (at) => put(`dev/V${at}`))), "proposal_too_large");
  });

  it("cannot change a rotated secret", async () => {
    await shop.call("RotateSecret", {
      secretId,
      clientRequestToken: randomUUID(),
      rotationLambdaArn: "random-value",
      rotateImmediately: false,
      rotationRules: { automaticallyAfterDays: 30 },
    });
    await assert.rejects(propose(), /is rotated/);
  });

  it("needs the rights to propose and to describe each secret", async () => {
    const { principal: outsider } = await addUser(shop, "outsider");
    for (const by of [outsider, await shop.user(denyOn(secretId, "holdfast:CreateProposal"))]) {
      await assertRefused(propose([usual], by), "access_denied");
    }
  });

  it("is stored once for each token, and not by a dry run", async () => {
    const same = { clientRequestToken: randomUUID() };
    await Promise.all(times(2, () => propose([usual], ann, same)));
    await assertRefused(propose([put(secretId)], ann, same), "batch_token_in_use");
    await propose([usual], ann, { dryRun: true });
    assert.equal((await shop.call("ListProposals", {})).proposals?.length, 1);
  });

  it("is limited to 500 in a week, which a dry run reports", async () => {
    await reject(await propose());
    const [[{ receipts }, id] = assert.fail()] = await allOf(
      shop.group.view,
      tables.proposalAuthor,
    );
    await changeRecords(callOn(shop), (records) => {
      records.put(tables.proposalAuthor, id, { receipts: times(500, () => receipts).flat() });
    });
    await assertRefused(propose([usual], ann, { dryRun: true }), "too_many_proposals");
    shop.clock.advance(7 * dayMs);
    await propose();
  });

  it("is not checked against a value that is unreadable before or after it", async () => {
    const broken = put("dev/URL", "{{holdfast:./GONE}}");
    await assertRefused(propose([broken]), "environments_broken");
    await propose([broken], await shop.user(unreadable("dev/URL")));
    await propose([broken, define(folder)], await shop.user(unreadable("shared/")));
  });
});

describe("the review of a proposal", () => {
  const untagged = { Null: { "aws:ResourceTag/holdfast:plain": "true" } };
  const withheld: readonly (readonly [RegExp, object, SecretChange])[] = [
    [
      /hunter2/,
      denyOn(secretId, "secretsmanager:GetSecretValue", untagged),
      { ...usual, tags: plain },
    ],
    [/visa/, deny("kms:Decrypt"), put("dev/NEW", "visa", { kmsKeyId: "alias/own" })],
    [/NODE_OPTIONS/, unreadable("dev/node"), put("dev/node", '{"options":"-v"}')],
    [/shared\/HOST/, denyOn("shared/HOST"), put("dev/HOST")],
    [/shared\/db/, unreadable("shared/db"), put("dev/DB_USER")],
    [/default key/, denyOn("dev/CARD"), put("dev/NEW")],
    [/preview\//, denyOn("preview/"), usual],
  ];
  for (const [text, denial, change] of withheld) {
    it(`withholds ${text.source} without the right`, async () => {
      await shop.call("CreateKey", { aliasName: "alias/own" });
      await shop.store(
        put("dev/CARD", "card", { kmsKeyId: "alias/own" }),
        put("shared/db", '{"user":"u"}'),
      );
      await shop.store(define("preview/", { include: [folder] }));
      const id = await propose([change], await shop.user(unreadable("dev/CARD")));
      assert.match(JSON.stringify(await view(id)), text);
      assert.doesNotMatch(JSON.stringify(await view(id, await shop.user(denial))), text);
    });
  }

  it("shows nothing of a definition that its proposer may no longer see", async () => {
    const id = await propose([define(folder), put("dev/NEW")]);
    assert.match(JSON.stringify(await view(id, ann)), /shared/);
    await region.putPolicy(nameOf(ann), [
      denyOn("dev/.environment", "secretsmanager:*"),
      denyOn("shared/"),
    ]);
    assert.doesNotMatch(JSON.stringify(await view(id, ann)), /shared/);
  });

  it("does not show an ordinary secret that a definition replaces", async () => {
    await shop.store(put("new/.environment", '{"uses":["hunter2"]}'));
    const id = await propose([define("new/")], ann, { folder: "new/" });
    assert.doesNotMatch(JSON.stringify(await view(id)), /hunter2/);
  });

  it("does not name a hidden secret as the obstacle", async () => {
    const id = await propose([put("dev/DB_USER")]);
    await shop.store(put("dev/db", '{"user":"u"}'));
    assert.match((await view(id)).obstacle ?? "", /of dev\/db/);
    assert.match(
      (await view(id, await shop.user(denyOn("dev/db")))).obstacle ?? "",
      /of another secret/,
    );
  });

  it("has values only on request, and none if it is rejected meanwhile", async () => {
    const id = await propose();
    assert.doesNotMatch(JSON.stringify(await shop.call("GetProposal", id)), /hunter2/);
    duringListing(shop.group.view, () => reject(id));
    assert.equal((await view(id)).review, undefined);
  });

  for (const [race, overtake] of Object.entries({
    "its secret changes": () => shop.store(usual),
    "it is rejected": reject,
  })) {
    it(`reads no value if ${race} meanwhile`, async () => {
      const id = await propose();
      duringListing(shop.group.view, () => overtake(id));
      const caller = { ...callerOf(shop.clock), subject: { reads: [] } };
      const { review } = await shop.dispatcher.call("GetProposal", caller, {
        ...id,
        withValues: true,
      });
      assert.deepEqual([review, caller.subject.reads], [undefined, []]);
    });
  }

  it("is withheld while the former key of the current value is disabled", async () => {
    const { keyId } = (await shop.call("CreateKey", {})).keyMetadata ?? {};
    await shop.store(put("dev/CARD", "card", { kmsKeyId: keyId }));
    const changes = [{ name: "dev/CARD", action: "update", kmsKeyId: "" }];
    await shop.batch({ changes }, await shop.user(deny("kms:Decrypt")));
    await shop.call("DisableKey", { keyId });
    const id = await propose([put("dev/CARD")]);
    assert.equal((await view(id)).review?.[0]?.isWithheld, true);
  });

  it("leaves out the replaced values beyond 2 MiB", async () => {
    await shop.store(...times(36, (at) => put(`dev/V${at}`, "x".repeat(60_000))));
    const { review } = await view(await propose(times(36, (at) => put(`dev/V${at}`))), ann);
    assert.equal(review?.filter(({ before }) => before).length, 35);
  });
});

describe("a decision on a proposal", () => {
  const role = "role/job";
  async function addRole(): Promise<void> {
    await shop.call("CreatePrincipal", { principal: role, trustPolicy: trusting(ann.arn) });
    await region.putPolicy(role, [allow("*")]);
  }

  const needs: Record<string, SecretChange> = {
    "secretsmanager:CreateSecret": put("dev/NEW"),
    "secretsmanager:PutSecretValue": usual,
    "secretsmanager:DeleteSecret": { name: secretId, action: "delete" },
    "secretsmanager:RestoreSecret": put("dev/OLD", "text", { restore: true }),
    "secretsmanager:TagResource": { ...usual, tags: plain },
    "secretsmanager:UntagResource": { ...usual, removeTagKeys: ["holdfast:plain"] },
    "holdfast:ChangeSecrets": usual,
    "holdfast:*Proposal": usual,
  };
  for (const [action, change] of Object.entries(needs)) {
    it(`needs ${action}, even to reject`, async () => {
      await shop.store(put("dev/OLD"));
      await shop.call("DeleteSecret", { secretId: "dev/OLD" });
      const [id, by] = [await propose([change]), await shop.user(denyOn(change.name, action))];
      assert.equal((await shop.call("ListProposals", {}, by)).proposals?.[0]?.mayDecide, false);
      await assertRefused(reject(id, by), "access_denied");
      await reject(id);
    });
  }

  it("needs another person, who may see it", async () => {
    await addRole();
    const [id, job] = [await propose(), await region.tokenOf(role)];
    for (const by of [ann, job]) assert.equal((await view(id, by)).proposal?.mayDecide, false);
    await assertRefused(approve(id, job), "proposal_denied");
    await assertRefused(approve(id, await shop.user(denyOn(folder))), "proposal_not_found");
    await assertRefused(shop.call("WithdrawProposal", id), "proposal_denied");
  });

  it("is denied to an account that has since been merged with its proposer's", async () => {
    await addProvider(shop);
    await shop.call("PutGrant", { holder: "company:group/staff", level: "write", prefix: folder });
    const signIn = (subject: string, name: string) =>
      signOn(shop, verified(subject, `${name}@example.com`, "staff"));
    const id = await propose([usual], await signIn("first", "pat"));
    await shop.call("ReassignAddress", {
      who: "company:person/pat@example.com",
      subject: "second",
      samePerson: true,
    });
    await signIn("second", "pat");
    shop.clock.advance(1_000);
    await assertRefused(approve(id, await signIn("second", "renamed")), "own_proposal");
  });

  it("is final, and wins over an approval that was already planned", async () => {
    const id = await propose();
    shop.beforeCommit(() => reject(id));
    await assertRefused(approve(id), "proposal_closed");
    await assertRefused(reject(id, await shop.user()), "proposal_closed");
  });

  const write = () => shop.store(put(secretId));
  const describeLater = () => {
    shop.clock.advance(1);
    return shop.store({ name: secretId, action: "update", description: "later" });
  };
  for (const [race, change] of Object.entries({ value: write, description: describeLater })) {
    it(`is not applied over a concurrent change of the ${race}`, async () => {
      const id = await propose();
      shop.beforeCommit(change);
      await assertRefused(approve(id), "proposal_outdated");
    });
  }

  it("is not applied if it expires, or its proposer is revoked, while it is planned", async () => {
    const [first, second] = [await propose(), await propose([usual], await shop.user())];
    duringListing(shop.group.view, () => shop.call("EndSessions", { principal: nameOf(ann) }));
    await assertRefused(approve(first), "proposal_not_allowed");
    await assert.rejects(approve(first), /ended with the sessions of .*, who can propose it again/);
    duringListing(shop.group.view, async () => {
      shop.clock.leap(7 * dayMs);
    });
    await assertRefused(approve(second), "proposal_expired");
  });

  it("is not applied to a folder that has become an environment of its own", async () => {
    const id = await propose([put("dev/inner/A")]);
    await shop.store(define("dev/inner/"));
    await assert.rejects(approve(id), /environment inside/);
  });

  const losses = {
    "the right to propose": () =>
      region.putPolicy(role, [allow("*"), deny("holdfast:CreateProposal")]),
    "the session": () => shop.call("EndSessions", { principal: nameOf(ann) }),
    "the role": () => region.putPolicy(nameOf(ann), [deny("sts:AssumeRole")]),
  };
  for (const [loss, lose] of Object.entries(losses)) {
    it(`is not applied once its proposer has lost ${loss}`, async () => {
      await addRole();
      const session = await shop.call("AssumeRole", { role, sessionName: "ann" }, ann);
      const id = await propose([usual], region.signIn({ ...session }));
      assert.equal((await view(id)).obstacle, undefined);
      await lose();
      await assertRefused(approve(id), "proposal_not_allowed");
    });
  }

  it("is not applied once its proposer's single sign-on is revoked", async () => {
    await addProvider(shop);
    const claims = [{ key: "sub", value: "pat" }];
    await shop.call("BindIdentity", {
      provider: "provider/company",
      principal: nameOf(ann),
      claims,
    });
    const id = await propose([usual], await signOn(shop, verified("pat", "pat@example.com")));
    await shop.call("EndSessions", { principal: "provider/company", subject: "pat" });
    await assertRefused(approve(id), "proposal_not_allowed");
  });
});
