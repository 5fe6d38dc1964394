// What a leaver created stays on the checklist, unless a look-up shows that it is gone.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { offboard } from "../../../src/features/incidents/shared/offboarding.ts";
import { ScriptedRegions, summarize, unreachable } from "./scripted-regions.ts";

const ended = { regions: ["us"], isKnown: true, hasAllRotations: true };
const rotating = { state: "unknown", primaryRegion: "us", hasRotation: true };

describe("the checklist of what a leaver created", () => {
  let regions: ScriptedRegions;

  beforeEach(() => {
    regions = new ScriptedRegions();
    regions.us.Offboard = ended;
    regions.us.CompareVersions = { versions: [rotating] };
  });

  async function rowsAfter(operation: string, target: string, id?: string): Promise<string[]> {
    regions.us.SummarizeAudit = { activities: [{ operation, target, id }] };
    return Object.keys(summarize(await offboard(regions.inquiry(), "user/ann", {})).states);
  }

  it("has a token until it is deleted", async () => {
    regions.us.ListCredentials = { credentials: [{ id: "t1" }] };
    assert.deepEqual(await rowsAfter("CreateToken", "user/ci", "t1"), ["t1 of user/ci"]);
    regions.us.ListCredentials = { credentials: [{ id: "t2" }] };
    assert.deepEqual(await rowsAfter("CreateToken", "user/ci", "t1"), []);
  });

  it("has a token whose look-up fails, unless its principal is gone", async () => {
    regions.us.ListCredentials = unreachable;
    assert.deepEqual(await rowsAfter("CreateToken", "user/ci", "t1"), ["t1 of user/ci"]);
    regions.us.ListCredentials = Object.assign(new Error("Gone."), { code: "entity_not_found" });
    assert.deepEqual(await rowsAfter("CreateToken", "user/ci", "t1"), []);
  });

  it("has a deleted access key until its owner's role sessions have ended", async () => {
    const lastDate = Date.now();
    let sessionsEndedDate = 0;
    const created = { operation: "CreateAccessKey", target: "user/ci", id: "k1" };
    regions.us.SummarizeAudit = ({ view = "" }) => ({
      activities: [view === "calls" ? { operation: "AssumeRole", lastDate } : created],
      sessionsEndedDate,
    });
    const states = async () => summarize(await offboard(regions.inquiry(), "user/ann", {})).states;
    assert.deepEqual(await states(), { "k1 of user/ci": "in-use" });
    sessionsEndedDate = lastDate + 1;
    assert.deepEqual(await states(), {});
  });

  it("has a binding until it is removed", async () => {
    regions.us.ListIdentityProviders = { providers: [{ identities: [{ identityId: "b1" }] }] };
    assert.deepEqual(await rowsAfter("BindIdentity", "role/ci", "b1"), ["b1 of role/ci"]);
    regions.us.ListIdentityProviders = { providers: [] };
    assert.deepEqual(await rowsAfter("BindIdentity", "role/ci", "b1"), []);
  });

  it("has a binding that may be on a later page", async () => {
    regions.us.ListIdentityProviders = { nextToken: "more" };
    assert.deepEqual(await rowsAfter("BindIdentity", "role/ci", "b1"), ["b1 of role/ci"]);
  });

  it("has a grant until its holder no longer has that level on that very folder", async () => {
    const target = "company:group/Site Reliability write shop/dev";
    regions.us.ListGrants = { grants: [{ level: "write", prefix: "shop/dev/" }] };
    assert.deepEqual(await rowsAfter("PutGrant", target), [target]);
    assert.deepEqual(regions.sent("ListGrants", "holder"), ["company:group/Site Reliability"]);
    const others = [
      { level: "read", prefix: "shop/dev/" },
      { level: "write", prefix: "shop/" },
    ];
    regions.us.ListGrants = { grants: others };
    assert.deepEqual(await rowsAfter("PutGrant", target), []);
  });

  it("has a grant whose look-up fails or goes on to another page", async () => {
    const target = "user/bob read *";
    for (const response of [unreachable, { nextToken: "more" }]) {
      regions.us.ListGrants = response;
      assert.deepEqual(await rowsAfter("PutGrant", target), [target]);
    }
  });

  it("has a grant once if the server lists it too", async () => {
    const name = "write shop/ to company:group/Site Reliability";
    regions.us.Offboard = { ...ended, remaining: [{ kind: "grant to another", name }] };
    regions.us.ListGrants = { grants: [{ level: "write", prefix: "shop/" }] };
    assert.deepEqual(await rowsAfter("PutGrant", "company:group/Site Reliability write shop/*"), [
      name,
    ]);
  });

  it("has a rotation function until it is deleted", async () => {
    regions.us.ListRotationFunctions = { functions: [{ name: "renew" }] };
    assert.deepEqual(await rowsAfter("RegisterRotationFunction", "renew"), ["renew"]);
    regions.us.ListRotationFunctions = { functions: [] };
    assert.deepEqual(await rowsAfter("RegisterRotationFunction", "renew"), []);
  });

  it("has a rotation unless a complete list of theirs omits it", async () => {
    regions.us.Offboard = { ...ended, hasAllRotations: false };
    assert.deepEqual(await rowsAfter("RotateSecret", "app/DB"), ["app/DB"]);
    regions.us.Offboard = ended;
    assert.deepEqual(await rowsAfter("RotateSecret", "app/DB"), []);
  });

  it("has the rotation of a secret that is scheduled for deletion", async () => {
    regions.us.CompareVersions = { versions: [{ ...rotating, isDeleted: true }] };
    assert.deepEqual(await rowsAfter("RotateSecret", "app/DB"), ["app/DB"]);
  });

  it("has a rotation whose look-up fails", async () => {
    regions.us.CompareVersions = unreachable;
    assert.deepEqual(await rowsAfter("RotateSecret", "app/DB"), ["app/DB"]);
  });

  it("has a leased secret until someone takes it over", async () => {
    assert.deepEqual(await rowsAfter("CreateLeasedSecret", "app/DB"), ["app/DB"]);
    regions.us.Offboard = { ...ended, leasedByOthers: ["app/DB"] };
    assert.deepEqual(await rowsAfter("CreateLeasedSecret", "app/DB"), []);
  });
});
