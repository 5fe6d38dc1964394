import { createHash } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import { utf8 } from "../../../../src/base/bytes.ts";
import { systemEntropy } from "../../../../src/base/entropy.ts";
import {
  mintAccessKey,
  mintToken,
  type SessionKeys,
} from "../../../../src/core/crypto/credential-text.ts";
import { OpenError } from "../../../../src/core/crypto/open-error.ts";
import {
  administratorCredentials,
  regionCredentials,
  type CredentialStore,
} from "../../../../src/core/api/auth/credentials.ts";
import { signingKey } from "../../../../src/core/api/auth/signature.ts";
import { KnownPrincipals } from "../../../../src/core/services/authorization/known-principals.ts";
import { applyBootstrap } from "../../../../src/core/services/access/bootstrap.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import { addUser, callOn, changeUser } from "../../services/access/known-user.ts";
import { assertRefused, serviceNode, type ServiceNode } from "../../services/service-node.ts";
import { Region, trusting } from "../../services/authorization/search/region.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

const scope = { time: "20261122T031542Z", region: "us-east-1", service: "secretsmanager" };
const accessKey = mintAccessKey(systemEntropy);
const { token, id: tokenId } = mintToken(systemEntropy);
const administratorToken = mintToken(systemEntropy).token;

const administrator = administratorCredentials({
  principalArn: "arn:aws:iam::000000000000:user/administrator",
  account: "000000000000",
  tokenSha256: createHash("sha256").update(administratorToken).digest("hex"),
  ...mintAccessKey(systemEntropy),
});

const nothing = { policies: [], groups: [], users: [], roles: [], keys: [], oneTime: false };

function storeOf({ group, keys, clock }: ServiceNode): CredentialStore {
  const known = new KnownPrincipals(() => group.view);
  return regionCredentials({ administrator, known, keys, clock, account: "000000000000" });
}

let node: ServiceNode;
let store: CredentialStore;
beforeEach(async () => {
  node = await serviceNode();
  store = storeOf(node);
  const alice = { name: "alice", policies: [], groups: [], tags: [], accessKey, token };
  await applyBootstrap(callOn(node), { ...nothing, users: [alice] });
});

const arn = "arn:aws:iam::000000000000:user/alice";

