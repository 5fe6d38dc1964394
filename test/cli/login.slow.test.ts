import assert from "node:assert/strict";
import { chmodSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { token } from "../support/grpc-region.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { CommandBench } from "./command-bench.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";
import { TerminalSession } from "./terminal-session.ts";

describe("login and profiles", () => {
  let prod: CommandBench;
  let staging: CommandBench;
  let home: TemporaryFolder;
  let file: string;

  before(async () => {
    const open = (name: string) =>
      CommandBench.open((_operation, _request, { principal }) =>
        Promise.resolve({ arn: principal.arn, secretString: name }),
      );
    [prod, staging] = await Promise.all([open("prod"), open("staging")]);
  });
  after(() => Promise.all([prod, staging].map((bench) => bench[Symbol.asyncDispose]())));
  beforeEach(async () => {
    home = await temporaryFolder();
    file = join(home.path, "holdfast", "profiles.json");
  });
  afterEach(() => home[Symbol.asyncDispose]());

  function holdfast(line: string, variables = {}, stdin?: string): Promise<Run> {
    const environment = { XDG_CONFIG_HOME: home.path, ...variables };
    return runHoldfast(line.split(" "), { environment, stdin });
  }

  function flagsOf({ environment }: CommandBench): string {
    const caFile = relative(".", environment.HOLDFAST_CA_FILE);
    return `--endpoint ${environment.HOLDFAST_ENDPOINT} --ca-file ${caFile}`;
  }

  async function login(name: string, bench: CommandBench): Promise<void> {
    const run = await holdfast(`login --profile ${name} ${flagsOf(bench)}`, {}, `${token}\n`);
    assert.deepEqual([run.exitCode, run.stderr], [0, ""]);
  }

  const get = "secret get db --value-only";

  it("prompts for the token without showing it, and stores it privately", async () => {
    const environment = { XDG_CONFIG_HOME: home.path };
    await using terminal = TerminalSession.holdfast(`login ${flagsOf(prod)}`, environment);
    await terminal.shows(/Token \(hidden\): /);
    terminal.type(`${token}\r`);

    assert.equal(await terminal.exitCode, 0);
    assert.match(terminal.text, /Logged in to .* as arn:aws:iam::\d+:user\/administrator/);
    assert.ok(!terminal.raw.includes(token));
    assert.deepEqual(readdirSync(dirname(file)), ["profiles.json"]);
    assert.equal(statSync(file).mode & 0o777, 0o600);
    assert.ok(readFileSync(file, "utf8").includes(`"${prod.environment.HOLDFAST_CA_FILE}"`));
    assert.equal((await holdfast(get)).stdout, "prod");
  });

  it("gives the profile to run, and not its token to the program", async () => {
    await login("prod", prod);

    const { stdout } = await holdfast("run --no-mask --env VALUE=db -- env");

    assert.match(stdout, /^VALUE=prod$/m);
    assert.ok(!stdout.includes(token));
  });

  it("stores nothing for a token that the server rejects", async () => {
    const run = await holdfast(`login ${flagsOf(prod)}`, {}, "hft_wrong\n");

    assert.deepEqual([run.exitCode, existsSync(file)], [1, false]);
  });

  it("keeps concurrent logins, and chooses by option, variable and current profile", async () => {
    await Promise.all([login("prod", prod), login("staging", staging)]);
    await holdfast("profile use prod");

    const runs = await Promise.all([
      holdfast(get),
      holdfast(get, { HOLDFAST_PROFILE: "staging" }),
      holdfast(`${get} --profile prod`, { HOLDFAST_PROFILE: "staging" }),
    ]);
    const { stdout } = await holdfast("profile list -o json");

    assert.deepEqual(
      runs.map((run) => run.stdout),
      ["prod", "staging", "prod"],
    );
    assert.equal((JSON.parse(stdout) as { Profiles: unknown[] }).Profiles.length, 2);
    assert.ok(!stdout.includes(token));
  });

  it("lets variables win over all but --profile, and sends its token elsewhere only if named", async () => {
    await login("prod", prod);

    const [variables, named, flagged, wrongToken, unnamed, flags] = await Promise.all([
      holdfast(get, staging.environment),
      holdfast(get, { ...staging.environment, HOLDFAST_PROFILE: "prod" }),
      holdfast(`${get} --profile prod`, staging.environment),
      holdfast(get, { HOLDFAST_TOKEN: "hft_wrong" }),
      holdfast(`${get} ${flagsOf(staging)}`),
      holdfast(`${get} ${flagsOf(staging)} --profile prod`),
    ]);

    assert.deepEqual([variables.stdout, variables.stderr], ["staging", ""]);
    assert.deepEqual([flagged.stdout, flagged.stderr], ["prod", ""]);
    assert.equal(named.stdout, "staging");
    assert.match(named.stderr, /^Warning: HOLDFAST_ENDPOINT .* overrides the profile "prod"/);
    assert.match(wrongToken.stderr, /UnrecognizedClientException/);
    assert.match(unnamed.stderr, /add --profile prod to send its token to/);
    assert.deepEqual([unnamed.exitCode, flags.stdout], [2, "staging"]);
  });

  it("warns when a variable replaces the token of HOLDFAST_PROFILE", async () => {
    await login("prod", prod);

    const { stderr } = await holdfast(get, {
      HOLDFAST_PROFILE: "prod",
      HOLDFAST_TOKEN: "hft_other",
    });

    assert.match(stderr, /^Warning: HOLDFAST_TOKEN overrides the token of the profile "prod"/);
  });

  it("forgets the token at logout, and needs only a token to log in again", async () => {
    await login("prod", prod);

    await holdfast("logout");
    assert.ok(!readFileSync(file, "utf8").includes(token));
    assert.match((await holdfast(get)).stderr, /^The profile "prod" is logged out: run/);
    await holdfast("login", {}, token);
    assert.equal((await holdfast(get)).stdout, "prod");
    await holdfast("profile delete prod");
    assert.match((await holdfast(`${get} --profile prod`)).stderr, /^There is no profile "prod"/);
  });

  it("rejects a file that others can read or that is damaged, and leaves it alone", async () => {
    await login("prod", prod);
    chmodSync(file, 0o644);
    assert.match((await holdfast(get)).stderr, /run: chmod 600 /);

    chmodSync(file, 0o600);
    writeFileSync(file, `{"token": ${token}`);
    const [again, complete] = await Promise.all([
      holdfast(`login ${flagsOf(prod)}`, {}, token),
      holdfast(get, staging.environment),
    ]);

    assert.match(again.stderr, /the file is damaged/);
    assert.ok(!again.stderr.includes(token.slice(0, 6)));
    assert.equal(readFileSync(file, "utf8"), `{"token": ${token}`);
    assert.equal(complete.stdout, "staging");
  });
});
