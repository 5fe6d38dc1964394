// What a share opens, to whom, and for how long.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { accessRequestIn } from "../../../src/core/services/authorization/authorization.ts";
import { arnsIn } from "../../core/services/authorization/search/team-world.ts";
import { assertRefused, token } from "../../core/services/service-node.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import { hourMs, team, type Team } from "./team.ts";

const readers = "readers/app/prod/";
const source = "shop/dev/";
const secretId = "shop/dev/db";

describe("access through a share", () => {
  let site: Team;
  const assertDanaReads = async (names: string[]) => {
    assert.deepEqual(await site.readable(site.dana), names);
  };
  const addRule = (prefix: string) =>
    site.node.call("PutApprovalRule", {
      prefix,
      level: "read",
      approvers: ["user/lee"],
      requesters: ["*"],
    });

  /** Dana gets the folder, except the folders inside it that have a rule of their own. */
  async function approveRequest(prefix: string): Promise<string | undefined> {
    await addRule(prefix);
    const wanted = { prefix, level: "read", durationSeconds: 60, reason: "Outage" } as const;
    const { request } = await site.node.call("RequestAccess", wanted, site.dana);
    await site.node.call("ApproveAccessRequest", { id: request?.id }, site.lee);
    return request?.id;
  }

  beforeEach(async () => {
    site = await team();
  });

  it("is read-only for a holder who may write the readers' folder", async () => {
    await site.grant("user/dana", "write", "app/prod/");
    await site.grant(readers, "read", source);
    await assertDanaReads([secretId]);
    await assertRefused(site.node.call("DeleteSecret", { secretId }, site.dana), "access_denied");
  });

  it("shows no value to a holder who may only list the readers' folder", async () => {
    await site.grant("user/dana", "list", "app/prod/");
    await site.grant(readers, "read", source);
    await site.node.call("DescribeSecret", { secretId }, site.dana);
    await assertDanaReads([]);
  });

  it("shows no value after the share is lowered to list", async () => {
    await site.grant("user/dana", "read", "app/prod/");
    await site.grant(readers, "read", source);
    await assertDanaReads([secretId]);
    await site.grant(readers, "list", source);
    await assertDanaReads([]);
  });

  it("ends when the share expires before the grant", async () => {
    await site.grant("user/dana", "read", "app/prod/", undefined, 7_200);
    await site.grant(readers, "read", source, undefined, 3_600);
    await assertDanaReads([secretId]);
    site.node.clock.advance(hourMs);
    await assertDanaReads([]);
  });

  it("ends when the grant expires before the share", async () => {
    await site.grant("user/dana", "read", "app/prod/", undefined, 3_600);
    await site.grant(readers, "read", source, undefined, 7_200);
    await assertDanaReads([secretId]);
    site.node.clock.advance(hourMs);
    await assertDanaReads([]);
  });

  it("ends for a group's members when the share is revoked", async () => {
    await site.grant("group/developers", "read", "app/prod/");
    await site.grant(readers, "read", source);
    await assertDanaReads([secretId]);
    await site.node.call("DeleteGrant", { holder: readers, prefix: source });
    await assertDanaReads([]);
  });

  it("survives when a sibling folder's share of the same source is made and revoked", async () => {
    await site.grant("user/dana", "read", "app/prod/");
    await site.grant(readers, "read", source);
    await site.grant("readers/app/test/", "read", source);
    await site.node.call("DeleteGrant", { holder: "readers/app/test/", prefix: source });
    await assertDanaReads([secretId]);
  });

  it("can be revoked by a folder's name while a sibling shares the secret of that name", async () => {
    const namesake = { name: "shop/dev", clientRequestToken: token(1) };
    const { arn = "" } = await site.node.call("CreateSecret", namesake);
    await site.grant("readers/app/test/", "read", arn);
    await site.grant("user/dana", "read", "app/prod/");
    await site.grant(readers, "read", source);
    await assertDanaReads([secretId]);
    await site.node.call("DeleteGrant", { holder: readers, prefix: "shop/dev" });
    await assertDanaReads([]);
  });

  it("needs a grant that contains the whole of the readers' folder", async () => {
    await site.grant(readers, "read", source);
    await site.grant("user/dana", "read", "app/prod/eu/");
    await assertDanaReads([]);
    await site.grant("user/dana", "read", "app/");
    await assertDanaReads([secretId]);
  });

  it("needs a grant, not a policy, on the readers' folder", async () => {
    await site.grant("readers/shop/dev2/", "read", source);
    await site.region.putPolicy("user/dana", [allow("secretsmanager:*", arnsIn("shop/dev2/"))]);
    await assertDanaReads(["shop/dev2/db"]);
  });

  it("does not continue through a second share", async () => {
    await site.grant("user/dana", "read", "app/prod/");
    await site.grant(readers, "read", source);
    await site.grant(`readers/${source}`, "read", "shop/dev2/");
    await assertDanaReads([secretId]);
    await site.grant("user/dana", "read", source);
    await assertDanaReads([secretId, "shop/dev2/db"]);
  });

  it("does not override a Deny", async () => {
    await site.grant("user/dana", "read", "app/prod/");
    await site.grant(readers, "read", "shop/prod/");
    await site.region.putPolicy("user/dana", [deny("*", arnsIn("shop/prod/pci/"))]);
    await assertDanaReads(["shop/prod/db"]);
  });

  it("is not given by a request that excludes the readers' folder", async () => {
    await site.grant(readers, "read", source);
    await site.grant("readers/app/test/", "read", "shop/dev2/");
    await addRule("app/prod/");
    await approveRequest("app/");
    await assertDanaReads(["shop/dev2/db"]);
  });

  it("does not open a source inside a folder that the request excludes", async () => {
    await site.grant("readers/shop/dev/", "read", "shop/prod/pci/");
    await addRule("shop/prod/");
    await approveRequest("shop/");
    await assertDanaReads([secretId, "shop/dev2/db"]);
  });

  it("does not open the part of a source that the request excludes", async () => {
    await site.grant("readers/shop/prod/", "read", "shop/");
    await addRule("shop/prod/pci/");
    await approveRequest("shop/prod/");
    await assertDanaReads([secretId, "shop/dev2/db", "shop/prod/db"]);
  });

  it("is attributed to the request that gave it, for the audit record", async () => {
    await site.grant(readers, "read", source);
    const id = await approveRequest("app/prod/");
    const read = { name: "GetSecretValue", request: { secretId } } as const;
    const { allowedBy } = await site.region.call(site.dana, read);
    assert.deepEqual(allowedBy?.map(accessRequestIn), [id]);
  });

  it("is reported for a holder who may break the glass on the readers' folder", async () => {
    await site.grant(readers, "read", source);
    const rule = { prefix: "app/prod/", level: "read", breakGlass: ["user/dana"] };
    await site.region.must("PutApprovalRule", rule);
    const { entries } = await site.region.must("ListSecretAccess", { secretId });
    assert.match(JSON.stringify(entries), /user\/dana.*approval rule read app\/prod\/ and a share/);
  });
});
