import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import { emptyChain, readLink } from "../../../src/core/audit/chain.ts";
import { linkAfter } from "./link-after.ts";
import type { CommittedHead } from "../../../src/core/audit/verify-trail.ts";
import { textOf, utf8 } from "../../../src/base/bytes.ts";
import { anEvent, MemoryFolder, openTrail, signer, verify } from "./example-trail.ts";

/** Three files of three records. */
let files: ReadonlyMap<string, Uint8Array>;
let head: CommittedHead;
before(async () => {
  const folder = new MemoryFolder();
  const trail = await openTrail(folder, { fileBytes: 1_700 });
  for (let each = 1; each <= 9; each += 1) await trail.recordFirst(anEvent(String(each)));
  files = folder.files;
  head = { nodeId: "n1", ...trail.head };
  assert.deepEqual(
    [...files.values()].map((file) => linesOf(file).length),
    [3, 3, 3],
  );
});

const nameOf = (number: number): string => `audit-n1-0000000${number}.jsonl`;

function linesOf(file: Uint8Array | undefined): readonly string[] {
  return (textOf(file ?? new Uint8Array()) ?? "").split("\n").slice(0, -1);
}

/** The trail with other content in one of its files; without the file, if there is none. */
function changed(
  number: number,
  change: (file: Uint8Array) => Uint8Array | undefined,
): ReadonlyMap<string, Uint8Array> {
  const copy = new Map(files);
  const content = change(files.get(nameOf(number)) ?? assert.fail("there is no such file"));
  if (content === undefined) copy.delete(nameOf(number));
  else copy.set(nameOf(number), content);
  return copy;
}

function withLines(change: (lines: readonly string[]) => readonly string[]) {
  return (file: Uint8Array): Uint8Array =>
    utf8(
      change(linesOf(file))
        .map((line) => `${line}\n`)
        .join(""),
    );
}

async function problemOf(
  changedFiles: ReadonlyMap<string, Uint8Array>,
  heads?: readonly CommittedHead[],
): Promise<string | undefined> {
  const { problem } = await verify({ files: new Map(changedFiles) }, heads);
  return problem && [problem.file, problem.line, problem.sentence].filter(Boolean).join(": ");
}

