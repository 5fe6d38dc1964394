// What has ended stays ended, and one person's sessions end alone.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { personOf, type Principal } from "../../../../src/core/access/principal.ts";
import {
  ConsoleCredentials,
  consoleHandlers,
} from "../../../../src/features/sign-in/console-credentials.ts";
import {
  openSession,
  sessionPrincipal,
} from "../../../../src/core/services/access/session-credentials.ts";
import { federatedPerson } from "../../../../src/core/services/authorization/outside-identity.ts";
import { hasEndedWithCreator } from "../../../../src/core/services/cluster/join-tokens.ts";
import { Dispatcher } from "../../../../src/core/services/dispatch/dispatcher.ts";
import { announceAll } from "../announced-members.ts";
import { policyText } from "../../access/example-policy.ts";
import {
  assertRefused,
  callerOf,
  serviceNode,
  token,
  withSecret,
  type ServiceNode,
} from "../service-node.ts";
import { addBoundCaller, someKeys } from "./known-identity.ts";
import { actingAs } from "./known-role.ts";
import { addUser } from "./known-user.ts";
import { hash } from "node:crypto";

const all = { Effect: "Allow", Action: "*", Resource: "*" };
const settings = { enabled: true, url: "", idleMs: 1e7, lifetimeMs: 1e7, administrator: undefined };

let node: ServiceNode;
let alice: Principal;
let credentials: ConsoleCredentials;

beforeEach(async () => {
  node = await serviceNode({ peer: { group: { view: announceAll() } } as ServiceNode });

  await withSecret(node);
  ({ principal: alice } = await addUser(node, "alice", { statements: [all] }));
  const trustPolicy = policyText({
    Effect: "Allow",
    Action: "sts:*",
    Principal: { AWS: "000000000000" },
  });
  await node.call("CreatePrincipal", { principal: "role/ops", trustPolicy });
  await node.call("PutPolicy", {
    holder: "role/ops",
    policyName: "all",
    policyDocument: policyText(all),
  });
  credentials = new ConsoleCredentials(node.parts, settings);
});

async function assume(caller: Principal): Promise<Principal> {
  const request = { role: "role/ops", sessionName: "someone-else" };
  const { accessKeyId = "", sessionToken = "" } = await node.call("AssumeRole", request, caller);
  const keyring = node.keys.keyring();
  const opened = keyring && openSession(keyring, { accessKeyId, sessionToken });
  assert.ok(opened?.session);
  return sessionPrincipal(caller.account, opened.session, accessKeyId);
}

function signIn(principal: Principal): Principal {
  const signedIn = credentials.principalOf({ kind: "cli", ...credentials.issue("cli", principal) });
  assert.ok(signedIn);
  return signedIn;
}

const read = (caller: Principal) => node.call("GetSecretValue", { secretId: "db" }, caller);
const assertEnded = (caller: Principal) => assertRefused(read(caller), "unrecognized_client");

async function toggleAlice(): Promise<void> {
  for (const disabled of [true, false]) {
    await node.call("UpdatePrincipal", { principal: "user/alice", disabled });
  }
}

describe("an ended session", () => {
  it("stays ended when its user is enabled again", async () => {
    const sessions = [await assume(alice), signIn(alice)];
    for (const each of sessions) await read(each);

    await toggleAlice();

    for (const each of sessions) await assertEnded(each);
    await read(await assume(alice));
  });

  it("of the console stays ended when its token is activated again", async () => {
    const session = signIn(alice);
    for (const active of [false, true]) {
      await node.call("UpdateToken", {
        principal: "user/alice",
        tokenId: alice.credential,
        active,
      });
    }

    await assertEnded(session);
    await read(signIn(alice));
  });

  it("ends the role sessions that it started, to the end of the chain", async () => {
    const session = signIn(alice);
    const chained = await assume(await assume(session));
    await read(chained);

    const dispatcher = new Dispatcher(node.parts, consoleHandlers(credentials));
    await dispatcher.call("EndConsoleSession", callerOf(node.clock, session), {});

    await assertEnded(chained);
  });

  it("is one that a bound identity started, once it is unbound", async () => {
    const { caller, unbind } = await addBoundCaller(node, "ci", { by: "token", statements: [all] });
    const session = await assume(caller);
    await read(session);

    await unbind();

    await assertEnded(session);
  });
});

describe("the person behind a session", () => {
  it("is the user who began the chain, in WhoAmI and in history", async () => {
    const session = await assume(await assume(alice));

    await node.call(
      "PutSecretValue",
      { secretId: "db", secretString: "2", clientRequestToken: token(3) },
      session,
    );

    const { entries: [entry] = [] } = await node.call("GetSecretHistory", { secretId: "db" });
    assert.deepEqual([entry?.principal, entry?.person], [session.arn, "user/alice"]);
    assert.equal((await node.call("WhoAmI", {}, session)).person, "user/alice");
  });

  for (const by of ["id-dana", "dana@Example.com", "DANA@example.com"]) {
    it(`loses its sessions alone, named as ${by}`, async () => {
      const provider = "provider/corp";
      await node.call("PutIdentityProvider", {
        provider,
        issuer: "https://corp.example.com",
        audience: "a",
        keys: someKeys(),
      });
      const sessionOf = (name: string) => {
        const person = {
          issuer: "corp.example.com",
          subject: `id-${name}`,
          name: `${name}@Example.com`,
        };
        return actingAs(node, "ops", { person: federatedPerson(node.parts.access.known, person) });
      };
      const [dana, erik] = [sessionOf("dana"), sessionOf("erik")];
      const chained = await assume(dana);
      assert.equal(personOf(chained), "corp.example.com#id-dana");

      await node.call("EndSessions", { principal: provider, subject: by });

      for (const each of [dana, chained]) await assertEnded(each);
      for (const each of [erik, sessionOf("dana")]) await read(each);
    });
  }
});

describe("a join token", () => {
  const hasEnded = (text = "") =>
    hasEndedWithCreator(node.parts, "InviteMember", hash("sha256", text));

  it("needs unlimited rights", async () => {
    const inviter = await addUser(node, "bob", {
      statements: [{ ...all, Action: "holdfast:InviteMember" }],
    });
    const limited = actingAs(node, "ops", { policy: policyText(all) });

    await assertRefused(node.call("InviteMember", {}, inviter.principal), "access_denied");
    await assertRefused(node.call("InviteMember", {}, limited), "limited_session");
  });

  it("ends with the token that created it", async () => {
    const { token: text } = await node.call("InviteMember", {}, alice);

    await node.call("DeleteToken", { principal: "user/alice", tokenId: alice.credential });

    assert.equal(hasEnded(text), true);
  });

  for (const how of ["directly", "in a session"]) {
    it(`ends permanently with a user who created it ${how}`, async () => {
      const { token: text } = await node.call(
        "InviteMember",
        {},
        how === "directly" ? alice : await assume(alice),
      );
      assert.equal(hasEnded(text), false);

      await toggleAlice();

      assert.equal(hasEnded(text), true);
    });
  }
});
