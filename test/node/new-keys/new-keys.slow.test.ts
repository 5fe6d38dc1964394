import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import { textOf } from "../../../src/base/bytes.ts";
import { requireKeyring } from "../../../src/core/services/deps.ts";
import { readRecord } from "../../../src/core/storage/codecs/record-table.ts";
import {
  allow,
  from,
  outcomeOf,
  ProtectedFleet,
  to,
} from "../../features/replication/protected-fleet.ts";
import { storedRows, underNewKeys } from "./under-new-keys.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { exposureProblem } from "../../../src/features/incidents/exposure-check.ts";
import { RegionInProcess } from "../../features/replication/region-in-process.ts";

const principal = "user/app";

function put(
  region: RegionInProcess,
  secretId: string,
  secretString: string,
  token: string = randomUUID(),
) {
  return region.call("PutSecretValue", { secretId, secretString, clientRequestToken: token });
}

async function exposed(region: RegionInProcess): Promise<string[]> {
  const found: string[] = [];
  let nextToken: string | undefined;
  do {
    const page = await region.call("ListExposures", { nextToken });
    found.push(...(page.exposures ?? []).map(({ kind, name }) => `${kind} ${name}`));
    ({ nextToken } = page);
  } while (nextToken !== undefined);
  return found;
}

/** The start of every encrypted blob in the state, including its random salt. */
function blobsIn(region: RegionInProcess): string[] {
  return storedRows(region.keep()).flatMap(
    ({ payload }) =>
      Buffer.from(payload)
        .toString("latin1")
        .match(/HFV1.{80}/gs) ?? [],
  );
}

function sessionKeyOf({ group }: RegionInProcess): string | undefined {
  return readRecord(group.view, recordTables.sessionKey, "shared")?.id;
}

