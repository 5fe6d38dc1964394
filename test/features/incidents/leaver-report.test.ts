// How offboarding turns the regions' responses into rows and gaps, and what closes them.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { acceptanceLimits } from "../../../src/contract/limits.ts";
import { parseAcceptances } from "../../../src/features/incidents/shared/acceptance-file.ts";
import { formatAcceptanceFile } from "../../../src/features/incidents/shared/checklist.ts";
import {
  offboard,
  type OffboardOptions,
} from "../../../src/features/incidents/shared/offboarding.ts";
import { ScriptedRegions, summarize, unreachable, withoutPauses } from "./scripted-regions.ts";

const name = "app/KEY";
const ended = { regions: ["us", "eu"], isKnown: true, hasAllRotations: true };
const opened = { primaryRegion: "us", isOpened: true, parts: [{ digest: "d1" }] };
const current = { ...opened, state: "current", evidence: { isCurrent: true } };
const replaced = { ...opened, state: "replaced", evidence: {} };
const withEvidence = (evidence: object) => ({ ...replaced, evidence });
const retired = withEvidence({ isRetired: true });

describe("the report of an offboarding", () => {
  let regions: ScriptedRegions;
  let activities: object[];
  let compared: { versions: object[]; digestKey: string };

  beforeEach(() => {
    regions = new ScriptedRegions();
    activities = [];
    compared = { versions: [], digestKey: "shared" };
    regions.us.SummarizeAudit = { activities };
    for (const region of [regions.us, regions.eu]) {
      region.Offboard = ended;
      region.CompareVersions = compared;
    }
  });

  /** The leaver has read a version, for which both regions give this result. */
  function see(result: object, id = "v1", target = name): void {
    activities.push({ operation: "GetSecretValue", target, id });
    compared.versions.push(result);
  }

  const report = async (options: OffboardOptions = {}) =>
    summarize(await offboard(regions.inquiry(), "user/ann", options));
  const state = async (...accept: string[]) => (await report({ accept })).states[name];
  const gaps = async (...accept: string[]) => (await report({ accept })).gaps;

  it("is settled once access has ended and each seen value is retired", async () => {
    see(retired);
    assert.equal((await report()).isSettled, true);
  });

  it("is not settled while a value is only replaced", async () => {
    see(replaced);
    assert.equal((await report()).isSettled, false);
  });

  it("is not settled by a dry run that found access", async () => {
    regions.us.Offboard = { ...ended, revoked: [{ kind: "token", name: "t1" }] };
    assert.equal((await report({ dryRun: true })).isSettled, false);
    assert.equal((await report()).isSettled, true);
  });

  it("is not settled if a region was left out", async () => {
    const local = await offboard(regions.inquiry({ localOnly: true }), "user/ann", {});
    assert.equal(summarize(local).isSettled, false);
  });

  it("does not say that access has ended if a region is unreachable", async () => {
    regions.eu.Offboard = unreachable;
    assert.match((await report()).checklist.heading, /may not have ended/);
    assert.match(await gaps(), /eu: They may keep their access/);
  });

  it("does not say that access has ended while they can act as another principal", async () => {
    regions.us.Offboard = { ...ended, remaining: [{ name: "user/ci", givesAccess: true }] };
    assert.match((await report()).checklist.heading, /still has access in 1 other way/);
    assert.equal((await report()).isSettled, false);
    assert.match(await gaps(), /still have access as user\/ci/);
  });

  describe("with a region that has not received the revocations", () => {
    const pending = { ...ended, isPending: true };

    it("waits for them to arrive", async () => {
      const responses = [pending, pending];
      regions.eu.Offboard = () => responses.shift() ?? ended;
      assert.equal((await withoutPauses(report)).isSettled, true);
      assert.deepEqual(regions.sent("Offboard", "withoutSource"), []);
    });

    it("makes the region revoke the access itself if they never arrive", async () => {
      regions.eu.Offboard = ({ withoutSource = false }) => (withoutSource ? ended : pending);
      assert.equal((await withoutPauses(report)).isSettled, true);
    });

    it("does not say that access has ended if that fails too", async () => {
      regions.eu.Offboard = pending;
      const result = await withoutPauses(report);
      assert.match(result.checklist.heading, /may not have ended/);
      assert.match(result.gaps, /eu: They still have access/);
    });
  });

  describe("keeps a row in use", () => {
    for (const [what, result] of Object.entries({
      "a current version without a credential of its own": withEvidence({ isCurrent: true }),
      "a state that only a later release knows": { ...replaced, state: "novel" },
    })) {
      it(`for ${what}`, async () => {
        see(result);
        assert.equal(await state(), "in-use");
      });
    }

    for (const [what, evidence] of Object.entries({
      "a working token, even if it is marked as plain": { hasWorkingToken: true, kind: "setting" },
      "the value of a pending proposal": { isProposed: true },
    })) {
      it(`and counts a finding for ${what}`, async () => {
        see(withEvidence(evidence));
        assert.equal(await state(), "in-use");
        assert.equal((await report()).findings, 1);
      });
    }

    it("if no region has compared the version", async () => {
      see(retired);
      regions.us.CompareVersions = unreachable;
      regions.eu.CompareVersions = unreachable;
      assert.equal(await state(), "in-use");
    });

    it("if only the other region still has the value", async () => {
      see(replaced);
      regions.eu.CompareVersions = { ...compared, versions: [current] };
      assert.equal(await state(), "in-use");
    });

    it("if only one of two seen versions is retired", async () => {
      see(retired);
      see(current, "v2");
      assert.equal(await state(), "in-use");
    });

    it("for a copy in a secret that they never read", async () => {
      see(replaced, "v1", "app/ORIGINAL");
      regions.eu.FindCopies = { copies: [{ ...opened, name }] };
      assert.equal(await state(), "in-use");
    });

    it("for something that they created", async () => {
      regions.us.Offboard = { ...ended, remaining: [{ kind: "webhook", name: "chat" }] };
      assert.deepEqual((await report()).states, { chat: "in-use" });
    });

    it("for a setting, if settings are included", async () => {
      see(withEvidence({ kind: "setting" }));
      assert.equal(await state(), "setting");
      assert.equal((await report({ includePlain: true })).states[name], "in-use");
    });

    it("for a variable until the row of its login is closed", async () => {
      see(withEvidence({ isCurrent: true, logins: ["app/LOGIN"] }));
      see(replaced, "v1", "app/LOGIN");
      assert.equal(await state(), "in-use");
      assert.equal(await state("app/LOGIN"), "accepted");
    });

    for (const [what, response] of Object.entries({
      "still lists a login of theirs": { ...ended, leasedSecrets: [{ name }] },
      "could not remove a login": { ...ended, hasStuckLeases: true },
      "is unreachable": unreachable,
    })) {
      it(`for a lease whose primary region ${what}`, async () => {
        see({ ...withEvidence({ kind: "lease" }), primaryRegion: "eu" });
        assert.equal(await state(), "retired");
        regions.eu.Offboard = response;
        assert.equal(await state(), "in-use");
      });
    }
  });

  describe("retires an absent token", () => {
    const requestParameters = { principal: "user/ci" };
    const json = JSON.stringify({ requestParameters, responseElements: { tokenId: "t1" } });

    beforeEach(async () => {
      see(withEvidence({ absentTokenId: "t1" }));
      regions.us.SearchAudit = { records: [{ json }] };
      assert.equal(await state(), "retired");
    });

    it("only if the audit log shows its creation", async () => {
      regions.us.SearchAudit = { records: [] };
      assert.equal(await state(), "replaced");
    });

    for (const [what, response] of Object.entries({
      "has seen its owner assume a role": {
        activities: [{ operation: "AssumeRole", lastDate: Date.now() }],
      },
      "lacks a node's audit log": { missingNodes: [{ message: "n2 is down." }] },
      "lacks recent audit records": { missingRecords: [{ untilDate: Date.now() }] },
      "is unreachable": unreachable,
    })) {
      it(`unless another region ${what}`, async () => {
        regions.eu.SummarizeAudit = ({ view = "" }) => (view === "calls" ? response : {});
        assert.equal(await state(), "in-use");
        assert.match(await gaps(), /end-sessions user\/ci/);
        assert.doesNotMatch(await gaps(`${name}@v1`), /end-sessions/);
      });
    }

    it("if it was deleted a day ago, although its owner still assumes roles", async () => {
      const deletion = {
        eventTime: Date.now() - 24 * 3_600_000,
        json: JSON.stringify({ requestParameters: { ...requestParameters, tokenId: "t1" } }),
      };
      regions.us.SearchAudit = ({ action = "" }) => ({
        records: [action === "CreateToken" ? { json } : deletion],
      });
      regions.eu.SummarizeAudit = ({ view = "" }) => ({
        activities: view === "calls" ? [{ operation: "AssumeRole", lastDate: Date.now() }] : [],
      });
      assert.equal(await state(), "retired");
    });

    it("only if it is absent in the region that created it", async () => {
      regions.us.CompareVersions = { ...compared, versions: [replaced] };
      assert.equal(await state(), "replaced");
    });
  });

  describe("has a gap", () => {
    for (const [what, fields, gap] of [
      ["a name that no region knows", { isKnown: false }, /Check the spelling/],
      ["webhooks that were not listed", { isPartial: true }, /ListWebhooks/],
      ["a login that is stuck at a database", { hasStuckLeases: true }, /still have their login/],
    ] as const) {
      it(`for ${what}`, async () => {
        regions.us.Offboard = { ...ended, regions: ["us"], ...fields };
        assert.match(await gaps(), gap);
        assert.equal((await report()).isSettled, false);
      });
    }

    it("for a node whose audit log was not read", async () => {
      regions.eu.SummarizeAudit = { missingNodes: [{ message: "n2 is down." }] };
      assert.equal(await gaps(), "eu: n2 is down.");
    });

    it("for a node's deleted audit records, until that node is accepted", async () => {
      regions.eu.SummarizeAudit = { missingRecords: [{ nodeId: "n2", reason: "retention" }] };
      assert.match(await gaps("eu", "eu:n1"), /n2 of eu has deleted its audit records/);
      assert.equal(await gaps("eu:n2"), "");
    });

    it("for a version that is gone, until its line is accepted", async () => {
      see({ state: "absent", isGone: true });
      assert.match(await gaps(), /a version that is gone/);
      assert.equal(await gaps(`${name}@v1`), "");
    });

    it("for a value that the caller may not read, until the search is accepted", async () => {
      see({ ...replaced, isOpened: false, parts: [] });
      assert.match(await gaps(`${name}@v1`), /you may not read app\/KEY/);
      assert.equal(await gaps("search:copies"), "");
    });

    for (const [what, response, gap] of [
      ["was partial", { isPartial: true }, /the secrets that you may not read/],
      ["met an undecryptable secret", { undecryptable: ["app/X"] }, /may hold a copy: app\/X/],
      ["failed", unreachable, /eu: No response/],
    ] as const) {
      it(`if a search for copies ${what}`, async () => {
        see(retired);
        regions.eu.FindCopies = response;
        assert.match(await gaps(), gap);
      });
    }

    it("for an undecryptable secret, until the escaped line of a saved file is given", async () => {
      see(retired);
      regions.eu.FindCopies = { undecryptable: ["@team/KEY"] };
      assert.match(await gaps(), /may hold a copy: @team\/KEY/);
      assert.equal(await gaps("%40team/KEY"), "");
    });

    it("if the regions' digests have different keys", async () => {
      see(retired);
      regions.eu.CompareVersions = { ...compared, digestKey: "own" };
      assert.match(await gaps(), /no common key/);
    });
  });

  describe("with acceptances", () => {
    const many = Array.from({ length: 201 }, (_, at) => `app/${at}`);

    it("closes by folder only the replaced rows in that folder", async () => {
      see(current);
      see(replaced, "v1", "app/OLD");
      see(replaced, "v1", "web/OLD");
      const { states } = await report({ accept: ["app/"] });
      assert.deepEqual(states, { [name]: "in-use", "app/OLD": "accepted", "web/OLD": "replaced" });
    });

    it("needs a line for each open version of a row", async () => {
      see(replaced);
      see(replaced, "v2");
      assert.equal(await state(`${name}@v1`), "replaced");
      assert.equal(await state(`${name}@v1`, `${name}@v2`), "accepted");
    });

    it("saves only the chosen row, even if its version's ID names another", async () => {
      see(current, "v1\napp/OTHER");
      see(current, "v1", "app/OTHER");
      const file = formatAcceptanceFile(
        (await report()).checklist,
        ({ Name }) => Name === name,
      ).join("\n");
      const { states } = await report({ accept: parseAcceptances(file) });
      assert.deepEqual(states, { [name]: "accepted", "app/OTHER": "in-use" });
    });

    it("sends each one to be audited", async () => {
      await report({ accept: many });
      assert.deepEqual(new Set(regions.sent("Offboard", "accepted")), new Set(many));
    });

    it("has a gap if a later batch of them fails", async () => {
      regions.us.Offboard = ({ acceptOnly = false }) => (acceptOnly ? unreachable : ended);
      assert.match(await gaps(...many), /audit log lacks some of what you accepted/);
    });
  });

  describe("starts a rotation", () => {
    const rotating = { ...current, hasRotation: true };

    async function rotated(options: OffboardOptions = {}): Promise<unknown[]> {
      await report({ rotate: true, ...options });
      return regions.sent("RotateSecret", "secretId");
    }

    it("once for a login that is in use", async () => {
      see({ ...rotating, evidence: { isRetirable: true } });
      assert.deepEqual(await rotated(), [name]);
    });

    it("twice for the current login of alternating users", async () => {
      see({ ...rotating, hasAlternatingUsers: true });
      assert.deepEqual(await withoutPauses(rotated), [name, name]);
    });

    it("once for the previous login of alternating users", async () => {
      see({ ...rotating, hasAlternatingUsers: true, state: "previous" });
      assert.equal((await withoutPauses(() => report({ rotate: true }))).gaps, "");
      assert.deepEqual(regions.sent("RotateSecret", "secretId"), [name]);
    });

    it("once, with a gap, if the first of two does not finish", async () => {
      see({ ...rotating, hasAlternatingUsers: true, state: "pending" });
      const result = await withoutPauses(() => report({ rotate: true }));
      assert.match(result.gaps, /needs a second rotation/);
      assert.deepEqual(regions.sent("RotateSecret", "secretId"), [name]);
    });

    it("for a replaced login that a rotation can retire", async () => {
      see({ ...rotating, state: "replaced", evidence: { isRetirable: true } });
      assert.deepEqual(await rotated(), [name]);
    });

    for (const [what, options] of Object.entries({
      "none was requested": { rotate: false },
      "this is a dry run": { dryRun: true },
      "the row is accepted": { accept: [name] },
    })) {
      it(`unless ${what}`, async () => {
        see(rotating);
        assert.deepEqual(await rotated(options), []);
      });
    }

    it("unless the database has moved", async () => {
      see({ ...rotating, evidence: { hasMoved: true } });
      assert.deepEqual(await rotated(), []);
    });

    it("unless the primary region cannot say whether the database has moved", async () => {
      see(rotating);
      regions.us.CompareVersions = unreachable;
      assert.deepEqual(await rotated(), []);
    });

    for (const [code, isRotated] of Object.entries({ other_address: true, taken_over: false })) {
      it(`${isRotated ? "despite" : "unless its check has"} the objection ${code}`, async () => {
        see(rotating);
        regions.us.Offboard = { ...ended, rotations: [{ name, losesAccess: true }] };
        regions.us.CheckRotation = { findings: [{ verdict: "fails", objection: { code } }] };
        assert.equal((await rotated()).length > 0, isRotated);
      });
    }

    it("and names the objection to it, unless that is a copy or accepted", async () => {
      see(rotating);
      const objections = [
        { code: "fixed_user" },
        { code: "copy" },
        { code: "x", isAccepted: true },
      ];
      const findings = objections.map((objection) => ({ objection, sentence: objection.code }));
      regions.us.CheckRotation = { findings };
      const inquiry = regions.inquiry();
      await offboard(inquiry, "user/ann", { rotate: true });
      assert.deepEqual(
        [...inquiry.notes].filter((each) => each.includes("objection")),
        [`${name} is rotated despite an objection. fixed_user`],
      );
    });

    it("unless it runs as the leaver and its check fails", async () => {
      see(rotating);
      regions.us.Offboard = { ...ended, rotations: [{ name, losesAccess: true }] };
      regions.us.CheckRotation = { findings: [{ verdict: "fails" }] };
      assert.deepEqual(await rotated(), []);
    });
  });
});

describe("a file of acceptances", () => {
  it("is rejected if a line is too long", () => {
    const longest = "a".repeat(acceptanceLimits.lineLength);
    assert.deepEqual(parseAcceptances(longest), [longest]);
    assert.throws(() => parseAcceptances(`${longest}a`), /Line 1 is not one/);
  });

  it("is rejected if a line has two words", () => {
    assert.throws(() => parseAcceptances("# Revoked\napp/KEY@v1 not yet"), /Line 2 is not one/);
  });

  it("is rejected if it has too many acceptances", () => {
    const full = "a\n".repeat(acceptanceLimits.lines);
    assert.deepEqual(parseAcceptances(full), ["a"]);
    assert.throws(() => parseAcceptances(`${full}b`), /more than 10,000/);
  });
});
