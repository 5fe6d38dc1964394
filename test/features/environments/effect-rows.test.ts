// What clients make of an effect: when they need consent, what they warn of, and what they share.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  breakMessage,
  effectRows,
  lockedOutIn,
  sharesToOffer,
} from "../../../src/features/environments/shared/effect.ts";
import { findHazards } from "../../../src/features/environments/shared/effect-hazards.ts";
import { findQuestion, noConsent } from "../../../src/contract/consent.ts";
import type { BatchEffect, EnvironmentEffect } from "../../../src/generated/public-contract.ts";

const source = "keys/MAIL";
const share = { folder: "dev/", source };
const ann = { principal: "user/ann", source, isLiftedByShare: true };
const changed = { name: "URL", change: "changed", cut: [], staysWith: [] };

const cut = { ...changed, cut: [{ name: "dev/db", isRotated: true }] };

function wordFor(effect: BatchEffect, shares = [] as (typeof share)[]) {
  return findQuestion(findHazards(effect, shares), noConsent)?.word;
}

function inDev(findings: Partial<EnvironmentEffect>): BatchEffect {
  const none = {
    variables: [],
    problems: [],
    runProblems: [],
    protectionProblems: [],
    newSources: [],
    lockedOut: [],
    movedDatabases: [],
    unusedShares: [],
    openingShares: [],
    leftovers: [],
    endedTokens: [],
    endedSyncs: [],
    endedShares: [],
    toCreateAgain: [],
    syncs: [],
  };
  return { environments: [{ folders: ["dev/"], ...none, ...findings }] };
}

describe("an effect, as a client shows it", () => {
  it("needs no consent for a new source that every reader may read", () => {
    assert.deepEqual(findHazards(inDev({ variables: [changed], newSources: [{ source }] })), []);
  });

  for (const [what, effect] of Object.entries({
    "a break": inDev({ problems: ["URL"] }),
    "a break of run alone": inDev({ runProblems: ["NODE_OPTIONS"] }),
    "a break of a hidden environment": { environments: [], hiddenBreaks: 1 },
    "a lock-out": inDev({ lockedOut: [ann] }),
    "lock-outs beyond the limit": inDev({ lockedOut: [ann], omittedLockOuts: 1 }),
    "a new source with unchecked readers": inDev({
      newSources: [{ source }],
      hasUncheckedReaders: true,
    }),
    "a new source that a hidden environment may inherit": {
      ...inDev({ newSources: [{ source }] }),
      hiddenEnvironments: 1,
    },
    "a cut reference to a rotated login": inDev({ variables: [cut] }),
    "a moved database": inDev({ movedDatabases: ["URL connects to another address"] }),
    "a hidden sync that selects by name": { environments: [], hiddenSyncCrossings: 1 },
  })) {
    it(`needs consent for ${what}`, () => {
      assert.equal(findHazards(effect).length, 1);
    });
  }

  for (const [what, effect] of Object.entries({
    "a hidden environment": { environments: [], hiddenEnvironments: 1 },
    "an environment beyond the limit": { environments: [], omittedEnvironments: 1 },
    "an unreadable value": inDev({ uncheckedValues: 1 }),
  })) {
    it(`says that ${what} was not checked`, () => {
      assert.match(JSON.stringify(effectRows(effect)), /not checked/);
    });
  }

  it("lets a preview override the login that it inherits", () => {
    const variables = [{ ...cut, change: "moved" }];
    assert.deepEqual(findHazards(inDev({ folders: ["shop/previews/12/"], variables })), []);
  });

  it("says the same hazard of several previews once", () => {
    const environments = ["shop/previews/1/", "shop/previews/2/"].flatMap(
      (folder) => inDev({ folders: [folder], problems: ["URL"] }).environments,
    );
    assert.deepEqual(
      findHazards({ environments }).map(({ message }) => message),
      ["2 previews in shop/previews/ would no longer resolve: URL."],
    );
  });

  it("shows a reviewer the variable that follows a proposed one", () => {
    const effect = inDev({ variables: [{ ...changed, name: "HOST" }, changed] });
    const [row] = effectRows(effect, { own: ["dev/"], reviewed: [{ name: "dev/HOST" }] });
    assert.equal(row?.text, "URL changes");
  });

  it("needs the name of a protected environment, unless a planned share solves its problem", () => {
    const effect = inDev({
      isProtected: true,
      protectionProblems: [{ message: "it needs", source }],
    });
    assert.equal(wordFor(effect), "dev");
    assert.equal(wordFor(effect, [share]), undefined);
  });

  it("needs a fixed word for a protected environment that the user may not see", () => {
    assert.equal(wordFor({ environments: [], unlistedProtectedBreaks: 1 }), "override");
  });

  it("has a message for a break", () => {
    assert.match(String(breakMessage(inDev({ problems: ["URL"] }))), /In dev\/: URL/);
  });

  it("drops a lock-out that a planned share lifts", () => {
    assert.deepEqual(lockedOutIn(inDev({ lockedOut: [ann] }), { shares: [share] }), []);
  });

  it("keeps a lock-out that no share lifts", () => {
    const effect = inDev({ lockedOut: [{ ...ann, isLiftedByShare: false }] });
    assert.deepEqual(lockedOutIn(effect, { shares: [share] }), ["user/ann"]);
  });

  for (const field of ["folder", "source"]) {
    it(`keeps a lock-out if the planned share has another ${field}`, () => {
      const shares = [{ ...share, [field]: "other/" }];
      assert.deepEqual(lockedOutIn(inDev({ lockedOut: [ann] }), { shares }), ["user/ann"]);
    });
  }

  it("offers a share only for a lock-out that it would lift", () => {
    const denied = { ...ann, source: "keys/SMS", isLiftedByShare: false };
    assert.deepEqual(sharesToOffer(inDev({ lockedOut: [ann, denied] })), [share]);
  });
});
