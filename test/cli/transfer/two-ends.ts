// A region, a second node as AWS, and the command line between them. Call it inside `describe`.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before } from "mocha";
import { ampleLimits } from "../../../cluster/local/ample-limits.ts";
import { packageFolder } from "../../../src/base/package-folder.ts";
import { isShown, stepsBelow } from "../../system/readme-walk.ts";
import { holdfastProgram, runHoldfast } from "../run-holdfast.ts";
import { startRegion, type TestRegion } from "./stores.ts";

export function twoEnds() {
  const ends = {} as { region: TestRegion; aws: TestRegion; environment: Record<string, string> };

  before(async () => {
    ends.region = await startRegion();
    // The importer starts above this rate, and must slow down.
    const requestsPerSecond = { ...ampleLimits.requestsPerSecond, listSecretVersionIds: 2 };
    ends.aws = await startRegion({ ...ampleLimits, requestsPerSecond });
    ends.environment = { ...ends.region.environment, ...ends.aws.asAws };
  });

  after(async () => {
    await Promise.all([ends.region, ends.aws].map((each) => each[Symbol.asyncDispose]()));
  });

  /** Returns all that it printed. Every value in these tests that must not show has "hunter". */
  async function holdfast(line: string, exitCode = 0, more = {}): Promise<string> {
    const args = line.split(" ").map((word) => word.replace("FOLDER", ends.region.folder));
    const run = await runHoldfast(args, { environment: { ...ends.environment, ...more } });
    const printed = run.stderr + run.stdout;
    assert.equal(run.exitCode, exitCode, printed);
    assert.doesNotMatch(printed, /hunter/);
    return printed;
  }

  function file(name: string, content: object): void {
    writeFileSync(join(ends.region.folder, name), JSON.stringify(content));
  }

  async function valueOf(secretId: string, versionStage?: string, { client } = ends.region) {
    const { secretString, secretBinary = [] } = await client.getSecretValue({
      secretId,
      versionStage,
    });
    return secretString ?? Buffer.from(secretBinary);
  }

  async function followManual(
    heading: string,
    least: number,
    name = "import-export",
  ): Promise<void> {
    const page = readFileSync(join(packageFolder(), `docs/guides/${name}.md`), "utf8");
    const steps = stepsBelow(heading, page);
    assert.ok(steps.length >= least, `${steps.length} commands`);
    const prelude = `exec 2>&1; holdfast() { '${process.execPath}' '${holdfastProgram}' "$@"; }
      # Debian's AWS CLI is older than the variable.
      aws() { /usr/bin/aws --endpoint-url "\${AWS_ENDPOINT_URL:?}" "$@"; }`;
    for (const { command, shown } of steps) {
      const child = spawn("bash", ["--norc", "-c", `${prelude}\n${command}`], {
        cwd: ends.region.folder,
        env: { PATH: process.env["PATH"], ...ends.environment },
        stdio: ["ignore", "pipe", "inherit"],
      });
      const [printed] = await Promise.all([text(child.stdout), once(child, "close")]);
      assert.ok(isShown(shown, printed), `$ ${command}\n${printed}\ninstead of\n${shown}`);
      if (shown === "") assert.equal(child.exitCode, 0, printed);
    }
  }

  return { ends, holdfast, file, valueOf, followManual };
}
