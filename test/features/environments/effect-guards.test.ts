// What the effect of a batch must audit, withhold and warn of.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { Caller, RequestSubject } from "../../../src/core/services/authorization/caller.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused, callerOf } from "../../core/services/service-node.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import { define, denyOn, duringListing, openShop, put, unreadable, type Shop } from "./shop.ts";

const remove = (name: string): SecretChange => ({ name, action: "delete" });
const auditedNames = ({ reads = [] }: RequestSubject) =>
  reads.map(({ arn }) => arn.replace(/.*:(.*)-.{6}$/, "$1"));

describe("the effect of a batch", () => {
  let shop: Shop;
  beforeEach(async () => {
    shop = await openShop();
  });

  /** Returns the effect, with the fields of its first environment and the audited secrets. */
  async function plan(changes: SecretChange[], by?: Principal, more?: Partial<Caller>) {
    const subject: RequestSubject = {};
    const caller = { ...callerOf(shop.clock, by), subject, ...more };
    const request = { clientRequestToken: randomUUID(), changes, dryRun: true, withEffect: true };
    const { effect } = await shop.dispatcher.call("ChangeSecrets", caller, request);
    return { ...effect, ...effect?.environments?.[0], audited: auditedNames(subject) };
  }

  const proposal = (...changes: SecretChange[]) => ({
    clientRequestToken: randomUUID(),
    folder: "dev/",
    reason: "Why",
    changes,
  });

  async function addReader(name: string, ...prefixes: string[]): Promise<void> {
    await addUser(shop, name);
    for (const prefix of prefixes) {
      await shop.call("PutGrant", { holder: `user/${name}`, level: "read", prefix });
    }
  }

  const urlAt = (host: string) =>
    put("dev/URL", `postgres://app:{{holdfast:./db#password}}@${host}/app`);

  /** Stores the rotated login dev/db, and dev/URL, which takes its password from it. */
  async function storeRotatedLogin(): Promise<void> {
    const login = { engine: "postgres", host: "127.0.0.1", username: "app", password: "p" };
    await shop.store(put("dev/db", JSON.stringify(login)), urlAt("127.0.0.1"));
    await shop.call("RotateSecret", {
      secretId: "dev/db",
      clientRequestToken: randomUUID(),
      rotationLambdaArn: "random-value",
      rotateImmediately: false,
      rotationRules: { automaticallyAfterDays: 30 },
    });
  }

  it("audits a proposed value whose reference a review quotes", async () => {
    const request = proposal(put("dev/NEW", "{{holdfast:keys/MAIL}}"));
    const created = await shop.call("CreateProposal", request, await shop.user());
    const proposalId = created.proposal?.proposalId ?? assert.fail();
    const subject: RequestSubject = {};
    const reviewer = { ...callerOf(shop.clock), subject };
    const { effect } = await shop.dispatcher.call("GetProposal", reviewer, {
      proposalId,
      withEffect: true,
    });
    assert.equal(effect?.environments?.[0]?.newSources?.[0]?.source, "keys/MAIL");
    assert.deepEqual(auditedNames(subject), ["dev/NEW"]);
  });

  it("audits a stored value whose broken reference it quotes", async () => {
    await shop.store(put("dev/MAIL", "{{holdfast:keys/MAIL}}"));
    const { problems, audited } = await plan([remove("keys/MAIL")]);
    assert.match(String(problems), /keys\/MAIL/);
    assert.deepEqual(audited, ["dev/MAIL"]);
  });

  it("reports a break in an unreadable value without quoting its reference", async () => {
    await shop.store(put("dev/MAIL", "{{holdfast:keys/MAIL}}"));
    const { problems } = await plan([remove("keys/MAIL")], await shop.user(unreadable("dev/MAIL")));
    assert.deepEqual(problems, ["dev/MAIL would not resolve"]);
  });

  it("does not check an unreadable value for a proposer", async () => {
    await shop.store(put("dev/URL", "{{holdfast:./KEY}}"));
    const request = { ...proposal(remove("dev/KEY")), dryRun: true, withEffect: true };
    await assertRefused(
      shop.call("CreateProposal", request, await shop.user()),
      "environments_broken",
    );
    const { effect } = await shop.call(
      "CreateProposal",
      request,
      await shop.user(unreadable("dev/URL")),
    );
    assert.deepEqual(effect?.environments?.[0]?.problems, []);
  });

  it("does not name the hidden secret from which a variable will come", async () => {
    await shop.store(put("shared/KEY"));
    const changes = [remove("dev/KEY")];
    assert.equal((await plan(changes)).variables?.[0]?.originAfter, "shared/KEY");
    const { variables } = await plan(changes, await shop.user(denyOn("shared/KEY")));
    assert.equal(variables?.[0]?.change, "moved");
    assert.equal(variables[0].originAfter, undefined);
  });

  it("warns of a variable that connects to another address than its rotated login", async () => {
    await storeRotatedLogin();
    const { movedDatabases } = await plan([urlAt("127.0.0.1:6000")]);
    assert.match(String(movedDatabases), /^URL takes its password from dev\/db/);
  });

  it("audits the login whose address it found to differ", async () => {
    await storeRotatedLogin();
    assert.deepEqual((await plan([urlAt("127.0.0.1:6000")])).audited, ["dev/db"]);
  });

  it("reports the deletion of a definition that changes no variable", async () => {
    await shop.store(put("qa/KEY"), define("qa/"));
    assert.equal((await plan([remove("qa/.environment")])).definition, "deleted");
  });

  it("counts an environment that it had no time to check", async () => {
    duringListing(shop.group.view, async () => {
      shop.clock.advance(3_000);
    });
    const { environments, omittedEnvironments } = await plan([put("dev/KEY")]);
    assert.deepEqual(environments, []);
    assert.equal(omittedEnvironments, 1);
  });

  /** Plans an include of `folder` that locks out 1,001 readers. */
  async function lockOutMany(folder: string) {
    await shop.store(put(`${folder}TOKEN`));
    await shop.users(1_001, unreadable("vault/"));
    return plan([define("dev/", { include: ["shared/", folder] })]);
  }

  it("names 1,000 readers who are locked out, and counts the rest", async () => {
    const { lockedOut, omittedLockOuts } = await lockOutMany("vault/");
    assert.equal(lockedOut?.length, 1_000);
    assert.equal(omittedLockOuts, 1);
  });

  it("counts an environment whose findings exceed 1 MiB", async () => {
    const { environments, omittedEnvironments } = await lockOutMany(`vault/${"long".repeat(122)}/`);
    assert.equal(environments?.length, 0);
    assert.equal(omittedEnvironments, 1);
  });

  it("names the reader whom a new include locks out", async () => {
    await addReader("ann", "dev/", "shared/");
    await addReader("bob", "dev/", "shared/", "keys/");
    const { lockedOut } = await plan([define("dev/", { include: ["shared/", "keys/"] })]);
    assert.deepEqual(
      lockedOut?.map(({ principal }) => principal),
      ["user/ann"],
    );
  });

  it("names no reader of a subfolder when a plain folder gets a variable that they cannot see", async () => {
    await shop.store(put("lib/prod/A"), put("lib/prod/B"));
    await addReader("ann", "lib/prod/");
    assert.deepEqual((await plan([put("lib/HOST")])).lockedOut ?? [], []);
  });

  it("names the reader who may not read a folder's first definition", async () => {
    await shop.store(put("qa/A"), put("qa/B"));
    await addUser(shop, "ann", { statements: [allow("*"), denyOn("qa/.environment")] });
    const { lockedOut } = await plan([define("qa/", { include: ["shared/"] })]);
    assert.deepEqual(
      lockedOut?.map(({ principal }) => principal),
      ["user/ann"],
    );
  });

  it("does not promise that a share helps a reader who has a policy and no grant", async () => {
    const statements = ["dev", "shared"].map((folder) =>
      allow("*", `arn:aws:secretsmanager:*:*:secret:${folder}/*`),
    );
    await addUser(shop, "ann", { statements });
    const { lockedOut } = await plan([put("dev/KEY", "{{holdfast:keys/MAIL}}")]);
    assert.equal(lockedOut?.[0]?.isLiftedByShare, false);
  });

  it("reports unchecked readers to a caller who sees only some principals", async () => {
    await addReader("ann", "dev/", "shared/");
    await addReader("bob", "dev/", "shared/");
    const user = await shop.user(deny("*", "arn:aws:iam::*:user/bob"));
    const effect = await plan([put("dev/KEY", "{{holdfast:keys/MAIL}}")], user);
    assert.deepEqual(
      effect.lockedOut?.map(({ principal }) => principal),
      ["user/ann"],
    );
    assert.equal(effect.hasUncheckedReaders, true);
  });

  for (const level of ["write", "own"]) {
    it(`reports nothing unchecked for a harmless change by someone with ${level}`, async () => {
      await addReader("bob", "dev/", "keys/");
      const { principal } = await addUser(shop, "ann");
      await shop.call("PutGrant", { holder: "user/ann", level, prefix: "dev/" });
      await shop.call("PutGrant", { holder: "user/ann", level: "read", prefix: "keys/" });
      await shop.call("PutGrant", { holder: "readers/dev/", level: "read", prefix: "shared/" });
      const changes = [put("dev/NEW"), put("dev/KEY", "{{holdfast:keys/MAIL}}")];
      const effect = await plan(changes, principal);
      assert.equal(effect.hasUncheckedReaders, false);
      assert.equal(effect.uncheckedValues, 0);
      assert.equal(effect.uncheckedEnvironments, 0);
    });
  }

  it("reports unchecked readers when the search for lock-outs runs out of time", async () => {
    await shop.users(1_001);
    const changes = [put("dev/KEY", "{{holdfast:keys/MAIL}}")];
    assert.equal((await plan(changes)).hasUncheckedReaders, false);
    shop.stallReaderSearch();
    assert.equal(
      (await plan(changes, undefined, { deadlineMs: Infinity })).hasUncheckedReaders,
      true,
    );
  });
});
