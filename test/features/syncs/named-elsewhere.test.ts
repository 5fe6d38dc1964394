// What the plans and reports of other features say about a sync.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { before, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { keyReplacementId } from "../../../src/core/services/regions/revocation-records.ts";
import { findHazards } from "../../../src/features/environments/shared/effect-hazards.ts";
import { effectRows } from "../../../src/features/environments/shared/effect.ts";
import { findPlanHazards } from "../../../src/features/syncs/shared/plan-hazards.ts";
import { planCopy } from "../../../src/features/environments/shared/plan-copy.ts";
import { listVisibleSyncs } from "../../../src/features/environments/shared/visible-syncs.ts";
import { Inquiry } from "../../../src/features/incidents/shared/inquiry.ts";
import { whoCan } from "../../../src/features/incidents/shared/questions.ts";
import { theft } from "../../../src/features/incidents/shared/theft.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { judgeRotation } from "../../../src/features/rotation/objections.ts";
import { planRotation } from "../../../src/features/rotation/shared/rotation-setup.ts";
import { readSources } from "../../../src/features/rotation/shared/surroundings.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { duringListing } from "../environments/shop.ts";
import { clientOf } from "../replication/oracle/clients.ts";
import { changesFor } from "../replication/play-environments.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import { standIns, SyncWorld, web } from "./sync-world.ts";
import { findActionEvents } from "../../../src/features/webhooks/action-events.ts";
import { offboard } from "../../../src/features/incidents/shared/offboarding.ts";