describe("a region under new keys", () => {
  let regions: ProtectedFleet;
  const restore = (kept = regions.america.keep()) =>
    underNewKeys(regions.fleet, regions.america, kept);

  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    await regions.america.call("CreatePrincipal", { principal });
    await regions.create("db");
  });

  it("keeps no old ciphertext, and opens everything that it had", async () => {
    const { america: old, europe } = regions;
    const keyId = await regions.createKey();
    await regions.create("db/keyed", { kmsKeyId: keyId });
    await old.call("RotateKeyOnDemand", { keyId });
    await old.call("RotateKeyOnDemand", { keyId: "alias/aws/secretsmanager" });
    const { versionId } = await put(old, "db", "second");
    await old.call("DisableKey", { keyId });
    const { accessKeyId } = await old.call("CreateAccessKey", { principal });
    await old.call("CreateWebhook", { name: "hook", url: "https://hooks.invalid/path" });
    const issuer = "https://sso.invalid";
    await old.call("PutIdentityProvider", {
      provider: "provider/sso",
      issuer,
      audience: "a",
      keysUrl: issuer,
    });
    await old.call("SetSingleSignOn", { provider: "provider/sso", clientSecret: "client" });
    await regions.create("moved", { addReplicaRegions: [{ region: to }] });
    await regions.settle();
    await put(old, "moved", "unreplicated");
    await europe.call("FailOver", {});
    await regions.settle();

    const region = await restore();

    assert.deepEqual(
      blobsIn(region).filter((blob) => blobsIn(old).includes(blob)),
      [],
    );
    assert.equal(await outcomeOf(region.value("db/keyed")), "decryption_failed");
    await region.call("EnableKey", { keyId });
    assert.deepEqual(
      [await region.value("db"), await region.value("db/keyed")],
      ["second", "db/keyed"],
    );
    assert.equal(
      await outcomeOf(put(region, "db", "second", versionId)),
      "ok",
      "a retry is recognized",
    );
    assert.ok(await region.orphanWith("moved", "unreplicated"));
    const [keyring, { view }] = [requireKeyring(region.parts.keys), region.group];
    const hook = readRecord(view, recordTables.webhook, "hook") ?? assert.fail();
    assert.match(
      textOf(keyring.openField("webhook", hook.id, hook.credentials).reveal()) ?? "",
      /\/path/,
    );
    const client =
      readRecord(view, recordTables.signOn, "all")?.clients[0]?.sealedSecret ?? assert.fail();
    assert.equal(textOf(keyring.openField("signOn", "sso", client).reveal()), "client");
    const secrets = ["secret db", "secret db/keyed", "secret moved"];
    assert.deepEqual(await exposed(region), [
      `access-key ${accessKeyId}`,
      "webhook hook",
      "sso-client sso",
      ...secrets,
    ]);

    await region.call("DeleteAccessKey", { principal, accessKeyId });
    await region.call("DeleteWebhook", { name: "hook" });
    await region.call("SetSingleSignOn", { provider: "provider/sso", clientSecret: "another" });
    assert.deepEqual(await exposed(region), secrets);
  });

  it("is not created if one value does not decrypt", async () => {
    const kept = regions.america.keep();
    for (const change of kept.rows) {
      if (change.row === "value") change.value?.sealedValue.fill(0, -8);
    }
    await assert.rejects(restore(kept), /the secret "db" does not decrypt/);
  });

  it("erases the values of a destroyed key", async () => {
    const { america: old } = regions;
    const [id, { key }] = [await regions.createKey(), recordTables];
    await regions.create("gone", { kmsKeyId: id });
    const before = readRecord(old.group.view, key, id) ?? assert.fail();
    const content = key.encode({ ...before, state: "Destroyed", versions: [] });
    await old.group.propose({
      kind: "change_records",
      expected: [],
      writes: [{ table: key.name, id, content }],
    });

    const region = await restore();

    assert.equal(await outcomeOf(region.value("gone")), "decryption_failed");
    assert.deepEqual(
      blobsIn(region).filter((blob) => blobsIn(old).includes(blob)),
      [],
    );
  });

  it("lists a kept field of any name, unless it is a connection's or marked as plain", async () => {
    const value = (password: string) =>
      JSON.stringify({ host: "h", ssl_private_key: "key", password });
    await put(regions.america, "db", value("old"));
    regions.fleet.clock.advance(10);
    const region = await restore();
    const mark = (value: string) =>
      region.call("TagResource", { secretId: "db", tags: [{ key: "holdfast:plain", value }] });
    await mark("password");
    assert.deepEqual(await exposed(region), ["secret db"]);
    regions.fleet.clock.advance(10);
    await put(region, "db", value("new"));
    assert.deepEqual(await exposed(region), ["secret db"]);

    for (const marked of ["PORT ssl_private_key", "true"]) {
      await mark(marked);

      assert.deepEqual(
        [await exposed(region), await exposureProblem(region.parts)],
        [[], undefined],
      );
      const { exposures } = await region.call("ListExposures", { includePlain: true });
      assert.deepEqual(exposures, [{ kind: "plain", name: "db", parts: [] }]);
    }
  });

  it("lists a secret until its value differs, after a full page too", async () => {
    const names = Array.from({ length: 999 }, (_, at) => `many/${at}`);
    for (const name of names) await regions.create(name);
    assert.deepEqual(await exposed(regions.america), []);
    const region = await restore();
    const finding = async () => (await exposureProblem(region.parts))?.status;
    assert.equal((await exposed(region)).length, 1_000);
    assert.equal(await finding(), "warning");

    for (const name of ["db", ...names]) await put(region, name, "changed");
    assert.deepEqual(
      [await exposed(region), await finding(), await finding()],
      [[], "skipped", undefined],
    );

    regions.fleet.clock.advance(10);
    await put(region, "db", "db");
    assert.deepEqual([await exposed(region), await finding()], [["secret db"], "warning"]);
    const limited = await regions.user("limited", allow("holdfast:ListExposures"));
    assert.equal(await outcomeOf(region.call("ListExposures", {}, limited)), "access_denied");
  });

  for (const [source, follower] of [
    [from, to],
    [to, from],
  ] as const) {
    for (const before of ["forget", "failover", "failover and forget"]) {
      it(`links again after a ${before}, with the identities of ${source} and no exposed credential`, async () => {
        const { fleet, america: old, europe } = regions;
        await regions.protect();
        await old.call("CreateAccessKey", { principal });
        const kept = old.keep();
        await old.call("CreateAccessKey", { principal });
        await regions.settle();
        const sessionKey = sessionKeyOf(europe);
        if (before.includes("failover")) await europe.call("FailOver", {});
        if (before.includes("forget")) await europe.call("ForgetRegion", { region: from });
        const region = await restore(kept);
        assert.equal(region.known(to), undefined);

        await regions.relink();
        await fleet.region(source).call("ShareIdentities", { region: follower });
        await fleet.region(follower).call("FollowIdentities", { region: source, force: true });
        if (source === to) {
          assert.equal(await outcomeOf(regions.settle()), "region_keys_replaced");
          await europe.call("CreateToken", { principal });
        }
        await regions.settle();
        await regions.compare();

        for (const each of [region, europe]) {
          const { credentials = [] } = await each.call("ListCredentials", { principal });
          const keys = credentials.filter(({ kind }) => kind === "access-key");
          assert.deepEqual(
            keys.map(({ active }) => active),
            source === to ? [false, false] : [false],
          );
          assert.ok(![undefined, sessionKey].includes(sessionKeyOf(each)));
        }
        if (before === "failover and forget") {
          assert.match(String((await europe.call("FailBack", {})).problems), /no replica/);
          await europe.call("ProtectRegion", { to: from });
          await regions.settle();
        }
        await put(before === "forget" ? region : europe, "db", "rotated");
        await regions.settle();
        assert.deepEqual(
          [await region.value("db"), await europe.value("db")],
          ["rotated", "rotated"],
        );
      });
    }
  }
});
