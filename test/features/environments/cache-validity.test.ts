// When a cached response must not be served. The first read of each test fills the cache.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { utf8 } from "../../../src/base/bytes.ts";
import { epochMs } from "../../../src/base/ids.ts";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { sessionCaller, type Principal, type Session } from "../../../src/core/access/principal.ts";
import { purgedTable } from "../../../src/core/machine/history.ts";
import type { Caller, RequestSubject } from "../../../src/core/services/authorization/caller.ts";
import { openDatabase } from "../../../src/core/storage/leveldb/database.ts";
import type { SecretChange } from "../../../src/generated/public-contract.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { someKeys } from "../../core/services/access/known-identity.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { administrator, assertRefused, callerOf, token } from "../../core/services/service-node.ts";
import { folderInMemory } from "../../support/temporary-folder.ts";
import { allow, deny, from, ProtectedFleet } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { Follower, observe } from "./compared-nodes.ts";
import { define, denyOn, openShop, put, unreadable, type Shop } from "./shop.ts";

const secretId = "dev/";
const minuteMs = 60_000;

describe("a cached environment", () => {
  let shop: Shop;
  beforeEach(async () => {
    shop = await openShop();
  });

  const read = (by?: Principal, more?: Partial<Caller>, versionId?: string) =>
    shop.dispatcher.call(
      "GetSecretValue",
      { ...callerOf(shop.clock, by), ...more },
      { secretId, versionId },
    );
  const get = async (request: DraftOf<"GetEnvironment">) =>
    JSON.stringify(await shop.call("GetEnvironment", { name: secretId, ...request }));

  function denyHostTo({ arn }: Principal) {
    const statement = { ...deny("secretsmanager:GetSecretValue"), Principal: { AWS: arn } };
    return shop.call("PutResourcePolicy", {
      secretId: "shared/HOST",
      resourcePolicy: policyText(statement),
    });
  }

  /** Creates a role that may read `prefix`, and returns a function that makes its sessions. */
  async function createRole(prefix = "*") {
    const id = "role/app";
    await shop.call("CreatePrincipal", { principal: id });
    await shop.call("PutGrant", { holder: id, level: "read", prefix });
    const { uniqueId } = shop.parts.access.known.principal(id)?.record ?? assert.fail();
    const role = { id, uniqueId, sessionsEnded: 0 };
    const { account } = administrator;
    return (name: string, more?: Partial<Session>): Principal => {
      const session = { name, role, issuedAt: epochMs(0), expiresAt: epochMs(2 ** 42), ...more };
      return { ...sessionCaller(account, session), account, kind: "session", session };
    };
  }

  /** Stores the record of a purge as if it came from another region, and returns its time. */
  function receivePurge(name: string, by = administrator.arn): number {
    const deletedAt = shop.clock.now() + minuteMs;
    const arn = shop.group.view.secret(name)?.arn ?? "arn:purged";
    const content = utf8(JSON.stringify({ name, arn, createdAt: 0, deletedAt, by }));
    const place = { table: purgedTable, id: `${name} ${deletedAt} 1` };
    shop.group.view.absorb([{ row: "record", place, record: { revision: 0, content } }]);
    return deletedAt;
  }

  for (const [what, name] of [
    ["a new value in its folder", "dev/KEY"],
    ["a new secret in an included folder", "shared/deep/NEW"],
    ["a new value of a used secret", "keys/MAIL"],
  ] as const) {
    it(`follows ${what}`, async () => {
      await shop.store(put("dev/MAIL", "{{holdfast:keys/MAIL}}"));
      await read();
      await shop.store(put(name, "later"));
      assert.match(JSON.stringify(await read()), /later/);
    });
  }

  it("is not served after the key of a source is disabled", async () => {
    const keyId = (await shop.call("CreateKey", {})).keyMetadata?.keyId ?? assert.fail();
    await shop.store(put("dev/CARD", "visa", { kmsKeyId: keyId }));
    await read();
    await shop.call("DisableKey", { keyId });
    await assert.rejects(read(), /disabled|decrypt/i);
  });

  it("is denied after a source gets a resource policy that denies it", async () => {
    const user = await shop.user();
    await read(user);
    await denyHostTo(user);
    await assertRefused(read(user), "access_denied");
  });

  it("is denied after the grant on a source has expired", async () => {
    const { principal } = await addUser(shop, "ann");
    const grant = { holder: "user/ann", level: "read" } as const;
    await shop.call("PutGrant", { ...grant, prefix: "dev/" });
    await shop.call("PutGrant", { ...grant, prefix: "shared/", durationSeconds: 60 });
    await read(principal);
    shop.clock.advance(2 * minuteMs);
    await assertRefused(read(principal), "access_denied");
  });

  it("is denied if a condition on the time changed during the first read", async () => {
    const soon = new Date(shop.clock.now() + minuteMs).toISOString();
    const user = await shop.user(
      denyOn("shared/", "*", { DateGreaterThan: { "aws:CurrentTime": soon } }),
    );
    // A read notes the access to its sources after its last decision.
    Object.assign(shop.parts.accessNotes, {
      note: () => {
        shop.clock.advance(minuteMs);
      },
    });
    await read(user, { deadlineMs: Infinity });
    await assertRefused(read(user), "access_denied");
  });

  it("is denied from an address that a condition excludes", async () => {
    const user = await shop.user(
      denyOn("shared/", "*", { IpAddress: { "aws:SourceIp": "127.0.0.2/32" } }),
    );
    await read(user, { sourceIp: "127.0.0.1" });
    await assertRefused(read(user, { sourceIp: "127.0.0.2" }), "access_denied");
  });

  it("is denied to a user with the same policies whom a resource policy excludes", async () => {
    const ann = await addUser(shop, "ann", { statements: [allow("*")] });
    const bob = await addUser(shop, "bob", { statements: [allow("*")] });
    await denyHostTo(bob.principal);
    await read(ann.principal);
    await assertRefused(read(bob.principal), "access_denied");
  });

  it("is denied to a session of the same role that a resource policy excludes", async () => {
    const session = await createRole();
    await denyHostTo(session("two"));
    await read(session("one"));
    await assertRefused(read(session("two")), "access_denied");
  });

  it("is denied to a session of the same role whose session policy excludes a source", async () => {
    const session = await createRole();
    await read(session("one"));
    const policy = policyText(allow("*"), unreadable("shared/"));
    await assertRefused(read(session("one", { policy })), "access_denied");
  });

  it("is denied to a person in the same role who lacks a group's grant", async () => {
    const session = await createRole("dev/");
    const provider = { provider: "provider/corp", issuer: "https://127.0.0.1", audience: "app" };
    await shop.call("PutIdentityProvider", { ...provider, keys: someKeys() });
    await shop.call("PutGrant", { holder: "corp:group/ops", level: "read", prefix: "shared/" });
    const memberOf = (group: string) => {
      const signOn = { provider: "corp", names: [`group/${group}`] };
      return session("one", {
        person: { issuer: "127.0.0.1", subject: group, sessionsEnded: 0, signOn },
      });
    };
    await read(memberOf("ops"));
    await assertRefused(read(memberOf("sales")), "access_denied");
  });

  it("is denied to the same user under a boundary that excludes a source", async () => {
    const { principal } = await addUser(shop, "ann", { statements: [allow("*")] });
    const policyDocument = policyText(allow("*"), unreadable("shared/"));
    await shop.call("PutPolicy", { policyName: "narrow", policyDocument });
    await read(principal);
    // A change of a principal also invalidates every entry, which would hide a mistake in the key.
    shop.group.view.changes.hasChanged = () => false;
    await shop.call("UpdatePrincipal", { principal: "user/ann", permissionsBoundary: "narrow" });
    await assertRefused(read(principal), "access_denied");
  });

  it("is not served to a simulated call", async () => {
    await read();
    const simulated = { ...shop.parts, isSimulated: true } as const;
    await observe(simulated, { principal: administrator }, ["GetSecretValue", { secretId }]);
    assert.equal(shop.parts.environmentReads.cache.hits, 0);
  });

  it("is never a partial result", async () => {
    const user = await shop.user(denyOn("dev/KEY"));
    const request = { folders: ["dev/"], view: "sources" } as const;
    await shop.call("GetEnvironment", request, user);
    await shop.call("GetEnvironment", request, user);
    assert.equal(shop.parts.environmentReads.cache.hits, 0);
  });

  it("is not served after the keyring is written", async () => {
    const { view } = shop.group;
    await read();
    view.absorb([{ row: "keyring", record: view.keyring() ?? assert.fail() }]);
    await read();
    assert.equal(shop.parts.environmentReads.cache.hits, 0);
  });

  it("takes its date from the record of a purge in its folder", async () => {
    await read();
    const deletedAt = receivePurge("dev/GONE");
    assert.equal((await read()).createdDate, deletedAt);
  });

  it("keeps its version when a node purges a creation that a failover lost", async () => {
    const { versionId } = await read();
    receivePurge("dev/GONE", `arn:aws:iam::${administrator.account}:node/one`);
    assert.equal((await read()).versionId, versionId);
  });

  it("keeps its version when a secret has survived a purge that a failover lost", async () => {
    const { versionId } = await read();
    receivePurge("dev/KEY");
    assert.equal((await read()).versionId, versionId);
  });

  it("reports its sources for the audit log again", async () => {
    await read();
    const subject: RequestSubject = {};
    await read(administrator, { subject });
    assert.equal(subject.reads?.length, 2);
  });

  it("is not served for another environment", async () => {
    await shop.store(put("qa/KEY"), define("qa/"));
    assert.match(await get({}), /hunter2/);
    assert.doesNotMatch(await get({ name: "qa/" }), /hunter2/);
  });

  it("gives no value to a request for names", async () => {
    assert.match(await get({ view: "values" }), /hunter2/);
    assert.doesNotMatch(await get({ view: "names" }), /hunter2/);
  });

  for (const [field, value] of Object.entries({ only: "HOST", overridden: ["KEY"] })) {
    it(`is whole after a request that left out a value with "${field}"`, async () => {
      assert.doesNotMatch(await get({ view: "sources", [field]: value }), /hunter2/);
      assert.match(await get({ view: "sources" }), /hunter2/);
    });
  }

  it("is never a listing, whose details depend on more than policies", async () => {
    assert.doesNotMatch(await get({ view: "secrets" }), /lastChangedDate/);
    assert.match(await get({ view: "secrets", withDetails: true }), /lastChangedDate/);
  });

  it("gives no value to DescribeSecret", async () => {
    assert.match(JSON.stringify(await read()), /hunter2/);
    assert.doesNotMatch(JSON.stringify(await shop.call("DescribeSecret", { secretId })), /hunter2/);
  });

  it("is not served for a version that it does not have", async () => {
    await read();
    await assertRefused(read(administrator, {}, token(0)), "version_not_found");
  });

  it("gives its current version to an AWS client that requests an earlier one", async () => {
    const { versionId } = await read();
    await shop.store(put("dev/KEY", "later"));
    assert.match(
      JSON.stringify(await read(administrator, { accessKeyId: "AKIA" }, versionId)),
      /later/,
    );
  });

  it("gets a new version from a change in the same millisecond", async () => {
    const { versionId } = await read();
    await shop.store(put("dev/KEY", "later"));
    assert.notEqual((await read()).versionId, versionId);
  });

  it("does not reveal when a folder changed to a caller who sees only part of it", async () => {
    const user = await shop.user(denyOn("dev/KEY"));
    const request = { folders: ["dev/"], view: "sources" } as const;
    assert.ok((await shop.call("GetEnvironment", request)).changedDate);
    assert.equal((await shop.call("GetEnvironment", request, user)).changedDate, undefined);
  });
});

