// Each guard of a service token that trusts a workload, and of the provider that it needs.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { identityOf } from "../../../src/core/api/audited-identity.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { findExpiringCredentials } from "../../../src/core/services/access/expiring-credentials.ts";
import { decodePrincipal, encodePrincipal } from "../../../src/core/services/principal-codec.ts";
import { listLeftBehind } from "../../../src/features/grants/api.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import { describePlatform, JobEntrance, type Job, reportUses } from "./platform.ts";
import { team, type Team } from "./team.ts";

const subject = "repo:acme@12/shop@34:ref:refs/heads/main";
const deploy = { prefix: "shop/prod/", name: "deploy" };
const trusting = { ...deploy, kind: "trust", provider: "ci", subject } as const;
const ci = describePlatform("ci");
const { provider } = ci;
const production = ["shop/prod/db", "shop/prod/pci/card"];

let t: Team;

const create = (more: Partial<DraftOf<"CreateServiceToken">> = {}, by = t.lee) =>
  t.node.call("CreateServiceToken", { ...trusting, ...more }, by);
const put = async (request: DraftOf<"PutIdentityProvider">) =>
  (await t.node.call("PutIdentityProvider", request)).provider ?? assert.fail();
const enter = (job: Partial<Job> = {}) =>
  new JobEntrance(t.node.parts).enter({ platform: "ci", subject, folder: deploy.prefix, ...job });
const signIn = async () => (await enter()).caller ?? assert.fail("The job is rejected.");
const rejected = { refusal: { code: "unrecognized_client", facts: {} } };

async function listed() {
  const { serviceTokens = [] } = await t.node.call("ListServiceTokens", {}, t.lee);
  return serviceTokens[0] ?? assert.fail();
}

async function bind(principal: string, key = "sub"): Promise<string> {
  await t.node.call("CreatePrincipal", { principal });
  const claims = [{ key, value: subject }];
  const { identityId } = await t.node.call("BindIdentity", { provider, principal, claims });
  return `${identityId} of ${provider} to ${principal}`;
}