describe("verifyTrail", () => {
  it("accepts a trail as it was written, and what the region has committed of it", async () => {
    assert.equal(await problemOf(files), undefined);
    assert.equal(await problemOf(files, [head]), undefined);
  });

  it("finds a change of any byte, at its record", async () => {
    const { length = 0 } = files.get(nameOf(2)) ?? {};
    for (let at = 0; at < length; at += 7) {
      const problem = await problemOf(
        changed(2, (file) => file.map((byte, place) => (place === at ? byte ^ 1 : byte))),
      );
      const line = linesOf(files.get(nameOf(2))).reduce(
        (found, text, index) =>
          found.end > at ? found : { end: found.end + text.length + 1, index },
        { end: 0, index: 0 },
      );
      assert.match(problem ?? "", new RegExp(`^${nameOf(2)}: ${line.index + 1}: `), `byte ${at}`);
    }
  });

  it("finds the first record after one that was taken out, or changed places", async () => {
    const without = changed(
      2,
      withLines(([one = "", , three = ""]) => [one, three]),
    );
    assert.match(
      (await problemOf(without)) ?? "",
      /2\.jsonl: 2: record 6 does not follow record 4/,
    );

    const swapped = changed(
      2,
      withLines(([one = "", two = "", three = ""]) => [two, one, three]),
    );
    assert.match(
      (await problemOf(swapped)) ?? "",
      /2\.jsonl: 1: record 5 does not follow record 3/,
    );
  });

  it("finds a file that is missing in the middle, at the beginning, and at the end", async () => {
    const gone = (): undefined => undefined;
    assert.match((await problemOf(changed(2, gone))) ?? "", /record 7 does not follow record 3/);
    assert.match((await problemOf(changed(1, gone))) ?? "", /the records before 4 are missing/);
    assert.equal(await problemOf(changed(3, gone)), undefined, "nothing in the files tells");
    const known = await problemOf(changed(3, gone), [head]);
    assert.match(
      known ?? "",
      /the region committed 9 records, but the audit log ends after record 6/,
    );
  });

  it("finds a trail that was cut anywhere, by itself or by what the region knows", async () => {
    const { length = 0 } = files.get(nameOf(3)) ?? {};
    for (let at = 0; at < length; at += 97) {
      assert.ok(
        await problemOf(
          changed(3, (file) => file.subarray(0, at)),
          [head],
        ),
        `cut at ${at}`,
      );
    }
  });

  it("counts how far the trail is signed, and finds what somebody without the key wrote", async () => {
    const folder = new MemoryFolder();
    const trail = await openTrail(folder, { fileBytes: 1_700 });
    for (let each = 1; each <= 9; each += 1) {
      await trail.recordFirst(anEvent(String(each)));
      if (each % 4 === 0) await trail.sign(signer, 100 + each);
    }
    await trail.sign(signer, 110);
    await trail.sign(signer, 110);
    trail.record(anEvent("late"));
    await trail.close();

    const { records, signedSeq, problem } = await verify(folder, [], signer.isSigned);
    assert.deepEqual([records, signedSeq, problem], [13, 11, undefined]);
    assert.equal((await verify(folder)).signedSeq, 0, "nobody could look");

    // The whole chain anew, from a record that says something else, with the signatures there were.
    let at = emptyChain(trail.head.chainId);
    const remade = [...folder.files].map(([name, file]) => {
      const lines = linesOf(file).map((line) => {
        const text = `${line.replace(/,"chainId":.*$/, "")}}`.replace('"word":"6"', '"word":"7"');
        const linked = linkAfter(at, text);
        at = linked.head;
        return linked.line;
      });
      return [name, utf8(lines.join(""))] as const;
    });
    const files = new Map(remade);
    assert.equal((await verify({ files })).problem, undefined, "the chain itself holds");
    const found = await verify({ files }, [], signer.isSigned);
    assert.match(found.problem?.sentence ?? "", /^record 10 has an invalid signature/);
    assert.equal(found.signedSeq, 4);
  });

  it("finds a record that was replaced, with all after it made anew, by what the region knows", async () => {
    const remade = changed(3, (file) => {
      const [first = "", ...rest] = linesOf(file);
      const place = readLink(first) ?? assert.fail("it is no record");
      let at = { chainId: place.chainId, seq: place.seq, hash: place.hash };
      const lines = rest.map(() => {
        const linked = linkAfter(at, '{"eventName":"Nothing"}');
        at = linked.head;
        return linked.line;
      });
      return utf8([`${first}\n`, ...lines].join(""));
    });

    assert.equal(await problemOf(remade), undefined, "the chain itself holds");
    assert.match(
      (await problemOf(remade, [head])) ?? "",
      /3: record 9 is not the one .* committed/,
    );
  });

  it("finds that another trail lies in the place of one that the region knows", async () => {
    const { line } = linkAfter(emptyChain("n1/other"), '{"eventName":"StartNode"}');
    const other = new Map([[nameOf(1), utf8(line)]]);

    assert.equal(await problemOf(other), undefined);
    assert.match((await problemOf(other, [head])) ?? "", /9 records of a chain that is missing/);
  });

  it("believes no text inside a record that looks like the end of one", () => {
    const { line } = linkAfter(emptyChain("n1/a"), JSON.stringify({ userAgent: "x" }));
    const forged = JSON.stringify({ userAgent: line.trim() });
    const outer = linkAfter(emptyChain("n1/b"), forged).line.trim();

    assert.equal(readLink(outer)?.chainId, "n1/b");
    assert.equal(readLink(forged), undefined);
  });
});
