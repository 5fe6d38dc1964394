// The row that ListExposures gives a secret, whatever has become of its stolen version.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { setupVersionPrefix } from "../../../src/features/rotation/shared/setup-version.ts";
import { plainTag } from "../../../src/contract/sensitive.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { partsIn } from "../../../src/core/services/exposure/stored-parts.ts";
import { partDigest, proposedNameId } from "../../../src/core/services/exposure/exposed-values.ts";
import { keyReplacementId } from "../../../src/core/services/regions/revocation-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { startRecordingStolenValues } from "../../../src/features/incidents/record-stolen-values.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { token } from "../../core/services/service-node.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { from, ProtectedFleet, to } from "../replication/protected-fleet.ts";
import { login, otherKey, secretId, seenKey, SeenSecret } from "./seen-secret.ts";

describe("a secret's row after a theft", () => {
  let secret: SeenSecret;

  beforeEach(async () => {
    secret = await SeenSecret.open();
  });

  /** Records the time of a theft and the names in pending proposals, as a restore does. */
  async function steal(...proposed: string[]): Promise<void> {
    const { clock } = secret.fleet;
    clock.advance(1_000);
    await changeRecords(callOn({ parts: secret.region.parts, clock }), (records) => {
      const replacement = { at: clock.now(), formerAuditKeys: [] };
      records.put(recordTables.keyReplacement, keyReplacementId, replacement);
      for (const name of proposed) records.put(recordTables.exposedValue, proposedNameId(name), {});
    });
    clock.advance(1_000);
  }

  /** Stores `seenKey`, steals it, and lets the leader's job record its version and digest. */
  async function stealAndRecord(): Promise<void> {
    await secret.create(seenKey);
    await steal();
    const timers = new SetTimers();
    const { services, caller } = secret.region.service;
    const deps = { services, caller, later: timers.later, onJobError: assert.ifError };
    const job = startRecordingStolenValues(deps);
    await timers.run(20);
    await job.close();
  }

  const purge = () => secret.client.deleteSecret({ secretId, forceDeleteWithoutRecovery: true });

  async function row(name = secretId): Promise<string> {
    const { checklist } = await secret.client.listExposures({ withRows: true });
    const found = checklist?.rows.find((each) => each.name === name);
    return found ? `${found.state}: ${found.why}` : "no row";
  }

  it("is in use if a new secret holds a stolen value", async () => {
    await stealAndRecord();
    await secret.create(seenKey, { name: "app/COPY" });
    await secret.create(otherKey, { name: "app/NEW" });
    assert.equal(await row("app/COPY"), "in-use: it holds a stolen value");
    assert.equal(await row("app/NEW"), "no row");
  });

  it("is in use if it holds a short password that 0.7.0 recorded under its variable", async () => {
    await steal();
    const { parts } = secret.region;
    const [part] = partsIn({ name: "app/PGPASSWORD", tags: [] }, utf8("r4Tz9"));
    assert.ok(part);
    const digest = partDigest(requireKeyring(parts.keys), { ...part, scope: "PGPASSWORD" });
    await changeRecords(callOn({ parts, clock: secret.fleet.clock }), (records) => {
      records.put(recordTables.exposedValue, `${digest} gone`, {});
    });
    await secret.create("r4Tz9", { name: "app/PGPASSWORD" });
    assert.equal(await row("app/PGPASSWORD"), "in-use: it holds a stolen value");
  });

  it("stays open if such a copy is scheduled for deletion", async () => {
    await stealAndRecord();
    await secret.create(seenKey, { name: "app/COPY" });
    await secret.client.deleteSecret({ secretId: "app/COPY" });
    assert.equal(await row("app/COPY"), "replaced: deleted");
  });

  it("is marked as a replica's once another region is the primary", async () => {
    const regions = await ProtectedFleet.open();
    secret = new SeenSecret(regions.fleet);
    await secret.create(seenKey);
    await regions.protect();
    await steal();
    const isReplica = async () =>
      (await secret.client.listExposures({ withRows: true })).checklist?.rows[0]?.isReplica;
    assert.equal(await isReplica(), false);
    await regions.fleet.failOver(to, { from });
    await regions.settle();
    assert.equal(await isReplica(), true);
  });

  it("stays open after a new value, even before the stolen one is recorded", async () => {
    await secret.create(seenKey);
    await steal();
    await secret.put(otherKey);
    assert.equal(await row(), "replaced: no longer current");
  });

  it("stays open after a permanent deletion", async () => {
    await stealAndRecord();
    await purge();
    assert.equal(await row(), "replaced: deleted permanently");
  });

  it("stays open after a new secret has taken the name", async () => {
    await stealAndRecord();
    await purge();
    await secret.create(otherKey);
    assert.equal(await row(), "replaced: a stolen version is no longer stored");
  });

  it("is in use while a replaced token works", async () => {
    await secret.create((await secret.issueToken()).token);
    await steal();
    await secret.put(otherKey);
    assert.match(await row(), /^in-use: a Holdfast token that still works/);
  });

  it("is in use while the role sessions of an expired token may work", async () => {
    await secret.create((await secret.issueToken(3_600)).token);
    await steal();
    await secret.put(otherKey);
    secret.fleet.clock.advance(3_600_000);
    assert.match(await row(), /^in-use: role sessions .*end-sessions user\/ci/);
  });

  it("is in use, and a finding, while a pending proposal holds a stolen value", async () => {
    await stealAndRecord();
    const { proposalId } = await secret.propose("app/COPY", seenKey);
    assert.match(await row("app/COPY"), /^in-use: the pending proposal/);
    assert.equal((await secret.client.listExposures({})).exposures.at(-1)?.kind, "proposal");
    await secret.client.withdrawProposal({ proposalId });
    assert.equal(await row("app/COPY"), "no row");
  });

  it("is in use if a stolen proposal had a value for it", async () => {
    await steal(secretId);
    await secret.create(otherKey);
    assert.match(await row(), /^in-use: a pending proposal/);
  });

  it("is in use if it issues leased logins", async () => {
    await secret.create(login(seenKey));
    const leased = { name: "app/LEASED", superuser: secretId, databaseRole: "app" };
    await secret.region.call("CreateLeasedSecret", leased);
    await steal();
    assert.equal(await row(leased.name), "in-use: a leased login may still work");
  });

  it("does not exist for a value that is only a reference", async () => {
    await secret.create("{{holdfast:app/OTHER}}");
    await steal();
    assert.equal(await row(), "no row");
  });

  it("is in use while a stolen text around a reference is current", async () => {
    await secret.create("ab-{{holdfast:app/OTHER}}");
    await steal();
    assert.equal(await row(), "in-use: a stolen version is current");
  });

  it("is retired by a rotation", async () => {
    await secret.create(login(seenKey));
    await steal();
    await secret.rotate(login(otherKey));
    assert.match(await row(), /^retired/);
  });

  it("stays open if a rotation retires only one of two stolen versions", async () => {
    await secret.create(login("Fw07aQx3TnB9ie2K", { port: 5434 }));
    await secret.put(login(seenKey));
    await steal();
    await secret.rotate(login(otherKey));
    assert.match(await row(), /^replaced: this region has no record of a rotation/);
  });

  it("closes with a login only if rotation set-up wrote all its stolen versions", async () => {
    await secret.create(login(seenKey));
    await secret.rotate(login(otherKey));
    const secretString = `{{holdfast:${secretId}#password}}`;
    const clientRequestToken = setupVersionPrefix + token(1);
    await secret.create(secretString, { name: "app/NEW", clientRequestToken });
    await secret.create(seenKey, { name: "app/OLD" });
    await secret.client.putSecretValue({ secretId: "app/OLD", secretString, clientRequestToken });
    await steal();
    const { checklist } = await secret.client.listExposures({ withRows: true });
    const logins = new Map(checklist?.rows.map((each) => [each.name, each.logins]));
    assert.deepEqual(logins.get("app/NEW"), [secretId]);
    assert.deepEqual(logins.get("app/OLD"), []);
  });

  it("is a setting if it was marked as plain", async () => {
    await secret.create("fast", { tags: [{ key: plainTag, value: "true" }] });
    await steal();
    assert.equal(await row(), "setting: marked as plain");
  });
});