describe("a sync in the reports of other features", () => {
  let world: SyncWorld;
  let lead: Principal;
  let holder: string;
  let title: string;
  const as = (caller?: Principal) => clientOf(world.regions.america, caller);

  function inquire(caller?: Principal): Inquiry {
    const client = as(caller) as unknown as Record<string, (request: object) => Promise<unknown>>;
    const call = async (operation: string, request: object) =>
      client[operation.charAt(0).toLowerCase() + operation.slice(1)]?.(request);
    return new Inquiry({ call, onProgress: () => undefined, localOnly: true });
  }

  async function addUser(name: string, level: string, ...statements: readonly object[]) {
    const user = await world.regions.user(name, allow("holdfast:Status"), ...statements);
    await as().putGrant({ holder: `user/${name}`, level, prefix: "shop/" });
    return user;
  }

  async function planChange(values: Record<string, string | undefined>, caller?: Principal) {
    const changes = changesFor(world.regions.america, values);
    const { effect } = await as(caller).changeSecrets({ changes, dryRun: true, withEffect: true });
    assert.ok(effect);
    return [
      ...effectRows(effect, { own: [web.prefix] }).map(({ text }) => text),
      ...findHazards(effect).map(({ message }) => message),
    ].filter((text) => text.includes("sync"));
  }

  async function findState(accept?: readonly string[]) {
    const { rows } = (await theft(inquire(), { accept })).checklist;
    return rows.find(({ Name }) => Name === "sync:shop/prod/web")?.State;
  }

  before(async () => {
    world = await SyncWorld.open(standIns.github, {
      "shop/prod/DB_URL": `postgres://app:${randomUUID()}@127.0.0.1/shop`,
      "shop/prod/PORT": "3000",
    });
    await as().createWebhook({ name: "chat", url: "https://127.0.0.1:1/" });
    lead = await addUser("lead", "own");
    const { destination, credential } = world.standIn;
    const request = {
      ...web,
      destination,
      credential,
      url: world.url,
      selection: { except: ["PORT"] },
    };
    holder = String(
      (await world.regions.america.call("CreateSync", request, lead)).sync?.principal,
    );
    title = `the sync web of shop/prod/ to ${destination}`;
  });

  it("is announced to webhooks as a sync", async () => {
    const scan = { view: world.regions.america.group.view, now: world.now(), examined: 0 };
    assert.deepEqual(
      (await findActionEvents(scan as unknown as Parameters<typeof findActionEvents>[0])).map(
        ({ summary }) => summary,
      ),
      ["user/lead created the sync web, which has read on shop/prod/."],
    );
  });

  it("is in the plan of a change that it copies, also for a developer", async () => {
    assert.deepEqual(await planChange({ "shop/prod/NEW": "1" }, await addUser("dev", "write")), [
      `the sync web copies this change to ${world.standIn.destination}`,
    ]);
  });

  it("says in that plan which copy a rename deletes", async () => {
    assert.deepEqual(await planChange({ "shop/prod/DB_URL": undefined, "shop/prod/URL": "1" }), [
      `the sync web copies this change to ${world.standIn.destination}, and deletes DB_URL there`,
    ]);
  });

  it("is a hazard if a rename moves a variable into its selection", async () => {
    const rows = await planChange({ "shop/prod/PORT": undefined, "shop/prod/HTTP_PORT": "3000" });
    assert.match(
      rows.join(),
      /web of shop\/prod\/ would send HTTP_PORT to .*, although it leaves out/,
    );
  });

  it("is a hazard if a rename moves a variable out of its selection", async () => {
    await as().updateSync({ ...web, selection: { only: ["DB_URL"], except: [] } });
    const rows = await planChange({ "shop/prod/DB_URL": undefined, "shop/prod/URL": "1" });
    await as().updateSync({ ...web, selection: { only: [], except: ["PORT"] } });
    assert.match(rows.join(), /web of shop\/prod\/ .* would not copy URL/);
  });

  it("has its name in the plan of a change that locks it out", async () => {
    await world.save({ "common/HOST": "127.0.0.1" });
    const rows = await planChange({ "shop/prod/.environment": '{"include":["common/"]}' });
    assert.match(rows.join("\n"), /the sync web of shop\/prod\/ will be locked out/);
    assert.doesNotMatch(rows.join("\n"), /service-token/);
  });

  it("has its name in the refusal of a protected environment", async () => {
    await as().setEnvironmentProtection({ name: web.prefix, isProtected: true });
    await assert.rejects(
      world.save({ "shop/prod/.environment": '{"include":["common/"]}' }),
      /the sync web of shop\/prod\//,
    );
    await as().setEnvironmentProtection({ name: web.prefix, isProtected: false });
  });

  it("says in that plan that it has stopped", async () => {
    await as().pauseSync(web);
    assert.match((await planChange({ "shop/prod/NEW": "1" })).join(), /^the sync web has stopped/);
    await as().resumeSync(web);
  });

  it("is a hazard of a change that its destination would reject", async () => {
    const findCodes = async (name: string, caller?: Principal) => {
      const changes = changesFor(world.regions.america, { [name]: "1" });
      const { effect } = await as(caller).changeSecrets({
        changes,
        dryRun: true,
        withEffect: true,
      });
      return findHazards(effect).map(({ code }) => code);
    };
    const blind = await addUser("blind", "write", deny("holdfast:ListSyncs"));

    assert.deepEqual(await findCodes("shop/prod/GITHUB_ID"), ["sync_stopped"]);
    assert.deepEqual(await findCodes("shop/prod/GITHUB_ID", blind), ["sync_stopped"]);
    assert.deepEqual(await findCodes("shop/prod/CLIENT_ID"), []);
  });

  it("is an objection to rotating what it copies, while it is paused", async () => {
    const findCodes = async (secretId: string) => {
      const region = world.regions.america;
      const call = {
        ...callOn({ parts: region.parts, clock: world.regions.fleet.clock }),
        keyring: requireKeyring(region.parts.keys),
      };
      const login = region.group.view.secret(secretId) ?? assert.fail();
      const subject = { call, login, waitsForAll: false };
      const { findings } = await judgeRotation(subject, { functionArn: undefined });
      return findings.flatMap(({ objection }) => objection?.code ?? []);
    };
    assert.deepEqual(await findCodes("shop/prod/DB_URL"), []);

    await as().pauseSync(web);
    const [copied, leftOut] = [
      await findCodes("shop/prod/DB_URL"),
      await findCodes("shop/prod/PORT"),
    ];
    await as().resumeSync(web);

    assert.deepEqual(copied, ["stopped_sync"]);
    assert.deepEqual(leftOut, []);
  });

  it("has a hazard in its own plan if its new selection names no variable", async () => {
    const request = { ...web, selection: { only: [], except: ["PORTT"] }, dryRun: true };

    const codes = findPlanHazards((await as().updateSync(request)).plan).map(({ code }) => code);

    assert.deepEqual(codes, ["sync_unknown_variable", "sync_left_out_arrives"]);
  });

  it("is not in the plan of a variable that it leaves out", async () => {
    assert.deepEqual(await planChange({ "shop/prod/PORT": "1" }), []);
  });

  it("is named as ending in the plan that deletes its environment", async () => {
    const values = { "shop/prod/.environment": undefined, "shop/prod/DB_URL": undefined };
    assert.deepEqual(await planChange(values), [
      "Deleting shop/prod/ would end the sync web, which a restore does not bring back.",
    ]);
  });

  it("is hidden from a caller who is denied the list, whose plans still work", async () => {
    const denied = await addUser("denied", "write", deny("holdfast:ListSyncs"));
    assert.deepEqual(await planChange({ "shop/prod/NEW": "1" }, denied), []);
    assert.deepEqual(await listVisibleSyncs(as(denied), { secret: "shop/prod/DB_URL" }), []);
  });

  it("gets a warning in the plan of a rotation", async () => {
    const client = as(lead);
    const sources = (await readSources(client, { name: web.prefix })) ?? assert.fail();
    const calls = { client, lists: [], dryRun: async () => 0 };
    const { notes } = await planRotation(sources, "DB_URL", {}, calls);
    assert.match(notes.join("\n"), /The sync web copies shop\/prod\/ .* keeps the old password/);
  });

  it("is named as not copied, and its grant is not", async () => {
    const plan = await planCopy(as(), { original: "shop/", copy: "blog/" });
    assert.ok(typeof plan !== "string");
    assert.deepEqual(
      plan.omissions
        .filter(({ subject }) => /sync|service-token/.test(subject))
        .map(({ subject, command, needsAdministrator }) => [subject, command, needsAdministrator]),
      [[title, "holdfast sync create web -e blog/prod/ --to DESTINATION", false]],
    );
  });

  it("is a reader in who-can, and so are those of its destination", async () => {
    const { tables, notes } = await whoCan(inquire(), web.prefix);
    assert.ok(tables[0]?.rows.some(({ Principal }) => Principal === "sync web of shop/prod/"));
    assert.ok(notes.join().includes(`anyone who can read ${world.standIn.destination} gets`));
  });

  it("stays in who-can while it is paused, because its copies do", async () => {
    await as().pauseSync(web);
    const reports = [
      await whoCan(inquire(), web.prefix),
      await whoCan(inquire(), "shop/prod/DB_URL"),
    ];
    await as().resumeSync(web);
    for (const { notes } of reports) assert.match(notes.join(), /is paused, but anyone who can/);
  });

  it("keeps its destination from a reviewer who may not list it", async () => {
    const reviewer = await addUser("reviewer", "read", allow("*"), deny("holdfast:ListSyncs"));
    const { entries } = await as(reviewer).listSecretAccess({ secretId: web.prefix });
    const { sync, syncDestination } = entries.find((each) => each.principal === holder) ?? {};
    assert.deepEqual([sync, syncDestination], ["web of shop/prod/", undefined]);
  });

  it("is left behind by its creator, with its credential", async () => {
    const { remaining } = await as().offboard({ who: "user/lead", dryRun: true });
    assert.deepEqual(
      remaining.map(({ name, command }) => [name, command]),
      [
        [`the credential of ${title}`, "holdfast sync update web -e shop/prod/"],
        [title, "holdfast sync delete web -e shop/prod/"],
      ],
    );
  });

  it("counts its credential among those that an offboarding must replace", async () => {
    const { checklist } = await offboard(inquire(), "user/lead", {});
    const { Environment } = checklist?.rows.find(({ Name }) => Name.includes("credential")) ?? {};
    assert.equal(Environment, "given by them");
  });

  it("is not named to an offboarder who may not list it", async () => {
    const caller = await addUser("hr", "read", allow("*"), deny("holdfast:ListSyncs"));
    const { remaining } = await as(caller).offboard({ who: "user/lead", dryRun: true });
    assert.deepEqual(
      remaining.map(({ name }) => name),
      ["a sync that you may not see"],
    );
  });

  it("holds its grant as a sync, and not as a service token", async () => {
    const [{ sync, serviceToken } = {}] = (await as().listGrants({ holder })).grants;
    assert.deepEqual([sync, serviceToken], ["web", undefined]);
  });

  it("gets no credential of Holdfast", async () => {
    const refusal = { code: "service_token_is_sync" };
    await assert.rejects(as().createToken({ principal: holder }), refusal);
    await assert.rejects(as().createAccessKey({ principal: holder }), refusal);
  });

  it("has a row after a theft, which a new credential does not close", async () => {
    const { clock } = world.regions.fleet;
    await changeRecords(callOn({ parts: world.regions.america.parts, clock }), (records) => {
      const replacement = { at: clock.now(), formerAuditKeys: [] };
      records.put(recordTables.keyReplacement, keyReplacementId, replacement);
    });
    assert.equal(await findState(), "in-use");

    clock.advance(1_000);
    await as().updateSync({ ...web, credential: world.standIn.credential });

    assert.equal(await findState(), "replaced");
    assert.equal(await findState(["sync:shop/prod/web"]), "accepted");
  });

  it("is to be deleted as a sync once its grant is revoked", async () => {
    const { warnings } = await as().deleteGrant({ holder, prefix: web.prefix });
    assert.match(
      warnings.join(),
      /The sync web of shop\/prod\/ now has no access.*sync delete web/,
    );
  });

  it("keeps its row of the theft when it is deleted", async () => {
    await as().deleteSync(web);
    assert.equal(await findState(), "replaced");
  });
});

