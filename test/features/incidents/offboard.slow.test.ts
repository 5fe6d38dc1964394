// Offboarding also disables the user, which would hide whatever it leaves. So these tests reinstate
// the leaver before they look, and compare with a colleague who stays.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { issuer, someKeys } from "../../core/services/access/known-identity.ts";
import { trusting } from "../../core/services/authorization/search/region.ts";

/** Gives something to the user, and returns a check of whether the user still has it. */
type Holding = (user: HoldfastClient, principal: string) => Promise<() => Promise<boolean>>;

describe("offboarding", () => {
  const [secretId, provider] = ["prod/db", "provider/ci"];
  const folder = { prefix: "prod/", level: "read" } as const;
  const wanted = { ...folder, durationSeconds: 3_600, reason: "An outage" };
  let node: DevNode;
  let admin: HoldfastClient;

  before(async () => {
    node = await startDevNode();
    admin = node.client;
    await admin.createSecret({ name: secretId, secretString: "value" });
    await admin.createPrincipal({ principal: "user/lead" });
    await admin.createGroup({ group: "group/on-call" });
    const onCall = ["group/on-call"];
    await admin.putApprovalRule({
      ...folder,
      approvers: ["user/lead"],
      requesters: onCall,
      breakGlass: onCall,
    });
    await admin.putIdentityProvider({ provider, issuer, audience: "holdfast", keys: someKeys() });
  });
  after(() => node[Symbol.asyncDispose]());

  const allow = (holder: string, Action: string) =>
    admin.putPolicy({
      holder,
      policyName: "own",
      policyDocument: policyText({ Effect: "Allow", Action, Resource: "*" }),
    });

  async function reads(token = ""): Promise<boolean> {
    using client = new HoldfastClient({ ...optionsFromEnvironment(node.environment), token });
    return await client.getSecretValue({ secretId }).then(Boolean, () => false);
  }

  const readsWithNewToken = (principal: string) => async () =>
    reads((await admin.createToken({ principal })).token);

  const holdings: Record<string, Holding> = {
    "an access key": async (_user, principal) => {
      const { accessKeyId = "" } = await admin.createAccessKey({ principal });
      return () => admin.describeAccessKey({ accessKeyId }).then(Boolean, () => false);
    },
    "a join token": async (user, principal) => {
      await allow(principal, "*");
      await user.inviteMember({});
      return async () =>
        (await admin.listJoinTokens({})).tokens.some(({ createdBy }) =>
          createdBy?.endsWith(principal),
        );
    },
    "a break-glass grant": async (user, principal) => {
      await user.requestAccess({ ...wanted, breakGlass: true });
      return readsWithNewToken(principal);
    },
    "a grant": async (_user, principal) => {
      await admin.putGrant({ holder: principal, ...folder });
      return readsWithNewToken(principal);
    },
    "a token": async (user, principal) => {
      await allow(principal, "secretsmanager:GetSecretValue");
      return () => user.getSecretValue({ secretId }).then(Boolean, () => false);
    },
    "a role session": async (user, principal) => {
      const role = principal.replace("user/", "role/");
      await admin.createPrincipal({
        principal: role,
        trustPolicy: trusting(`arn:aws:iam::000000000000:${principal}`),
      });
      await allow(role, "secretsmanager:GetSecretValue");
      const { token } = await user.assumeRole({ role, sessionName: "work" });
      return () => reads(token);
    },
    "a pending access request": async (user) => {
      const id = (await user.requestAccess(wanted)).request?.id ?? "";
      return async () => (await admin.describeAccessRequest({ id })).request?.state === "pending";
    },
    "a workload's binding": async (_user, principal) => {
      await admin.bindIdentity({ provider, principal, claims: [{ key: "sub", value: principal }] });
      return async () =>
        JSON.stringify(await admin.describeIdentityProvider({ provider })).includes(principal);
    },
  };

  for (const [at, [what, give]] of Object.entries(holdings).entries()) {
    it(`takes ${what} from the leaver for good, and from no one else`, async () => {
      const holder = async (name: string) => {
        const user = await node.user(name);
        await admin.addToGroup({ principal: `user/${name}`, group: "group/on-call" });
        return give(user, `user/${name}`);
      };
      const [leaverHas, stayerHas] = [await holder(`leaver${at}`), await holder(`stayer${at}`)];
      await node.checked(`access offboard user/leaver${at} --dry-run`);
      assert.ok(await leaverHas());

      await node.checked(`access offboard user/leaver${at}`);
      await node.holdfast(`access reinstate user/leaver${at}`);

      assert.deepEqual([await leaverHas(), await stayerHas()], [false, true]);
    });
  }

  it("rejects the caller, who would be locked out half way", async () => {
    const self = await node.user("self");
    await allow("user/self", "*");

    await assert.rejects(self.offboard({ who: "user/self" }), /cannot offboard yourself/);

    assert.equal((await self.getSecretValue({ secretId })).secretString, "value");
  });
});
