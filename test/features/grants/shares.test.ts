// What the operations on grants say about shares.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { token } from "../../core/services/service-node.ts";
import { team, type Team } from "./team.ts";
import { outcomeOf } from "../replication/protected-fleet.ts";

const readers = "readers/shop/prod/";
const missingShares = [{ folder: "shop/prod/", source: "shared/" }];

describe("a share", () => {
  let site: Team;
  const store = (name: string, secretString: string, tags?: { key: string; value: string }[]) =>
    site.node.call("CreateSecret", { name, clientRequestToken: token(1), secretString, tags });
  const define = (folder: string, definition: object) =>
    store(`${folder}.environment`, JSON.stringify(definition), [
      { key: "holdfast:environment", value: "" },
    ]);
  const revoke = async (holder: string, prefix: string, by?: Team["lee"]) =>
    (await site.node.call("DeleteGrant", { holder, prefix }, by)).warnings?.join("\n") ?? "";
  const rule = (prefix: string, approver = "user/lee") =>
    site.node.call("PutApprovalRule", {
      prefix,
      level: "read",
      approvers: [approver],
      requesters: ["*"],
    });

  beforeEach(async () => {
    site = await team();
    await store("shared/HOST", "db1");
    await define("shop/prod/", { include: ["shared/"] });
  });

  it("is rejected with a higher level, without a folder, inside its folder, and as a party to a rule", async () => {
    const { grant } = site;
    await assert.rejects(grant("readers/", "read", "shared/"), /a folder after readers/);
    for (const attempt of [
      () => grant(readers, "write", "shared/"),
      () => grant("readers/*", "read", "shared/"),
      () => grant(readers, "read", "shop/prod/pci/"),
      () => rule("shared/", readers),
    ]) {
      assert.equal(await outcomeOf(attempt()), "validation_failed");
    }
  });

  it("is not stored by a dry run, and neither is any other grant", async () => {
    const { node } = site;
    for (const holder of [readers, "user/lee"]) {
      await node.call("PutGrant", { holder, level: "read", prefix: "tried/", dryRun: true });
    }
    assert.deepEqual((await node.call("ListGrants", { prefix: "tried/" })).grants, []);
  });

  it("is listed under its own holder, to its readers and its source's managers only", async () => {
    const { grant, node, dana, lee, user } = site;
    await grant("readers/shop/prod", "read", "shared/");
    await grant("readers/shop/dev/", "list", "shared/");
    await grant("user/dana", "list", "shop/prod/");
    await grant("user/lee", "manage", "shared/");
    const listed = async (request: object, by = lee) =>
      (await node.call("ListGrants", request, by)).grants
        ?.map((each) => [each.holder, ...(each.alsoOpens ?? [])].join(" "))
        .sort();
    assert.deepEqual(await listed({}, dana), [readers, "user/dana shared/"]);
    assert.deepEqual(await listed({ readersOf: "shop/" }), ["readers/shop/dev/", readers]);
    assert.deepEqual(await listed({ holder: readers }), [readers]);
    assert.deepEqual(await listed({}, await user("eve")), []);
    await revoke("readers/shop/dev/", "shared/");
    assert.deepEqual(await listed({ readersOf: "*" }), [readers]);
  });

  it("is named by a grant, a rule and a request, as missing and then as open", async () => {
    const { grant, node, dana } = site;
    const request = {
      level: "read",
      prefix: "shop/prod/",
      durationSeconds: 60,
      reason: "Outage",
    } as const;
    const said = async () => {
      const [granted, ruled] = [
        await grant("user/dana", "list", "shop/prod/"),
        await rule("shop/prod/"),
      ];
      const requested = (await node.call("RequestAccess", request, dana)).request;
      return [
        [granted.missingShares, granted.grant?.alsoOpens],
        [ruled.missingShares, ruled.rule?.alsoOpens],
        [requested?.missingShares, requested?.alsoOpens],
      ];
    };
    for (const each of await said()) assert.deepEqual(each, [missingShares, []]);
    await grant(readers, "read", "shared/");
    for (const each of await said()) assert.deepEqual(each, [[], ["shared/"]]);
    assert.deepEqual((await rule("shop/")).rule?.alsoOpens, []);
  });

  it("is still missing if it, or a grant on the source, ends before the grant", async () => {
    const { grant } = site;
    for (const holder of ["user/dana", readers]) {
      await grant(holder, "read", "shared/", undefined, 3_600);
      assert.deepEqual(
        (await grant("user/dana", "read", "shop/prod/", undefined, 3_630)).missingShares,
        [],
      );
      assert.deepEqual(
        (await grant("user/dana", "read", "shop/prod/")).missingShares,
        missingShares,
      );
    }
  });

  it("names the rules that it bypasses, also in a dry run", async () => {
    await rule("shared/");
    await rule("other/");
    const request = { holder: readers, level: "read", prefix: "shared/", dryRun: true } as const;
    const { warnings } = await site.node.call("PutGrant", request);
    assert.match(String(warnings), /bypass the approval rules on shared\/:/);
    assert.deepEqual((await site.node.call("ListGrants", { readersOf: "*" })).grants, []);
  });

  it("cannot open an environment inside its source, unless it exists already", async () => {
    const request = { holder: readers, level: "read", prefix: "shared/" } as const;
    await site.node.call("PutGrant", request);
    await define("shared/eu/", {});

    await site.node.call("PutGrant", request);
    await assert.rejects(
      site.node.call("PutGrant", { ...request, holder: "readers/other/" }),
      /contain no environment, but has shared\/eu\//,
    );
  });

  it("names the environments that need it when it is lowered or revoked", async () => {
    const { grant, lee } = site;
    await grant(readers, "read", "shared/");
    assert.match(
      String((await grant(readers, "list", "shared/")).warnings),
      /is a source of shop\/prod\//,
    );
    await grant("readers/shop/", "read", "shared/");
    assert.match(
      await revoke(readers, "shared/"),
      /is a source of shop\/prod\/.*\n.*stays shared with the readers of shop\//,
    );
    await grant("user/lee", "manage", "shared/");
    assert.match(
      await revoke("readers/shop/", "shared/", lee),
      /^You may not see the environments in shop\/,/,
    );
  });

  it("is named as a way that remains after a revocation, without a grant that the caller may not see", async () => {
    const { grant, lee } = site;
    await grant("user/lee", "manage", "shared/");
    await grant(readers, "read", "shared/", lee);
    await grant("user/dana", "write", "shop/prod/");
    await rule("shop/prod/", "user/dana");
    await grant("user/dana", "read", "shared/");
    assert.match(
      await revoke("user/dana", "shared/"),
      /can still read shared\/HOST through the share .* revoke user\/dana shop\/prod\/\nAn approval rule on shop\/prod\//,
    );
    await grant("user/dana", "read", "shared/");
    assert.match(
      await revoke("user/dana", "shared/", lee),
      /through a share\. .* revoke readers\/shop\/prod\/ shared\/\n.*rule that you may not see/,
    );
    assert.match(
      await revoke("user/lee", "shared/"),
      /gave read shared\/ to readers\/shop\/prod\/, which stays/,
    );
  });

  it("cannot be passed on by a manager who is denied granting its source", async () => {
    const { grant, node, lee } = site;
    const Statement = {
      Effect: "Deny",
      Action: "holdfast:PutGrant",
      Resource: "arn:aws:secretsmanager:*:*:secret:shared/*",
    };
    await node.call("PutPolicy", {
      holder: "user/lee",
      policyName: "no",
      policyDocument: JSON.stringify({ Statement }),
    });
    await grant("user/lee", "manage", "shop/");
    await grant(readers, "read", "shared/");
    await grant("user/dana", "read", "shop/dev/", lee);
    assert.equal(
      await outcomeOf(grant("user/dana", "read", "shop/prod/", lee)),
      "denied_inside_folder",
    );
  });

  it("decides, with a Deny, whether a holder can run an environment", async () => {
    const { grant, node } = site;
    await grant("user/dana", "read", "shop/");
    const request = { holder: "user/dana", prefix: "shop/", withEnvironments: true };
    const expect = async (view: object) => {
      const { grants = [] } = await node.call("ListGrants", request);
      assert.deepEqual(grants[0]?.environments, [{ prefix: "shop/prod/", ...view }]);
    };
    await expect({ canRun: false, missingSources: ["shared/"] });
    await grant(readers, "read", "shared/");
    await expect({ canRun: true, missingSources: [] });
    const Statement = {
      Effect: "Deny",
      Action: "*",
      Resource: "arn:aws:secretsmanager:*:*:secret:shared/HOST-*",
    };
    await node.call("PutPolicy", {
      holder: "user/dana",
      policyName: "no",
      policyDocument: JSON.stringify({ Statement }),
    });
    await expect({ canRun: false, missingSources: [] });
  });

  it("is named by a later approval rule that it bypasses", async () => {
    await site.grant(readers, "read", "shared/");
    assert.match(
      String((await rule("shared/prod/")).warnings),
      /readers of shop\/prod\/ bypass this rule.*access revoke readers\/shop\/prod\/ shared\//,
    );
    assert.doesNotMatch(String((await rule("shop/dev/")).warnings), /bypass/);
  });
});
