// Somebody in a session signs in, by a signature or by a token, as long as the session is good.
import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import type { Principal, Session } from "../../../../src/core/access/principal.ts";
import { systemEntropy } from "../../../../src/base/entropy.ts";
import { epochMs } from "../../../../src/base/ids.ts";
import {
  regionCredentials,
  type CredentialStore,
} from "../../../../src/core/api/auth/credentials.ts";
import { readSignatureClaim, readHeaders } from "../../../../src/core/api/auth/sigv4.ts";
import { verifySignature } from "../../../support/verify-signature.ts";
import { KnownPrincipals } from "../../../../src/core/services/authorization/known-principals.ts";
import {
  sessionCredentials,
  type SessionCredentials,
} from "../../../../src/core/services/access/session-credentials.ts";
import { requireKeyring } from "../../../../src/core/services/deps.ts";
import { actingAs, addRole } from "../../services/access/known-role.ts";
import {
  refusalOf,
  serviceNode,
  unsealKeyOf,
  type ServiceNode,
} from "../../services/service-node.ts";
import {
  credentials as administrator,
  rawHeaders,
  signedRequest,
} from "../../transport/https/signed-request.ts";

let node: ServiceNode;
let store: CredentialStore;
let session: Session;
let given: SessionCredentials;
beforeEach(async () => {
  node = await serviceNode();
  await addRole(node, "reader");
  store = storeOf(node);
  session = sessionOf(node);
  given = credentialsFor(node, session);
});

function storeOf({ group, keys, clock }: ServiceNode): CredentialStore {
  const known = new KnownPrincipals(() => group.view);
  return regionCredentials({ administrator, known, keys, clock, account: "000000000000" });
}

function sessionOf(on: ServiceNode): Session {
  const { session: made } = actingAs(on, "reader");
  assert.ok(made !== undefined);
  return made;
}

function credentialsFor({ keys }: ServiceNode, of: Session): SessionCredentials {
  return sessionCredentials(of, { keyring: requireKeyring(keys), entropy: systemEntropy });
}

/** A request that the AWS SDK signed with these, as the endpoint checks it. */
async function signIn(
  { accessKeyId, secretAccessKey, sessionToken }: SessionCredentials,
  { unsigned = [] as readonly string[], at = node.clock.now() } = {},
): Promise<Principal> {
  const headers = { "x-amz-security-token": sessionToken };
  const signing = { accessKeyId, secretAccessKey, headers, unsigned, at };
  const request = await signedRequest(signing);
  const claim = readSignatureClaim(readHeaders(rawHeaders(request)), "us-east-1");
  return verifySignature(claim, request.body, { credentials: store, now: node.clock.now() });
}

function withOther(text: string, at: number): string {
  return text.slice(0, at) + (text.charAt(at) === "a" ? "b" : "a") + text.slice(at + 1);
}

describe("whoever is in a session", () => {
  it("signs in by a signature and by a token, as the same caller", async () => {
    const caller = await signIn(given);

    assert.equal(caller.arn, "arn:aws:sts::000000000000:assumed-role/reader/ci");
    assert.equal(caller.credential, given.accessKeyId);
    assert.deepEqual(caller.session, JSON.parse(JSON.stringify(session)));
    assert.deepEqual(store.bearerToken(given.token), caller);
  });

  it("is nobody with a token of which any letter is another", () => {
    for (let at = 0; at < given.token.length; at += 1) {
      const changed = withOther(given.token, at);
      assert.equal(store.bearerToken(changed), undefined, `letter ${at}`);
    }
  });

  it("is nobody with the token of another session, or without the secret", async () => {
    const other = credentialsFor(node, { ...session, name: "other" });
    const { sessionToken, secretAccessKey } = other;

    for (const [mixed, code] of [
      [{ ...given, sessionToken }, "unrecognized_client"],
      [{ ...given, secretAccessKey }, "invalid_signature"],
      [{ ...given, accessKeyId: other.accessKeyId }, "unrecognized_client"],
    ] as const) {
      await assert.rejects(signIn(mixed), refusalOf(code));
    }
    await assert.rejects(
      signIn(given, { unsigned: ["x-amz-security-token"] }),
      refusalOf("invalid_signature"),
    );
    assert.equal(store.bearerToken(`hfs_${given.accessKeyId}_${sessionToken}`), undefined);
  });

  it("is told when the session is over, and not a moment before", async () => {
    const end = session.expiresAt - node.clock.now();
    node.clock.advance(end - 1);
    await signIn(given);
    assert.ok(store.bearerToken(given.token));

    node.clock.advance(1);
    await assert.rejects(signIn(given), refusalOf("credentials_expired"));
    assert.throws(() => store.bearerToken(given.token), refusalOf("credentials_expired"));
  });

  it("is nobody as soon as the role's sessions are ended", async () => {
    await node.call("EndSessions", { principal: "role/reader" });

    await assert.rejects(signIn(given), refusalOf("unrecognized_client"));
    assert.equal(store.bearerToken(given.token), undefined);
  });

  it("is nobody in another region, and everybody's on another node of its own", async () => {
    const neighbour = await serviceNode({ peer: node, seed: "neighbour" });
    assert.ok(storeOf(neighbour).bearerToken(given.token));

    const elsewhere = await serviceNode({ seed: "elsewhere", unsealKey: unsealKeyOf(9) });
    await addRole(elsewhere, "reader");
    assert.equal(storeOf(elsewhere).bearerToken(given.token), undefined);
  });

  it("cannot be told on a locked node", async () => {
    const locked = await serviceNode({ peer: node, unsealKey: undefined });

    assert.throws(() => storeOf(locked).bearerToken(given.token), refusalOf("node_locked"));
  });

  it("has a time that no clock has come to yet, if the node that began it was ahead", () => {
    const hour = 3_600_000;
    const ahead = epochMs(session.issuedAt + hour);
    const early = { ...session, issuedAt: ahead, expiresAt: epochMs(ahead + hour) };

    assert.ok(store.bearerToken(credentialsFor(node, early).token));
  });
});
