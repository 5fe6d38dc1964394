import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { storedSecretArn } from "../../../src/base/arn.ts";
import { epochMs } from "../../../src/base/ids.ts";
import {
  compareMarks,
  firstPlacement,
  grown,
  isKnownTo,
  withNewHome,
} from "../../../src/core/secrets/placement.ts";

const arn = storedSecretArn("arn:aws:secretsmanager:us-east-1:000000000000:secret:db-AbCdEf");
const first = firstPlacement(arn);
const toEurope = { home: "eu-west-1", copies: [] };

describe("the mark of a document", () => {
  it("is later with every change, and later still with another home", () => {
    const changed = grown(first, epochMs(1));
    const given = withNewHome(first, { ...toEurope, grantedBy: "us-east-1" });

    assert.ok(compareMarks(changed, first) > 0);
    assert.ok(compareMarks(given, changed) > 0);
  });

  it("differs when a region was given the secret and when it helped itself to it", () => {
    const given = withNewHome(first, { ...toEurope, grantedBy: "us-east-1" });
    const taken = withNewHome(first, { ...toEurope, grantedBy: "eu-west-1" });

    assert.notEqual(compareMarks(given, taken), 0);
    assert.equal(compareMarks(given, taken), -compareMarks(taken, given));
    assert.equal(isKnownTo(taken, given), false);
  });

  it("tells what the next home had heard of the one before, and what it had not", () => {
    const late = grown(first, epochMs(1));
    const successor = withNewHome(first, { ...toEurope, grantedBy: "eu-west-1" });

    assert.equal(isKnownTo(successor, first), true);
    assert.equal(isKnownTo(successor, late), false);
    assert.equal(isKnownTo(successor, undefined), true);
  });
});
