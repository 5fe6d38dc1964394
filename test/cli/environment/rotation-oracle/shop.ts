// An application with one rotated login, and what its administrator and its owner can do and see.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { ReleasedBuild } from "../../../release/released-build.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../../../src/client/client.ts";
import type { MovableClock } from "../../../support/movable-clock.ts";
import { eventually, hangMs } from "../../../support/waiting.ts";
import { runHoldfast, type Run } from "../../run-holdfast.ts";
import { nodeDriver } from "./drivers.ts";
import { prod, type Hazard } from "./later-steps.ts";
import type { Server } from "./servers.ts";

export const login = `${prod}DATABASE_LOGIN`;
export const minuteMs = 60_000;
export const firstPassword = "Tr0ub4dor-and-3-horses";

export type Program = Pick<Hazard, "folder" | "variable">;
export const mainProgram: Program = { folder: prod, variable: "DATABASE_URL" };

type Environment = Readonly<Record<string, string>>;

export interface Check {
  readonly exitCode: number | null;
  /** The code and the name of each open objection, sorted and without repetitions. */
  readonly objections: readonly string[];
}

interface Finding {
  readonly Verdict: string;
  readonly Sentence: string;
  readonly Objection?: { readonly Code: string; readonly AcceptAs?: string };
}

export class Shop implements Disposable {
  readonly #database: Server;
  readonly #clock: MovableClock;
  readonly #administrator: Environment;
  readonly #client: HoldfastClient;
  #ownersToken = "";

  constructor(database: Server, clock: MovableClock, administrator: Environment) {
    this.#database = database;
    this.#clock = clock;
    this.#administrator = administrator;
    const options = optionsFromEnvironment(administrator);
    this.#client = new HoldfastClient({ ...options, deadlineMs: hangMs });
  }

  /** Creates the owner, and an environment whose port another environment can override. */
  async create(release?: ReleasedBuild): Promise<void> {
    // The server of an old release takes only that release's library and command.
    const env = this.#administrator;
    using old = release && new release.HoldfastClient(optionsFromEnvironment(env));
    const client = old ?? this.#client;
    const administer = (line: string): Promise<unknown> =>
      release
        ? promisify(execFile)(process.execPath, [release.cli, ...line.split(" ")], { env })
        : this.administer(line);
    const { port, superuser } = this.#database;
    await this.#database.reset(firstPassword);
    await client.createSecret({ name: "admin/postgres", secretString: superuser });
    const url = `postgres://shop:${firstPassword}@127.0.0.1:{{holdfast:./SERVER_PORT}}/shop`;
    await administer(`env create ${prod} --yes`);
    await administer(`set -e ${prod} SERVER_PORT=${port} DATABASE_URL=${url} --yes`);
    const principal = "user/owner";
    await client.createPrincipal({ principal });
    await administer(`access grant ${principal} manage shop/`);
    await administer(`access grant ${principal} read jobs/ admin/`);
    await administer(`access grant ${principal} list listed/`);
    const { token } = await client.createToken({ principal });
    this.#ownersToken = token ?? assert.fail("The owner got no token.");
  }

  get ownersEnvironment(): Environment {
    return { ...this.#administrator, HOLDFAST_TOKEN: this.#ownersToken };
  }

  /** Runs a command that must succeed, and returns its output. */
  async administer(line: string): Promise<string> {
    const run = await runHoldfast(line.split(" "), { environment: this.#administrator });
    assert.equal(run.exitCode, 0, `${line}: ${run.stdout}${run.stderr}`);
    return run.stdout;
  }

  /** The owner runs `rotation setup`, which must exit with this code. */
  async setUp(exitCode: number, flags: string): Promise<void> {
    const line = `rotation setup DATABASE_URL -e ${prod} --yes ${flags}`;
    const run = await this.#runAsOwner(line);
    assert.equal(run.exitCode, exitCode, `${line}: ${run.stdout}${run.stderr}`);
  }

  /** The owner runs `rotation check`. A failure that is no objection is listed by its message. */
  async check(): Promise<Check> {
    const { exitCode, stdout } = await this.#runAsOwner(`rotation check ${login} -o json`);
    const { Findings } = JSON.parse(stdout) as { Findings: Finding[] };
    const objections = Findings.filter(({ Verdict }) => Verdict === "fails").map(
      ({ Objection, Sentence }) =>
        Objection ? [Objection.Code, Objection.AcceptAs].join(" ").trim() : Sentence,
    );
    return { exitCode, objections: [...new Set(objections)].sort() };
  }

  #runAsOwner(line: string): Promise<Run> {
    return runHoldfast(line.split(" "), { environment: this.ownersEnvironment });
  }

  /** Returns the warnings and errors of `doctor` that name the login, one on each line. */
  async doctor(): Promise<string> {
    const environment = this.#administrator;
    const { stdout } = await runHoldfast(["doctor", "-o", "json"], { environment });
    const { Findings } = JSON.parse(stdout) as { Findings: { Status: string; Message: string }[] };
    return Findings.filter(({ Status, Message }) => Status !== "ok" && Message.includes(login))
      .map(({ Status, Message }) => `${Status}: ${Message}`)
      .join("\n");
  }

  async password(): Promise<string> {
    const { secretString } = await this.#client.getSecretValue({ secretId: login });
    return (JSON.parse(String(secretString)) as { password: string }).password;
  }

  async urlOf({ folder, variable }: Program): Promise<URL> {
    return new URL(await this.administer(`get ${variable} -e ${folder}`));
  }

  /**
   * A pooler's open connections would hide that the server rejects the pooler's password, so the
   * program's user and password must work at the server too.
   */
  async assertLogsIn(program: Program): Promise<void> {
    const url = await this.urlOf(program);
    for (const port of new Set([this.#database.port, url.port])) {
      url.port = port;
      await assert.doesNotReject(
        nodeDriver.query("postgres", [url.href], "SELECT 1"),
        `${program.folder}${program.variable} is locked out.`,
      );
    }
  }

  /** The time until the next scheduled rotation. It is negative while that rotation waits. */
  async dueInMs(): Promise<number> {
    await this.#untilNoRotationRuns();
    const { rotation } = await this.#client.describeRotation({ secretId: login });
    assert.ok(rotation?.dueDate, "No rotation is scheduled.");
    return rotation.dueDate - this.#clock.now();
  }

  /**
   * Skips to a minute after the rotation is due, or by a minute if it waits. Resolves when the
   * password is no longer `password`, or when the output of `doctor` matches `excuse`.
   */
  async passDueTime(password: string, excuse?: RegExp): Promise<void> {
    this.#clock.advance(Math.max(0, await this.dueInMs()) + minuteMs);
    let said = "";
    await eventually(
      async () => {
        if ((await this.password()) !== password) return true;
        said = await this.doctor();
        return excuse?.test(said) === true;
      },
      () => `the login did not rotate, and doctor says "${said}"`,
    );
    await this.#untilNoRotationRuns();
  }

  #untilNoRotationRuns(): Promise<void> {
    return eventually(async () => {
      const { rotation } = await this.#client.describeRotation({ secretId: login });
      return rotation?.state !== "running";
    });
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}