describe("a sync that the writer of a shared folder may not see", () => {
  let world: SyncWorld;
  let writer: Principal;

  before(async () => {
    world = await SyncWorld.open(standIns.github, { "common/KEY": "1", "common/HOST": "2" });
    const admin = clientOf(world.regions.america);
    await world.save({ "shop/prod/.environment": '{"include":["common/"]}' });
    await admin.putGrant({ holder: "readers/shop/prod/", level: "read", prefix: "common/" });
    const { destination, credential } = world.standIn;
    const selection = { only: [], except: ["KEY"] };
    await admin.createSync({ ...web, destination, credential, url: world.url, selection });
    writer = await world.regions.user("writer", allow("holdfast:Status"));
    await admin.putGrant({ holder: "user/writer", level: "write", prefix: "common/" });
  });

  async function countFor(name: string) {
    const { america } = world.regions;
    const changes = changesFor(america, { [`common/${name}`]: undefined, "common/NEW": "1" });
    const request = { changes, dryRun: true, withEffect: true };
    return (await clientOf(america, writer).changeSecrets(request)).effect?.hiddenSyncCrossings;
  }

  it("is counted if it would copy only one name of a renamed variable", async () => {
    assert.deepEqual([await countFor("KEY"), await countFor("HOST")], [1, undefined]);
  });

  it("is counted if no time was left to check it", async () => {
    const { america, fleet } = world.regions;
    duringListing(america.group.view, async () => {
      fleet.clock.advance(31_000);
    });
    assert.equal(await countFor("HOST"), 1);
  });
});
