// Two identity providers each have a person with the same address.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/access/principal.ts";
import { epochMs } from "../../../src/base/ids.ts";
import { asSignedOn } from "../../../src/services/incidents/prediction.ts";
import { allowAll, iam } from "../authorization/search/random-policies.ts";
import { providerKeys, trusting } from "../authorization/search/region.ts";
import { hourMs, team, type Team } from "../grants/team.ts";

const address = "dana@example.com";
const who = `company:person/${address}`;

describe("offboarding a person of single sign-on", () => {
  let t: Team;
  let leaver: Principal, namesake: Principal;

  async function signOn(name: string): Promise<Principal> {
    const settings = { issuer: `https://${name}.invalid`, audience: "a", keys: providerKeys };
    await t.region.must("PutIdentityProvider", { provider: `provider/${name}`, ...settings });
    const { parts, clock } = t.node;
    const role = parts.access.known.principal("role/own")?.record ?? assert.fail();
    const provider = parts.access.known.identityProvider(name) ?? assert.fail();
    const principal = asSignedOn(parts, role, provider, `person/${address}`);
    const session = principal.session ?? assert.fail();
    const person = { ...(session.person ?? assert.fail()), name: address };
    return {
      ...principal,
      session: { ...session, person, expiresAt: epochMs(clock.now() + hourMs) },
    };
  }

  beforeEach(async () => {
    t = await team();
    [leaver, namesake] = [await signOn("company"), await signOn("partner")];
  });

  it("ends their sessions, which a reinstatement does not revive", async () => {
    await t.node.call("CreatePrincipal", {
      principal: "role/app",
      trustPolicy: trusting(iam("role/own")),
    });
    const request = { role: "role/app", sessionName: "work" };
    const sessions = [leaver, namesake].map((each) => t.node.call("AssumeRole", request, each));
    const tokens = await Promise.all(sessions);
    const areValid = () => tokens.map((each) => t.region.signIn(each) !== undefined);
    assert.deepEqual(areValid(), [true, true]);

    await t.node.call("Offboard", { who });
    await t.node.call("Reinstate", { who });

    assert.deepEqual(areValid(), [false, true]);
  });

  it("ends their requests, and not their namesake's", async () => {
    const folder = { prefix: "shop/prod/", level: "read" } as const;
    await t.node.call("PutApprovalRule", { ...folder, approvers: ["user/lee"], requesters: ["*"] });
    const wanted = { ...folder, durationSeconds: 60, reason: "An outage" };
    const ids = [];
    for (const each of [leaver, namesake]) {
      ids.push((await t.node.call("RequestAccess", wanted, each)).request?.id ?? "");
    }

    await t.node.call("Offboard", { who });

    const described = ids.map((id) => t.node.call("DescribeAccessRequest", { id }));
    const states = (await Promise.all(described)).map(({ request }) => request?.state);
    assert.deepEqual(states, ["ended", "pending"]);
  });

  it("names the webhooks that they created, and not their namesake's", async () => {
    await t.region.putPolicy("role/own", [allowAll]);
    const url = "https://hooks.invalid/";
    await t.node.call("CreateWebhook", { name: "leavers", url }, leaver);
    await t.node.call("CreateWebhook", { name: "namesakes", url }, namesake);

    const { remaining } = await t.node.call("Offboard", { who });

    assert.deepEqual(remaining, [{ kind: "webhook", name: "leavers to https://hooks.invalid" }]);
  });
});
