// A few teams. many-teams.slow.test.ts runs more in the second tier.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode } from "../../cli/dev-node.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { playLeavers, playTheft, reportOf } from "./credential-plays.ts";

describe("what a leaver knows", () => {
  it("is listed wherever it is, and nothing that was replaced", async () => {
    assert.ok((await playLeavers(6)).includes("findings"));
  });

  it("is one row for each credential, and is compared only for someone who may read", async () => {
    await using node = await startDevNode();
    const [leaver, password] = [await node.user("leaver"), "Shared-Passw0rd-4711"];
    await node.holdfast("access grant leaver read shop/dev/");
    await node.holdfast(`set URL=pg://app:${password}@db/shop -e shop/dev/`);
    await leaver.getSecretValue({ secretId: "shop/dev/URL" });
    await node.holdfast(`set URL=pg://app:${password}@db/shop?sslmode=require -e shop/dev/`);
    await node.holdfast(`secret set shop/prod/db password=${password}`);
    await node.holdfast("access create user/officer");
    const policyDocument = policyText(
      { Effect: "Allow", Action: "*", Resource: "*" },
      { Effect: "Deny", Action: "secretsmanager:GetSecretValue", Resource: "*" },
    );
    await node.client.putPolicy({ holder: "user/officer", policyName: "own", policyDocument });
    const { token = "" } = await node.client.createToken({ principal: "user/officer" });
    const officer = { environment: { ...node.environment, HOLDFAST_TOKEN: token } };

    const blind = await reportOf(officer, "access offboard user/leaver --dry-run");
    const { Credentials } = await reportOf(node, "access offboard user/leaver --dry-run");

    assert.deepEqual(
      Credentials.map(({ Seen, How, StillIn }) => [Seen, How, StillIn]),
      [[["shop/dev/URL"], ["read"], ["shop/dev/URL", "shop/prod/db#password"]]],
    );
    assert.equal(blind.Verdict, "incomplete");
    assert.match(blind.Problems.join(), /Copies were not searched/);
    assert.doesNotMatch(JSON.stringify(blind), /shop\/prod/);
  });
});

describe("what a thief knows", () => {
  it("is listed wherever it is, and nothing that was replaced", () => playTheft(3));
});