describe("a service token that trusts a workload", () => {
  beforeEach(async () => {
    t = await team();
    await t.grant("group/leads", "own", "shop/");
    await put({ ...ci, forOwners: true });
  });

  it("has no credential and no end, and reads its folder", async () => {
    const { token, accessKeyId, serviceToken } = await create();
    assert.deepEqual([token, accessKeyId, serviceToken?.credentials], [undefined, undefined, []]);
    t.node.clock.advance(4_000 * dayMs);
    assert.deepEqual(await t.readable(await signIn()), production);
  });

  it("covers a folder inside it, unless that has its own trust, even an ended one", async () => {
    const inner = { folder: "shop/prod/pci/" };
    await create();
    assert.deepEqual(await t.readable((await enter(inner)).caller ?? assert.fail()), production);

    await create({ prefix: inner.folder, lifetimeSeconds: 60 });
    t.node.clock.advance(dayMs);
    assert.deepEqual(await enter(inner), rejected);
  });

  it("keeps its one folder if an earlier release has stored it", async () => {
    await create();
    const { known } = t.node.parts.access;
    const find = known.trust.bind(known);
    known.trust = (id) => {
      const trust = find(id);
      return trust && { ...trust, coversSubfolders: undefined };
    };
    assert.deepEqual(await enter({ folder: "shop/prod/pci/" }), rejected);
    assert.deepEqual(await t.readable(await signIn()), production);
  });

  for (const [what, job] of Object.entries({
    "no folder, although it is the only trust": { folder: undefined },
    "the folder around it": { folder: "shop/" },
    "a folder that does not exist": { folder: "other/" },
    "a longer subject": { subject: `${subject}2` },
    "the subject in another case": { subject: subject.toUpperCase() },
    "the same subject of another provider": { platform: "lab" },
  })) {
    it(`rejects a job with ${what}, and says no more`, async () => {
      await put({ ...describePlatform("lab"), forOwners: true });
      await create();
      assert.deepEqual(await enter(job), rejected);
    });
  }

  for (const [what, stop] of Object.entries({
    "is closed": () => put({ provider, forOwners: false }),
    "gets another issuer": () => put({ ...describePlatform("lab"), provider }),
    "is used for single sign-on": () => t.node.call("SetSingleSignOn", { provider }),
    "is in a node's configuration of single sign-on": () =>
      t.node.parts.access.known.configuredSignOn.add("ci"),
    "is deleted and created again": async () => {
      await t.node.call("DeleteIdentityProvider", { provider });
      t.node.clock.advance(1);
      await put({ ...ci, forOwners: true });
    },
  })) {
    it(`stops, also for a call in flight, when its provider ${what}`, async () => {
      await create();
      const caller = await signIn();
      await stop();
      assert.deepEqual(await t.readable(caller), []);
      assert.deepEqual([await enter(), await enter({ platform: "lab" })], [rejected, rejected]);
      assert.equal((await listed()).trust?.state, "stopped");
    });
  }

  it("works again when its provider is opened again", async () => {
    await create();
    await put({ provider, forOwners: false });
    await put({ provider, forOwners: true });
    assert.deepEqual(await t.readable(await signIn()), production);
  });

  it("ends a call in flight with the workload's token", async () => {
    await create();
    const caller = await signIn();
    t.node.clock.advance(2 * dayMs);
    assert.deepEqual(await t.readable(caller), []);
  });

  it("ends a call in flight when its provider's audience changes", async () => {
    await create();
    const caller = await signIn();
    await put({ ...ci, audience: "another" });
    assert.deepEqual(await t.readable(caller), []);
  });

  it("ends after its lifetime, if it has one", async () => {
    await create({ lifetimeSeconds: 60 });
    const caller = await signIn();
    t.node.clock.advance(60_000);
    assert.deepEqual([await t.readable(caller), await enter()], [[], rejected]);
    assert.equal((await listed()).trust?.state, "expired");
  });

  it("does not revive an earlier caller when it is revoked and created again", async () => {
    await create();
    const earlier = await signIn();
    await t.node.call("RevokeServiceToken", deploy, t.lee);
    assert.deepEqual(await enter(), rejected);
    await create();
    assert.deepEqual(
      [await t.readable(earlier), await t.readable(await signIn())],
      [[], production],
    );
  });

  it("rejects the job while its user is disabled", async () => {
    const { principal } = (await create()).serviceToken ?? assert.fail();
    await t.node.call("UpdatePrincipal", { principal: String(principal), disabled: true });
    assert.deepEqual(await enter(), rejected);
  });

  it("does not let in a person who was offboarded", async () => {
    await create({ subject: "max" });
    await t.grant("ci:person/max", "list", "shop/dev/");
    await t.region.must("Offboard", { who: "ci:person/max" });
    assert.deepEqual(await enter({ subject: "max" }), rejected);
  });

  it("yields to a binding, which a denial names", async () => {
    await create();
    const binding = await bind("role/old");
    const read = t.node.call("GetSecretValue", { secretId: "shop/prod/db" }, await signIn());
    await assert.rejects(read, (error: Error) => error.message.includes(`binding (${binding})`));
  });

  it("says that a binding overrules it, when it is created and when it is listed", async () => {
    const binding = await bind("role/old");
    assert.ok((await create()).warnings?.some((each) => each.includes(binding)));
    assert.equal((await listed()).trust?.state, "overruled");
  });

  it("warns that the subject of a GitHub environment names no branch", async () => {
    const { warnings } = await create({ subject: "repo:acme/shop:environment:production" });
    assert.match(String(warnings), /names no branch/);
    assert.doesNotMatch(String((await create({ name: "main" })).warnings), /names no branch/);
  });

  it("names an expired token that is in the way as expired", async () => {
    await create({ lifetimeSeconds: 60 });
    t.node.clock.advance(60_000);
    await assert.rejects(create({ name: "second" }), /The expired service token deploy/);
  });

  it("yields to a disabled binding, which the error names for every folder", async () => {
    await create();
    const binding = await bind("role/old");
    await t.node.call("UpdatePrincipal", { principal: "role/old", disabled: true });
    const named = { refusal: { code: "unrecognized_client", facts: { binding } } };
    assert.deepEqual([await enter(), await enter({ folder: "other/" })], [named, named]);
  });

  it("yields to tied bindings, which the error names", async () => {
    await create();
    const binding = [await bind("role/one"), await bind("role/two", "alias")].join(" and ");
    assert.deepEqual((await enter({ claims: { alias: subject } })).refusal?.facts, { binding });
  });

  it("is the only one for its subject in its folder", async () => {
    await create();
    await assertRefused(create({ name: "second" }), "service_token_trust_exists");
    await assert.rejects(create({ subject: "another" }), /first run "holdfast token revoke deploy/);
    await create({ prefix: "shop/dev/" });
  });

  it("is not renewed", async () => {
    await create();
    const renewal = t.node.call("RenewServiceToken", deploy, t.lee);
    await assertRefused(renewal, "service_token_without_credential");
  });

  for (const [what, more] of Object.entries({
    "a wildcard": { subject: "repo:acme/*" },
    "a line break": { subject: "a\nb" },
    "a space at the end": { subject: "a " },
    "no subject": { subject: undefined },
    "no provider": { provider: undefined },
    "no kind": { kind: undefined },
    "the kind access-key": { kind: "access-key" },
  } as const)) {
    it(`is not created with ${what}`, async () => {
      await assertRefused(create(more), "validation_failed");
    });
  }

  it("gives an owner the same advice for a closed provider as for a missing one", async () => {
    await put(describePlatform("lab"));
    for (const name of ["lab", "none"]) {
      const advice = `run "holdfast access provider put ${name} --for-owners", or use one that is open: ci.`;
      await assert.rejects(create({ provider: name }), (error: Error) =>
        error.message.endsWith(advice),
      );
    }
  });

  it("shows the open providers to an owner, and to nobody else", async () => {
    await put(describePlatform("lab"));
    const request = { prefix: deploy.prefix };
    const open = [{ name: "ci", issuer: ci.issuer, audience: "holdfast" }];
    assert.deepEqual((await t.node.call("ListServiceTokens", request, t.lee)).openProviders, open);
    assert.deepEqual((await t.node.call("ListServiceTokens", request, t.dana)).openProviders, []);
  });

  it("is audited with its subject, also after its call was forwarded", async () => {
    await create();
    const principal = decodePrincipal(encodePrincipal(await signIn()));
    const { userName, identityProvider } = identityOf({ principal });
    assert.deepEqual([userName, identityProvider], [subject, (await put(ci)).arn]);
    assert.deepEqual(await t.readable(principal), production);
  });

  it("records its last use, and warns before its end", async () => {
    await create({ lifetimeSeconds: 8 * 86_400 });
    assert.equal((await listed()).trust?.lastUsedDate, undefined);
    const { clock, parts } = t.node;
    clock.advance(7 * dayMs);
    await t.readable(await signIn());
    await reportUses(t.node);

    assert.equal((await listed()).trust?.lastUsedDate, clock.now() - (clock.now() % dayMs));
    const scan = { view: parts.group.view, now: clock.now(), reports: new Map(), examined: 0 };
    const [entry] = await findExpiringCredentials(scan);
    assert.match(String(entry?.renewal), /If repo:acme.* run "holdfast token revoke deploy/);
  });

  it("does not inherit the last use of a revoked token", async () => {
    await create();
    await t.readable(await signIn());
    await t.node.call("RevokeServiceToken", deploy, t.lee);
    await create();
    await reportUses(t.node);
    assert.equal((await listed()).trust?.lastUsedDate, undefined);
  });

  describe("whose creator loses access", () => {
    const name = `the service token deploy of shop/prod/, which trusts ${subject} of ci`;
    const command = "holdfast token revoke deploy -e shop/prod/";

    beforeEach(() => create());

    it("is listed by the offboarding, and goes on working", async () => {
      const { principal } = await listed();
      const { remaining } = await t.region.must("Offboard", { who: "user/lee" });
      assert.deepEqual(remaining, [{ kind: "trusted workload", name, command, principal }]);
      assert.deepEqual(await t.readable(await signIn()), production);
    });

    it("is not listed for another person", async () => {
      assert.deepEqual((await t.region.must("Offboard", { who: "user/dana" }))["remaining"], []);
    });

    it("is named when the grant of own is revoked", async () => {
      const request = { holder: "group/leads", prefix: "shop/" };
      const { warnings } = await t.node.call("DeleteGrant", request);
      assert.ok(
        warnings?.includes(`group/leads created ${name}. It stays. To revoke it: ${command}`),
      );
    });

    it("keeps its subject from a manager", async () => {
      const caller = { ...callOn(t.node).caller, principal: await t.user("max") };
      await t.grant("user/max", "manage", "shop/");
      const seen = await listLeftBehind(
        { deps: t.node.parts, caller },
        { holder: "user/lee", prefix: "shop/", loss: "ownership" },
      );
      assert.deepEqual(
        seen.map((each) => each.name),
        ["a service token that you may not see, which trusts a workload"],
      );
    });
  });
});

describe("opening an identity provider to owners", () => {
  beforeEach(async () => {
    t = await team();
  });

  // Storing a provider fetches nothing, and no token of these two is presented.
  for (const [name, host] of [
    ["github", "token.actions.githubusercontent.com"],
    ["gitlab", "gitlab.com"],
  ]) {
    it(`needs only the name ${name}, and can be repeated`, async () => {
      const request = { provider: `provider/${name}`, forOwners: true };
      const first = await put(request);
      const { issuer, audiences, forOwners } = first;
      assert.deepEqual([issuer, audiences, forOwners], [`https://${host}`, ["holdfast"], true]);
      t.node.clock.advance(1_000);
      assert.deepEqual(
        [await put(request), await put({ provider: request.provider })],
        [first, first],
      );
    });
  }

  it("needs an issuer for any other new provider", async () => {
    await assert.rejects(put({ provider, forOwners: true }), /unless it is named github or gitlab/);
  });

  it("gives a company's own GitHub the default audience, and keeps another", async () => {
    const own = { provider: "provider/github", issuer: ci.issuer, keys: ci.keys };
    assert.deepEqual((await put(own)).audiences, ["holdfast"]);
    await put({ ...own, audience: "other" });
    assert.deepEqual((await put(own)).audiences, ["other"]);
  });

  it("never moves an existing provider to the default issuer", async () => {
    const own = { ...ci, provider: "provider/gitlab" };
    await put(own);
    assert.equal((await put({ provider: own.provider, forOwners: true })).issuer, ci.issuer);
    await assertRefused(put({ provider: own.provider, audience: "other" }), "validation_failed");
  });

  it("is denied by a Deny on the default issuer", async () => {
    const caller = await t.user("max");
    const onIssuer = deny("*", "arn:aws:iam::*:oidc-provider/gitlab.com");
    await t.region.putPolicy("user/max", [allow("*"), onIssuer]);
    const call = t.node.call("PutIdentityProvider", { provider: "provider/gitlab" }, caller);
    await assertRefused(call, "access_denied");
  });

  it("changes nothing else, and outlasts a later put", async () => {
    const before = await put({ ...ci, audiences: ["second"], trustAddresses: true });
    t.node.clock.advance(1_000);
    assert.deepEqual(await put({ provider, forOwners: true }), { ...before, forOwners: true });
    assert.equal((await put(ci)).forOwners, true);
  });

  it("is rejected for single sign-on", async () => {
    await put(ci);
    await t.node.call("SetSingleSignOn", { provider });
    await assertRefused(put({ provider, forOwners: true }), "validation_failed");
  });

  it("is rejected for single sign-on in the node's configuration", async () => {
    t.node.parts.access.known.configuredSignOn.add("ci");
    await assertRefused(put({ ...ci, forOwners: true }), "validation_failed");
  });

  it("is rejected for client certificates", async () => {
    const { cert: authorities } = await loopbackCertificate();
    await assertRefused(put({ provider, authorities, forOwners: true }), "validation_failed");
  });
});
