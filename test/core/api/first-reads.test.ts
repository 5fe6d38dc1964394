import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { PublicOperationName } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { AuditGate } from "../../../src/core/api/audit-gate.ts";
import { ChainedLines, emptyChain, eventText } from "../../../src/core/audit/chain.ts";
import { mintToken } from "../../../src/core/crypto/credential-text.ts";
import { times } from "../../features/environments/shop.ts";
import { RecordedTrail } from "../../node/audit/recorded-trail.ts";
import { numberedEntropy } from "../../support/numbered-entropy.ts";
import { SetClock } from "../../support/set-clock.ts";
import { pipelineCalls } from "../../support/test-pipeline.ts";
import { administrator, assertRefused, callerOf, token } from "../services/service-node.ts";

const home = { region: "us-east-1", account: "000000000000" };
const sources = (count: number, version = 1, folder = "shop/prod") =>
  times(count, (at) => ({
    arn: `arn:aws:secretsmanager:us-east-1:000000000000:secret:${folder}/VARIABLE_${at}-AbCdEf`,
    versionId: token(version).padEnd(36, "0"),
  }));
const hundred = sources(100);

let clock: SetClock;
let trail: RecordedTrail;
let audit: AuditGate;
let counted: number;

function session(name: string, role = "app", person = "user/ci"): Principal {
  const named = (id: string) => ({ id, uniqueId: id, sessionsEnded: 0 });
  const dates = { issuedAt: clock.now(), expiresAt: clock.now() };
  return {
    ...administrator,
    arn: `arn:aws:sts::000000000000:assumed-role/${role}/${name}`,
    session: { name, role: named(`role/${role}`), begunBy: [named(person)], ...dates },
  };
}

/** Returns how many records were on disk by the time of the response. */
async function read(
  reads = hundred,
  principal = session("one"),
  operation: PublicOperationName = "GetEnvironment",
): Promise<number> {
  const before = trail.synced;
  await pipelineCalls({
    audit,
    rates: { admit: (_share, _call, further = 1) => void (counted += further) },
    call: (_operation, { subject = {} }) => {
      subject.reads = reads;
      return Promise.resolve({});
    },
  })(operation, { ...callerOf(clock), principal }, {});
  return trail.synced - before;
}

describe("the audit of a repeated read of an environment", () => {
  beforeEach(() => {
    [clock, trail, counted] = [new SetClock(), new RecordedTrail(), 0];
    const entropy = numberedEntropy("audit");
    audit = new AuditGate({ ...home, clock, entropy, trail, isCompact: true });
  });

  it("is one record of at most 10 kB, and one call for the rate limit", async () => {
    assert.deepEqual([await read(), counted], [101, 101]);
    assert.deepEqual([await read(sources(100), session("two")), counted], [1, 102]);
    const lines = new ChainedLines(emptyChain("n1/chain"));
    lines.add(eventText(trail.events.at(-1) ?? assert.fail()));
    assert.ok(lines.bytes.length < 10_000, `${lines.bytes.length} bytes`);
  });

  it("is in full for another version, role, person or hour", async () => {
    await read();
    assert.equal(await read(sources(100, 2)), 101);
    assert.equal(await read(hundred, session("one", "other")), 101);
    assert.equal(await read(hundred, session("one", "app", "user/other")), 101);
    clock.advance(3_599_999);
    assert.equal(await read(), 1);
    clock.advance(1);
    assert.equal(await read(), 101);
  });

  it("is in full above 64 kB, and for a name that must be masked", async () => {
    for (const reads of [
      sources(865),
      sources(1_000),
      sources(2, 1, mintToken(numberedEntropy("name")).token),
    ]) {
      await read(reads);
      assert.equal(await read(reads), reads.length + 1);
    }
    await read(sources(840));
    assert.equal(await read(sources(840)), 1);
  });

  it("does not apply to plans and reviews", async () => {
    await read();
    for (const operation of ["ChangeSecrets", "GetProposal"] as const) {
      assert.equal(await read(hundred, session("one"), operation), 101);
    }
  });

  it("records the sources once for 2,000 sessions that arrive together", async () => {
    await Promise.all(times(2_000, (at) => read(hundred, session(`s${at}`))));
    assert.equal(trail.synced, 2_100);
  });

  it("fails with a first read that is not durable, and then starts again", async () => {
    const recordFirst = trail.recordFirst.bind(trail);
    trail.recordFirst = async (...events) => {
      await new Promise(setImmediate);
      trail.isBreaking = events.length > 1;
      return recordFirst(...events);
    };
    await Promise.all(times(2, () => assertRefused(read(), "audit_unavailable")));
    Object.assign(trail, { recordFirst, isBreaking: false });
    assert.equal(await read(), 101);
  });
});
