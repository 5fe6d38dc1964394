import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import type { ConsoleCredential } from "../../../src/core/api/auth/credentials.ts";
import { epochMs } from "../../../src/base/ids.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import {
  ConsoleCredentials,
  consoleHandlers,
  type ConsoleSettings,
} from "../../../src/features/sign-in/console-credentials.ts";
import { sessionPrincipal } from "../../../src/core/services/access/session-credentials.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import {
  decodePrincipal,
  encodePrincipal,
  storedPrincipal,
} from "../../../src/core/services/principal-codec.ts";
import {
  administrator,
  callerOf,
  refusalOf,
  serviceNode,
  type ServiceNode,
} from "../../core/services/service-node.ts";
import { callerWith, issuer, trustTokens } from "../../core/services/access/known-identity.ts";
import { addUser, callOn } from "../../core/services/access/known-user.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";

const minuteMs = 60_000;
const settings: ConsoleSettings = {
  enabled: true,
  url: "https://secrets.example.com",
  idleMs: 30 * minuteMs,
  lifetimeMs: 120 * minuteMs,
  administrator: "first",
};
const lists = { Effect: "Allow", Action: "secretsmanager:ListSecrets", Resource: "*" };

describe("the console's credentials", () => {
  let node: ServiceNode;
  let credentials: ConsoleCredentials;
  let alice: Principal;

  beforeEach(async () => {
    node = await serviceNode();
    credentials = new ConsoleCredentials(node.parts, settings);
    alice = (await addUser(node, "alice", { statements: [lists] })).principal;
  });

  function issue(kind: ConsoleCredential["kind"], principal = alice) {
    const { token } = credentials.issue(kind, principal);
    return { kind, token, principal: credentials.principalOf({ kind, token }) ?? assert.fail() };
  }

  function verdictOn(credential: Parameters<ConsoleCredentials["principalOf"]>[0]): string {
    try {
      return credentials.principalOf(credential) === undefined ? "rejected" : "valid";
    } catch (error) {
      assert.ok(error instanceof RefusedError);
      return error.refusal.code;
    }
  }

  /** As a follower forwards it to the leader. */
  function call<Name extends "CreateConsoleLink" | "RedeemConsoleLink" | "EndConsoleSession">(
    operation: Name,
    principal: Principal,
  ) {
    const caller = callerOf(node.clock, decodePrincipal(encodePrincipal(principal)));
    return new Dispatcher(node.parts, consoleHandlers(credentials)).call(
      operation,
      caller,
      {} as never,
    );
  }

  it("end when idle, and at the absolute limit however active", () => {
    const idle = issue("session");
    let { token } = idle;
    const verdicts = Array.from({ length: 6 }, () => {
      node.clock.advance(20 * minuteMs);
      const verdict = [verdictOn(idle), verdictOn({ kind: "session", token })].join();
      token = credentials.renew(token) ?? "";
      return verdict;
    });

    assert.deepEqual(verdicts, [
      "valid,valid",
      ...Array<string>(4).fill("credentials_expired,valid"),
      "credentials_expired,credentials_expired",
    ]);
  });

  it("make a link that lasts ten minutes, and that only one of two racing requests spends", async () => {
    const { url = "" } = await call("CreateConsoleLink", alice);
    const [address, token = ""] = url.split("#link=");
    const holder = credentials.principalOf({ kind: "link", token }) ?? assert.fail();
    const outcomes = await Promise.allSettled([1, 2].map(() => call("RedeemConsoleLink", holder)));

    assert.equal(address, "https://secrets.example.com/console/");
    assert.deepEqual(outcomes.map(({ status }) => status).sort(), ["fulfilled", "rejected"]);
    assert.equal(verdictOn({ kind: "link", token }), "rejected");
    const unused = issue("link");
    node.clock.advance(10 * minuteMs);
    assert.equal(verdictOn(unused), "credentials_expired");
  });

  it("do not pass for another kind, for another challenge, or when altered", () => {
    const { token } = credentials.issue("code", alice, "challenge");
    const link = issue("link").token;

    assert.equal(verdictOn({ kind: "code", token, challenge: "challenge" }), "valid");
    for (const credential of [
      { kind: "code", token, challenge: "other" },
      { kind: "session", token },
      { kind: "session", token: link.slice(4) },
      { kind: "cli", token: link.replace("hfl_", "hfc_") },
      { kind: "link", token: link.slice(0, -4) },
      { kind: "session", token: "" },
    ] as const) {
      assert.equal(verdictOn(credential), "rejected", credential.kind);
    }
  });

  const principal = "user/alice";
  const revocations: Record<string, (session: Principal) => Promise<unknown>> = {
    "at sign-out": (session) => call("EndConsoleSession", session),
    "with the token": () =>
      node.call("DeleteToken", { principal, tokenId: alice.credential ?? "" }),
    "with the user": () => node.call("UpdatePrincipal", { principal, disabled: true }),
    "by EndSessions": () => node.call("EndSessions", { principal }),
  };
  for (const [when, revoke] of Object.entries(revocations)) {
    it(`end ${when}, also for a request that was already authenticated`, async () => {
      const session = issue("session", issue("link").principal);
      await node.call("ListSecrets", {}, session.principal);
      await revoke(session.principal);

      assert.equal(verdictOn(session), "rejected");
      await assert.rejects(
        node.call("ListSecrets", {}, session.principal),
        refusalOf("unrecognized_client"),
      );
    });
  }

  it("leave what was configured in a session working after the sign-out", async () => {
    const session = issue("session");
    await call("EndConsoleSession", session.principal);

    assert.deepEqual(
      (await node.call("ListSecrets", {}, storedPrincipal(session.principal))).secretList,
      [],
    );
  });

  it("end with the single sign-on token that made the link, and no others do", async () => {
    const cli = issue("cli");
    const [derived, other] = [
      issue("session", issue("link", cli.principal).principal),
      issue("session"),
    ];
    await call("EndConsoleSession", cli.principal);

    assert.deepEqual([cli, derived, other].map(verdictOn), ["rejected", "rejected", "valid"]);
  });

  it("end with the binding of a role session from single sign-on", async () => {
    await trustTokens(node);
    const bound = { provider: "provider/ci", principal: "role/developer" };
    await node.call("CreatePrincipal", { principal: bound.principal });
    const claims = [{ key: "sub", value: "a" }];
    const { identityId = "" } = await node.call("BindIdentity", { ...bound, claims });
    const {
      userId = "",
      credential = "",
      account,
    } = callerWith(node, issuer, { sub: "a" }) ?? assert.fail();
    const role = { id: bound.principal, uniqueId: userId, sessionsEnded: 0 };
    const times = { issuedAt: node.clock.now(), expiresAt: epochMs(node.clock.now() + minuteMs) };
    const session = issue(
      "session",
      sessionPrincipal(account, { name: "a", role, ...times }, credential),
    );
    await node.call("UnbindIdentity", { ...bound, identityId });

    assert.equal(verdictOn(session), "rejected");
  });

  it("end when the configured administrator gets other credentials, or the console is off", async () => {
    const [ofAdministrator, ofAlice] = [issue("session", administrator), issue("cli")];
    credentials = new ConsoleCredentials(node.parts, { ...settings, administrator: "second" });
    assert.deepEqual([ofAdministrator, ofAlice].map(verdictOn), ["rejected", "valid"]);

    credentials = new ConsoleCredentials(node.parts, { ...settings, enabled: false });
    assert.equal(verdictOn(ofAlice), "rejected");
    await assert.rejects(call("CreateConsoleLink", alice), refusalOf("console_disabled"));
  });

  it("give a page no link, and no cookie that a browser would drop", async () => {
    const nested = call("CreateConsoleLink", issue("session").principal);
    await assert.rejects(nested, refusalOf("console_link_nested"));
    assert.throws(
      () => issue("session", { ...alice, credential: "x".repeat(2_800) }),
      refusalOf("access_limit"),
    );
    const { token } = credentials.issue("session", { ...alice, credential: "x".repeat(2_500) });
    assert.ok(token.length < 3_950);
  });

  it("store a bounded number of revocations, and forget none that matters", async () => {
    const oldest = issue("session");
    await call("EndConsoleSession", oldest.principal);
    const stored = () => node.parts.access.known.consoleRevocations(alice.arn)?.revoked.length;
    await changeRecords(callOn(node), (records) => {
      const table = recordTables.consoleRevocations;
      const { revoked = [] } = records.get(table, alice.arn) ?? {};
      const link = { id: "used", issuedAt: node.clock.now() + 1, expiresAt: node.clock.now() };
      const full = [...revoked, ...Array<typeof link>(999).fill(link)];
      records.put(table, alice.arn, { revoked: full, issuedThrough: 0 });
    });
    node.clock.advance(2);
    await call("RedeemConsoleLink", issue("link").principal);
    assert.deepEqual([stored(), verdictOn(oldest)], [1_000, "rejected"]);

    node.clock.advance(20 * minuteMs);
    await call("RedeemConsoleLink", issue("link").principal);
    assert.deepEqual([stored(), verdictOn(oldest)], [1_000, "rejected"]);

    // Only when every session that those credentials may have started is over.
    node.clock.advance(19 * 60 * minuteMs);
    await call("RedeemConsoleLink", issue("link").principal);
    assert.equal(stored(), 1);
  });
});
