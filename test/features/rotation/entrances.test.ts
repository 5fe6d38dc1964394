// Each of our commands and pages that starts or repeats a rotation gets the objections first.
//
// The operation table says which operations can do so, and the sources say where they are called.
// A new operation or a new caller fails here until it has a row, and a test that the row names.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { after, before, describe, it } from "mocha";
import {
  operations,
  operationsOf,
  publicOperationNames,
  type PublicOperationName,
} from "../../../src/contract/operations.ts";
import { CommandBench, type Asked } from "../../cli/command-bench.ts";
import { runInProcess } from "../../cli/in-process.ts";
import { baseEnvironment } from "../../cli/run-holdfast.ts";

const exempt: Partial<Record<PublicOperationName, string>> = {
  CancelRotateSecret: "It ends a rotation.",
  AbandonRotation: "It ends a rotation.",
  AcceptObjections: "The scheduler judges the rotation that it releases.",
};

const starting = publicOperationNames.filter((name) => {
  const { kind, on } = operations[name];
  const isOfRotation =
    name.includes("Rotat") || operationsOf("Rotation").some((each) => each === name);
  return kind === "write" && on === "secret" && isOfRotation && exempt[name] === undefined;
});

/** The tests below run `commands`. Any other caller has a test of that title in that file. */
type Caller = { commands: readonly string[] } | { file: string; title: string };

const inConsole = (title: string): Caller => ({
  file: "test/console/rotation.slow.test.ts",
  title,
});

const callers: Partial<Record<PublicOperationName, Record<string, Caller>>> = {
  RotateSecret: {
    "src/cli/commands/rotate.ts": { commands: ["secret rotate"] },
    "src/cli/environment/rotation-setup.ts": {
      file: "test/cli/environment/rotation-oracle/later.slow.test.ts",
      title: "wait exactly while there is an objection",
    },
    "src/console/environment/rotate.tsx": inConsole(
      "sets up a rotation from the row of a variable",
    ),
    "src/console/rotation/objections.tsx": inConsole("asks before it rotates anyway"),
    "src/console/rotation/wizard.tsx": inConsole("shows an objection in the wizard"),
    "src/features/incidents/shared/rotate-exposed.ts": {
      file: "test/features/incidents/leaver-report.test.ts",
      title: "and names the objection",
    },
  },
  RetryRotation: {
    "src/cli/commands/rotate.ts": { commands: ["rotation retry"] },
    "src/console/rotation/objections.tsx": inConsole("asks before it retries despite an objection"),
  },
};

/** Lists the files of our clients that call the operation, and do not only ask if they may. */
function filesThatCall(operation: string): string[] {
  const method = operation.charAt(0).toLowerCase() + operation.slice(1);
  const call = new RegExp(
    `\\.${method}\\(|send\\("${method}"|(?:call|callWithGuard|useChange)\\((?:\\w+, )?"${operation}"|operation="${operation}"`,
  );
  return readdirSync("src", { recursive: true, encoding: "utf8" })
    .filter((path) => /^(?:agent|cli|console|features\/[^/]+\/shared)\/.*\.tsx?$/.test(path))
    .map((path) => `src/${path}`)
    .filter((path) => call.test(readFileSync(path, "utf8")))
    .sort();
}

function answer(operation: string, { secretId }: Asked): Promise<object> {
  if (operation === "CheckPermissions") return Promise.resolve({ allowed: [true, true] });
  if (operation !== "CheckRotation") return Promise.resolve({});
  const finding = { verdict: "fails", sentence: "It objects.", objection: { code: secretId } };
  return Promise.resolve({ findings: [finding] });
}

describe("the ways to start a rotation", () => {
  let bench: CommandBench;

  before(async () => (bench = await CommandBench.open(answer)));
  after(() => bench[Symbol.asyncDispose]());

  const wasSent = (name: string) => bench.requests.some(([operation]) => operation === name);

  function onTerminal(line: string, typed: string[]) {
    bench.requests.length = 0;
    const environment = { ...baseEnvironment, ...bench.environment };
    return runInProcess(line.split(" "), environment, typed, "terminal");
  }

  for (const operation of starting) {
    const known = callers[operation] ?? {};

    it(`through ${operation} all have a test`, () => {
      assert.deepEqual(filesThatCall(operation), Object.keys(known).sort());
      for (const caller of Object.values(known)) {
        if ("file" in caller) assert.ok(readFileSync(caller.file, "utf8").includes(caller.title));
      }
    });

    const commands = Object.values(known).flatMap((each) => ("file" in each ? [] : each.commands));
    for (const command of commands) {
      it(`include ${command}, which asks a person, who may decline`, async () => {
        const { exitCode, stderr } = await onTerminal(`${command} copy`, ["no\n"]);

        assert.equal(exitCode, 2);
        assert.match(stderr, /It objects/);
        assert.equal(wasSent(operation), false);
      });

      it(`include ${command}, which --force lets go on`, async () => {
        const { exitCode, stderr } = await onTerminal(`${command} copy --force`, []);

        assert.equal(exitCode, 0, stderr);
        assert.equal(wasSent(operation), true);
      });

      it(`include ${command}, which stops a script`, async () => {
        const { stderr } = await bench.holdfast(`${command} copy --yes`);

        assert.match(stderr, /It objects[^]*--force/);
        assert.equal(wasSent(operation), false);
      });
    }
  }

  it("do not hold rotation retry for the objection whose remedy is a retry", async () => {
    const { exitCode, stderr } = await onTerminal("rotation retry taken_back", []);

    assert.equal(exitCode, 0);
    assert.doesNotMatch(stderr, /It objects/);
  });
});
