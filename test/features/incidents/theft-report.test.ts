// How the checklist of a theft merges the regions' rows and gaps, and what closes them.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { theft, type TheftOptions } from "../../../src/features/incidents/shared/theft.ts";
import { ScriptedRegions, summarize, unreachable } from "./scripted-regions.ts";

const name = "app/KEY";
const page = (checklist: object = {}) => ({
  keysReplacedAt: 1_000,
  checklist: { hasAllNames: true, ...checklist },
});
const withRow = (state: string, more: object = {}) => page({ rows: [{ name, state, ...more }] });

describe("the report of a theft", () => {
  let regions: ScriptedRegions;

  beforeEach(() => {
    regions = new ScriptedRegions();
    const links = [{ region: "eu", clusterId: "cluster-2" }];
    regions.us.ListRegions = { region: "us", regions: links, identityRegions: ["us", "eu"] };
    regions.us.ListExposures = withRow("retired");
    regions.eu.ListExposures = page();
  });

  const report = async (options: TheftOptions = {}) =>
    summarize(await theft(regions.inquiry(), options));
  const state = async (...accept: string[]) => (await report({ accept })).states[name];
  const gaps = async (...accept: string[]) => (await report({ accept })).gaps;

  it("is settled once each stolen value is retired", async () => {
    assert.equal((await report()).isSettled, true);
  });

  for (const [what, response, expected] of [
    ["a replica that still has the value", withRow("in-use", { isReplica: true }), "in-use"],
    ["a replica that has only replaced it", withRow("replaced", { isReplica: true }), "retired"],
    ["a separate secret that was only replaced", withRow("replaced"), "replaced"],
    ["a state that only a later release knows", withRow("novel"), "in-use"],
  ] as const) {
    it(`merges a retired row with ${what} as ${expected}`, async () => {
      regions.eu.ListExposures = response;
      assert.equal(await state(), expected);
    });
  }

  it("has a gap for the keys that may have been used after the backup", async () => {
    const possiblyUsedKeys = [
      ...Array.from({ length: 30 }, (_, at) => `alias/${at}`),
      "alias/sops",
    ];
    regions.us.ListExposures = page({ possiblyUsedKeys });
    const found = await theft(regions.inquiry(), {});

    assert.match(summarize(found).gaps, /first used after the backup: .*alias\/sops\./);
    assert.deepEqual(found.possiblyUsedKeys, possiblyUsedKeys);
    assert.equal((await report({ accept: ["search:keys"] })).isSettled, true);
  });

  it("keeps an open row that the other region calls retired", async () => {
    regions.us.ListExposures = withRow("in-use");
    regions.eu.ListExposures = withRow("retired");
    assert.equal(await state(), "in-use");
  });

  it("keeps a webhook open when a secret of the same name is accepted", async () => {
    regions.us.ListExposures = { ...withRow("in-use"), exposures: [{ kind: "webhook", name }] };
    const { states } = await report({ accept: [`${name}@stolen-1000`] });
    assert.deepEqual(states, { [name]: "accepted", [`webhook:${name}`]: "in-use" });
  });

  it("keeps a variable open until the row of its login is closed", async () => {
    const login = { name: "app/LOGIN", state: "replaced" };
    const variable = { name, state: "in-use", logins: [login.name] };
    regions.us.ListExposures = page({ rows: [variable, login] });
    assert.equal(await state(), "in-use");
    assert.equal(await state(login.name), "accepted");
  });

  it("opens a setting if settings are included", async () => {
    regions.us.ListExposures = withRow("setting");
    assert.equal(await state(), "setting");
    assert.equal((await report({ includePlain: true })).states[name], "in-use");
  });

  it("reopens an accepted row after a second theft", async () => {
    regions.us.ListExposures = withRow("replaced");
    const lines = (await report()).checklist.rows.flatMap(({ Lines }) => Lines);
    assert.equal(await state(...lines), "accepted");
    regions.us.ListExposures = { ...withRow("replaced"), keysReplacedAt: 2_000 };
    assert.equal(await state(...lines), "replaced");
  });

  it("keeps an open row however short the list is", async () => {
    regions.eu.ListExposures = withRow("replaced", { name: "web/KEY" });
    assert.deepEqual((await report({ limit: 0 })).states, { "web/KEY": "replaced" });
  });

  it("counts a working token in a replaced version as a finding", async () => {
    regions.us.ListExposures = withRow("in-use", { hasWorkingToken: true });
    assert.equal((await report()).findings, 1);
  });

  it("counts another region's exposure until its name, and not its folder, is accepted", async () => {
    regions.eu.ListExposures = { ...withRow("in-use"), exposures: [{ kind: "secret", name }] };
    assert.equal((await report({ accept: ["app/"] })).findings, 1);
    assert.equal((await report({ accept: [name] })).findings, 0);
  });

  it("sends each acceptance to be audited", async () => {
    const accept = Array.from({ length: 201 }, (_, at) => `app/${at}`);
    await report({ accept });
    assert.deepEqual(new Set(regions.sent("ListExposures", "accepted")), new Set(accept));
  });

  for (const [what, response, gap] of [
    ["knows of no theft", {}, /keys were never replaced/],
    ["reports one", page({ gap: "Not recorded yet." }), /Not recorded yet/],
  ] as const) {
    it(`has a gap that cannot be accepted if the nearest region ${what}`, async () => {
      regions.us.ListExposures = response;
      assert.match(await gaps("us"), gap);
    });
  }

  for (const [what, response, gap, word] of [
    ["is unreachable", unreachable, /eu could not be asked/, "eu"],
    ["cannot decrypt a secret", page({ undecryptable: [name] }), /cannot be decrypted/, name],
    ["has searched only some secrets", page({ isPartial: true }), /not searched/, "search:copies"],
    ["lacks the stolen names", page({ hasAllNames: false }), /may have no row/, "search:deleted"],
  ] as const) {
    it(`has a gap if a region ${what}, until ${word} is accepted`, async () => {
      regions.eu.ListExposures = response;
      assert.match(await gaps(), gap);
      assert.equal(await gaps(word), "");
    });
  }

  it("has a gap if the other regions cannot be listed", async () => {
    regions.us.ListRegions = unreachable;
    assert.match(await gaps(), /The other regions could not be asked/);
  });
});
