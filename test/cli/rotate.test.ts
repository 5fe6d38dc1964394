// What `secret rotate` and `rotation check` do with the objections that the server returns.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { CommandBench, type Asked } from "./command-bench.ts";
import { runInProcess } from "./in-process.ts";
import { baseEnvironment } from "./run-holdfast.ts";

const copy = { code: "copy", acceptAs: "job/URL" };
const objections: Record<string, object> = {
  open: copy,
  accepted: { ...copy, isAccepted: true },
  older: { ...copy, isAdvisory: true },
};

function answer(operation: string, { secretId }: Asked): Promise<object> {
  if (operation === "CheckPermissions") return Promise.resolve({ allowed: [true, true] });
  if (operation !== "CheckRotation") return Promise.resolve({});
  const verdict = secretId === "accepted" ? "works" : "fails";
  const objection = objections[String(secretId)];
  return Promise.resolve({ findings: [{ verdict, sentence: "job/URL holds a copy.", objection }] });
}

describe("an objection to a rotation", () => {
  let bench: CommandBench;
  const sent = () => bench.requests.find(([operation]) => operation === "RotateSecret")?.[1];

  before(async () => (bench = await CommandBench.open(answer)));
  after(() => bench[Symbol.asyncDispose]());

  it("makes secret rotate ask a person, who may decline", async () => {
    const words = ["secret", "rotate", "open"];
    const environment = { ...baseEnvironment, ...bench.environment };
    const { exitCode, stderr } = await runInProcess(words, environment, ["no\n"], "terminal");

    assert.equal(exitCode, 2);
    assert.match(stderr, /job\/URL holds a copy/);
    assert.equal(sent(), undefined);
  });

  it("is not mentioned once it is accepted", async () => {
    assert.doesNotMatch((await bench.holdfast("secret rotate accepted")).stderr, /job/);
  });

  it("in a restored region is passed over only with --force", async () => {
    for (const [flag, requireRelinked] of Object.entries({ "--yes": true, "--force": false })) {
      await bench.holdfast(`secret rotate accepted ${flag}`);
      assert.equal(Reflect.get(sent() ?? {}, "requireRelinked"), requireRelinked);
    }
  });

  it("makes rotation check say how to accept it, or that the schedule does not wait", async () => {
    assert.match((await bench.holdfast("rotation check open")).stderr, /--accept job\/URL/);
    assert.match((await bench.holdfast("rotation check older")).stderr, /does not wait/);
  });
});
