import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import { undoneSettings } from "../../../src/features/replication/undone-settings.ts";
import { changesFor, resolvedIn, type Values } from "./play-environments.ts";
import { from, ProtectedFleet, to } from "./protected-fleet.ts";

const folder = "shop/prod/";
const [host, password] = [`${folder}HOST`, `${folder}PASSWORD`];
let regions: ProtectedFleet;

async function save(edit: Values): Promise<void> {
  const { america, fleet } = regions;
  fleet.clock.advance(10);
  const changes = changesFor(america, edit);
  await america.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });
}

function define(name: string, ...include: string[]): Promise<void> {
  return save({ [`${name}.environment`]: JSON.stringify({ include }) });
}

/** Loses what was written since the last round. The old primary has not yet returned. */
async function failOver(): Promise<void> {
  await regions.europe.call("FailOver", {});
}

function isInEurope(name: string): boolean {
  const secret = regions.europe.group.view.secret(name);
  return secret !== undefined && secret.deletion === undefined;
}

/** Returns a function that lets the region offer the secret, which its disabled key prevents. */
async function createUnreadable(name: string): Promise<() => Promise<void>> {
  const keyId = await regions.createKey();
  await regions.settle();
  await regions.create(name, { kmsKeyId: keyId });
  await regions.america.call("DisableKey", { keyId });
  return async () => {
    const { identityHome = from } = await regions.america.call("ListRegions", {});
    await regions.fleet.region(identityHome).call("EnableKey", { keyId });
    await regions.settle();
    await regions.compare();
  };
}

describe("an environment whose definition a failover has lost", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    await regions.europe.call("SetStandIn", { region: from, enabled: true });
    await regions.protect({ standby: true });
    await save({ [host]: "old", [`${folder}OLD`]: "old", "shared/S": "old" });
    await regions.settle();
  });

  it("gets no part of a lost batch, and an adoption brings back all of it", async () => {
    await define(folder);
    await save({ [host]: "new", [password]: "new" });
    await failOver();

    await regions.america.push(to);
    await regions.settle();

    assert.equal(await resolvedIn(regions.europe, folder), "HOST=old OLD=old");
    await regions.failBack();
    await regions.america.call("AdoptOrphan", { prefixes: [folder] });
    await regions.settle();
    assert.equal(await resolvedIn(regions.europe, folder), "HOST=new OLD=old PASSWORD=new");
    assert.ok(isInEurope(`${folder}.environment`));
  });

  it("keeps the variable that a lost batch has deleted", async () => {
    await define(folder);
    await save({ [host]: "new", [`${folder}OLD`]: undefined });
    await failOver();

    await regions.settle();

    assert.equal(await resolvedIn(regions.europe, folder), "HOST=old OLD=old");
    const [undone] = await undoneSettings(regions.america.group.view);
    assert.match(undone?.remedy ?? "", /An environment may need it/);
  });

  it("keeps that variable also if it moves back before the deletion is reported", async () => {
    const name = `${folder}OLD`;
    await define(folder);
    await save({ [host]: "new", [name]: undefined });
    await failOver();
    await regions.america.push(to);
    await regions.europe.push(from);
    await regions.europe.call("SwitchOver", { to: from, name });
    await regions.europe.push(from);

    await regions.settle();

    assert.equal(await resolvedIn(regions.europe, folder), "HOST=old OLD=old");
  });

  it("does not arrive without the lost change of a source", async () => {
    await define("new/", "shared/");
    await save({ "shared/S": "new", "new/N": "new" });
    await failOver();

    await regions.settle();

    assert.ok(!isInEurope("new/N"));
  });

  it("gets no creation that is offered after the definition has become an orphan", async () => {
    const offer = await createUnreadable("shared/LATE");
    await define(folder, "shared/");
    await failOver();
    await regions.settle();
    assert.equal(regions.america.group.view.secret(`${folder}.environment`), undefined);

    await offer();

    assert.ok(!isInEurope("shared/LATE"));
  });

  it("is orphaned before a switchover makes its region active again", async () => {
    await define(folder);
    await failOver();
    await regions.europe.push(from);

    const { waiting } = await regions.europe.call("SwitchOver", { to: from });

    assert.deepEqual(waiting, [`${folder}.environment`]);
  });

  it("arrives whole if the active region has none of its secrets", async () => {
    await define("new/");
    await save({ "new/A": "a", "new/B": "b" });
    await failOver();

    await regions.settle();

    assert.equal(await resolvedIn(regions.europe, "new/"), "A=a B=b");
  });
});