describe("a cached environment on another node", () => {
  let writes = 0;
  const store = (region: RegionInProcess, ...changes: SecretChange[]) =>
    region.call("ChangeSecrets", { clientRequestToken: token((writes += 1)), changes });
  const read = async ({ parts }: Pick<Follower, "parts">, principal = administrator) =>
    JSON.stringify((await observe(parts, { principal }, ["GetSecretValue", { secretId }])).outcome);

  for (const carrier of ["log entry", "snapshot"]) {
    it(`follows a change that a follower receives in a ${carrier}`, async () => {
      const { america } = await ProtectedFleet.open();
      await using folder = await folderInMemory();
      const database = await openDatabase(folder.path);
      try {
        const follower = new Follower(america, database);
        await store(america, put("dev/KEY", "earlier"), define("dev/"));
        assert.match(await read(follower), /earlier/);
        await store(america, put("dev/KEY", "later"));
        if (carrier === "snapshot") await follower.installSnapshot();
        assert.match(await read(follower), /later/);
      } finally {
        await database.close();
      }
    });
  }

  it("gives none of a stand-in's own secrets to a client of the other region", async () => {
    const regions = await ProtectedFleet.open();
    const { america, europe } = regions;
    await store(america, put("dev/KEY"), define("dev/"));
    await europe.call("SetStandIn", { region: from, enabled: true });
    await regions.protect();
    await store(europe, put("dev/LOCAL"));
    assert.match(await read(europe), /LOCAL/);
    const client = { ...administrator, signedFor: from };
    const { secretString } = await europe.call("GetSecretValue", { secretId }, client);
    assert.equal(secretString, '{"KEY":"text"}');
  });
});
