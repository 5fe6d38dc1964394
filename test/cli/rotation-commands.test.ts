import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { serveRegion, token, type GrpcRegion } from "../support/grpc-region.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

const rotation = {
  name: "prod/db",
  enabled: true,
  state: "failed",
  step: "set",
  attempts: 2,
  problem: "The database did not answer.",
  dueDate: 1_767_254_400_000,
};
const moments = [
  { date: 1_767_168_000_000, attempt: 1, step: "create", outcome: "begun" },
  { date: 1_767_168_001_000, attempt: 1, step: "set", outcome: "failed", reason: "No \u001b[31m." },
];
const answers: Readonly<Record<string, object>> = {
  ListRotations: { rotations: [rotation] },
  DescribeRotation: {
    rotation,
    rotationLambdaArn: "arn:function",
    rotationRules: { automaticallyAfterDays: 30 },
    timelines: [{ versionId: "v2", purpose: "rotation", moments }],
  },
  CheckRotation: { passed: false, findings: [{ verdict: "fails", sentence: "It cannot log in." }] },
  RegisterRotationFunction: { arn: "arn:mine" },
};

const incomplete = {
  passed: true,
  complete: false,
  findings: [{ verdict: "untried", sentence: "No." }],
};

describe("holdfast rotation", () => {
  let region: GrpcRegion;
  let folder: string;
  const requests: [operation: string, request: object][] = [];

  before(async () => {
    region = await serveRegion((operation, _caller, request) => {
      requests.push([operation, request]);
      return Promise.resolve(
        "secretId" in request && request.secretId === "partly"
          ? incomplete
          : (answers[operation] ?? {}),
      );
    });
    folder = await mkdtemp(join(tmpdir(), "holdfast-cli-"));
    await writeFile(join(folder, "ca.pem"), region.ca);
  });

  beforeEach(() => {
    requests.length = 0;
  });

  after(async () => {
    await region[Symbol.asyncDispose]();
    await rm(folder, { recursive: true });
  });

  function holdfast(line: string): Promise<Run> {
    const environment = {
      HOLDFAST_ENDPOINT: region.endpoint,
      HOLDFAST_TOKEN: token,
      HOLDFAST_CA_FILE: join(folder, "ca.pem"),
    };
    return runHoldfast(line.split(" "), { environment });
  }

  it("lists what is due", async () => {
    const { stdout } = await holdfast("rotation list --failed --limit 5");

    assert.deepEqual(requests, [
      ["ListRotations", { failed: true, maxResults: 5 }],
      ["ListFolder", { maxResults: 0, prefix: "" }],
    ]);
    assert.match(stdout, /prod\/db +│ true +│ failed +│ set .* The database did not answer\./);
  });

  it("tells what happened, and lets nobody steer the terminal", async () => {
    const { stdout } = await holdfast("rotation show prod/db");

    assert.match(stdout, /^Schedule: +every 30 days$/m);
    assert.match(stdout, /^Next attempt: +2026-01-01T08:00:00.000Z$/m);
    assert.match(stdout, /attempt 1 {2}set {5}failed: No \\x1b\[31m\.$/m);
  });

  it("ends with 1 when a check found something", async () => {
    const { exitCode, stdout } = await holdfast("rotation check prod/db");

    assert.equal(exitCode, 1);
    assert.match(stdout, /fails +│ It cannot log in\./);
  });

  it("ends with 1 when a check is incomplete", async () => {
    const { exitCode, stdout } = await holdfast("rotation check partly");

    assert.equal(exitCode, 1);
    assert.match(stdout, /Complete.*false/);
  });

  it("registers a function with the authorities to trust for it", async () => {
    const trust = join(folder, "ca.pem");
    const { stdout } = await holdfast(`rotation function create mine --grpc h:1 --trust ${trust}`);

    const request = { name: "mine", grpc: "h:1", authorities: region.ca };
    assert.deepEqual(requests, [["RegisterRotationFunction", request]]);
    assert.match(stdout, /arn:mine/);
  });

  it("takes no file without a certificate", async () => {
    const { exitCode, stderr } = await holdfast(
      `rotation function create mine --grpc h:1 --trust ${import.meta.filename}`,
    );

    assert.equal(exitCode, 2);
    assert.match(stderr, /expected certificates in PEM/);
  });
});