describe("regionCredentials", () => {
  it("knows a user by the access key, and checks with the key of the day", () => {
    const { principal, signingKey: key } = store.signer(accessKey.accessKeyId, scope);

    assert.equal(principal?.arn, arn);
    assert.equal(principal.credential, accessKey.accessKeyId);
    assert.deepEqual(key, signingKey(utf8(accessKey.secretAccessKey), scope));
    const tomorrow = { ...scope, time: "20261123T031542Z" };
    const later = store.signer(accessKey.accessKeyId, tomorrow).signingKey;
    assert.deepEqual(later, signingKey(utf8(accessKey.secretAccessKey), tomorrow));
  });

  it("derives a session's key once a day, checks the session each time, and wipes the key", async () => {
    const region = new Region(node);
    await region.must("CreatePrincipal", { principal: "role/own", trustPolicy: trusting(arn) });
    const alice = store.bearerToken(token) ?? assert.fail();
    const start = async () => {
      const request = { role: "role/own", sessionName: "run" };
      const { response } = await region.call(alice, { name: "AssumeRole", request });
      return response as unknown as SessionKeys;
    };
    const signer = (keys: SessionKeys, at = scope) =>
      store.signer(keys.accessKeyId, at, keys.sessionToken);
    const [one, two] = [await start(), await start()];
    const key = signer(one).signingKey;

    for (const at of [scope, { ...scope, time: "20261123T031542Z" }]) {
      for (const keys of [one, two]) {
        assert.deepEqual(signer(keys, at).signingKey, signingKey(utf8(keys.secretAccessKey), at));
      }
    }
    assert.equal(signer(one).signingKey, key);
    await changeUser(node, "alice", (user) => ({ ...user, disabled: true }));
    assert.equal(signer(one).principal, undefined);
    node.keys.keyring()?.[Symbol.dispose]();
    assert.ok(key.every((byte) => byte === 0));
  });

  it("knows a user by the token, and the administrator by its own", () => {
    assert.equal(store.bearerToken(token)?.arn, arn);
    assert.equal(store.bearerToken(token)?.credential, tokenId);
    assert.equal(store.bearerToken(administratorToken)?.kind, "administrator");
  });

  it("knows nobody by a token of which any letter is another", () => {
    for (let at = 0; at < token.length; at += 1) {
      const other = token.charAt(at) === "a" ? "b" : "a";
      const changed = token.slice(0, at) + other + token.slice(at + 1);
      assert.equal(store.bearerToken(changed), undefined, changed);
    }
    // The id of one and the secret of another, with the right checksum, is nobody's either.
    assert.equal(store.bearerToken(mintToken(systemEntropy).token), undefined);
  });

  it("forgets a key and a token at once when they are switched off, on every node", async () => {
    const other = storeOf(await serviceNode({ peer: node }));
    assert.equal(other.signer(accessKey.accessKeyId, scope).principal?.arn, arn);

    await changeRecords(callOn(node), (records) => {
      const key = records.get(recordTables.accessKey, accessKey.accessKeyId);
      assert.ok(key);
      records.put(recordTables.accessKey, key.id, { ...key, active: false });
      records.remove(recordTables.accessToken, tokenId);
    });

    for (const each of [store, other]) {
      assert.equal(each.signer(accessKey.accessKeyId, scope).principal, undefined);
      assert.equal(each.bearerToken(token), undefined);
    }
  });

  it("signs for nobody else with a key whose record was given to another principal", async () => {
    await addUser(node, "bob");
    await changeRecords(callOn(node), (records) => {
      const key = records.get(recordTables.accessKey, accessKey.accessKeyId);
      assert.ok(key);
      records.put(recordTables.accessKey, key.id, { ...key, principal: "user/bob" });
    });

    assert.throws(() => store.signer(accessKey.accessKeyId, scope), OpenError);
  });

  it("knows nobody who is disabled", async () => {
    await changeUser(node, "alice", (user) => ({ ...user, disabled: true }));

    assert.equal(store.signer(accessKey.accessKeyId, scope).principal, undefined);
    assert.equal(store.bearerToken(token), undefined);
  });

  it("knows nobody by a token that is switched off, or has expired", async () => {
    const now = node.clock.now();
    for (const change of [{ active: false }, { expiresAt: now }]) {
      await changeRecords(callOn(node), (records) => {
        const kept = records.get(recordTables.accessToken, tokenId);
        assert.ok(kept);
        records.put(recordTables.accessToken, tokenId, { ...kept, active: true, ...change });
      });
      assert.equal(store.bearerToken(token), undefined, JSON.stringify(change));
    }
  });

  it("opens as much for a key that nobody has as for one that somebody has", () => {
    const opened: string[] = [];
    const keyring = node.keys.keyring();
    assert.ok(keyring);
    const open = keyring.openAccessKey.bind(keyring);
    keyring.openAccessKey = (home, sealed) => {
      opened.push(home.id);
      return open(home, sealed);
    };
    const openedFor = (id: string): number => {
      const before = opened.length;
      store.signer(id, scope);
      return opened.length - before;
    };

    for (const id of [accessKey.accessKeyId, "HFKA2222222222222222"]) {
      assert.deepEqual([openedFor(id), openedFor(id)], [1, 0], id);
    }
  });

  it("keeps nothing that it derived once the node is locked, whoever it was for", () => {
    const ids = [accessKey.accessKeyId, "HFKA2222222222222222"];
    const derived = ids.map((id) => store.signer(id, scope).signingKey);
    assert.ok(derived.every((key) => key.some((byte) => byte !== 0)));

    node.keys.lock();

    assert.ok(derived.every((key) => key.every((byte) => byte === 0)));
  });

  it("takes no credential of the beginning any more once somebody else looks after access", async () => {
    const key = mintAccessKey(systemEntropy);
    const settings = {
      principalArn: "arn:aws:iam::000000000000:user/first",
      oneTime: true,
      ...key,
    };
    const tokenSha256 = createHash("sha256").update(administratorToken).digest("hex");
    const known = new KnownPrincipals(() => node.group.view);
    const account = "000000000000";
    const once = regionCredentials({
      known,
      keys: node.keys,
      clock: node.clock,
      account,
      administrator: administratorCredentials({ ...settings, account, tokenSha256 }),
    });
    const signIns = () => [
      once.signer(key.accessKeyId, scope).principal,
      once.bearerToken(administratorToken),
    ];
    const [first] = signIns();
    assert.ok(first);
    const statements = [{ Effect: "Allow", Action: "holdfast:*", Resource: "*" }];
    const { principal } = await addUser(node, "named", { statements });
    await node.call("CreatePrincipal", { principal: "user/a" }, first);
    assert.deepEqual(signIns(), [first, first]);

    await node.call("CreatePrincipal", { principal: "user/b" }, principal);

    assert.deepEqual(signIns(), [undefined, undefined]);
    const late = node.call("CreatePrincipal", { principal: "user/c" }, first);
    await assertRefused(late, "unrecognized_client");
    assert.equal(store.bearerToken(administratorToken)?.kind, "administrator");
  });

  it("takes nothing that a region began with after an hour, but what was to last", async () => {
    const key = mintAccessKey(systemEntropy);
    const first = mintToken(systemEntropy).token;
    const beginning = await serviceNode();
    const known = new KnownPrincipals(() => beginning.group.view);
    const tokenSha256 = createHash("sha256").update(administratorToken).digest("hex");
    const account = "000000000000";
    const principalArn = `arn:aws:iam::${account}:user/administrator`;
    const once = regionCredentials({
      known,
      keys: beginning.keys,
      clock: beginning.clock,
      account,
      administrator: administratorCredentials({
        principalArn,
        account,
        tokenSha256,
        oneTime: true,
        until: new Date(beginning.clock.now() + 3_600_000).toISOString(),
      }),
    });
    const bob = { name: "bob", policies: [], groups: [], tags: [], accessKey: key, token: first };
    await applyBootstrap(callOn(beginning), { ...nothing, users: [bob], oneTime: true });
    const signIns = () => [
      once.signer(key.accessKeyId, scope).principal?.arn,
      once.bearerToken(first)?.arn,
      once.bearerToken(administratorToken)?.arn,
    ];
    const bobsArn = `arn:aws:iam::${account}:user/bob`;
    assert.deepEqual(signIns(), [bobsArn, bobsArn, principalArn]);

    beginning.clock.advance(3_600_000);
    node.clock.advance(3_600_000);

    assert.deepEqual(signIns(), [undefined, undefined, undefined]);
    assert.equal(store.bearerToken(token)?.arn, arn);
    assert.equal(store.bearerToken(administratorToken)?.kind, "administrator");
  });

  it("can say of nobody but the administrator who it is while the node is locked", async () => {
    const locked = storeOf(await serviceNode({ peer: node, unsealKey: undefined }));

    for (const id of [accessKey.accessKeyId, "HFKA2222222222222222"]) {
      const signer = Promise.resolve().then(() => locked.signer(id, scope));
      await assertRefused(signer, "node_locked");
    }
    assert.equal(locked.bearerToken(administratorToken)?.kind, "administrator");
    assert.equal(locked.bearerToken(token)?.arn, arn);
  });
});
