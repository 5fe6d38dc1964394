// Two protected regions of one real node each, set up as the runbook says.
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { readEnvFile } from "../../../cluster/local/env-file.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../../src/client/client.ts";
import { defaultBasePort } from "../../../src/contract/local/launch-order.ts";
import type { ConfigurationFile } from "../../../src/node/config/config.ts";
import { holdfastProgram, runHoldfast, type Run } from "../../cli/run-holdfast.ts";
import { ownHost, startNode, type InitializedNode } from "../../release/initialized-node.ts";
import { from, to } from "../../features/replication/protected-fleet.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { findingsOf, problemsIn, readinessProblemsIn, type CheckId, type Site } from "./drill.ts";
import { eventually } from "../../support/waiting.ts";

export class RunningNode {
  readonly dataDir: string;
  readonly host: string;
  readonly #args: readonly string[];
  #node: InitializedNode | undefined;

  constructor(folder: string, index: number, ...args: readonly string[]) {
    this.host = ownHost(10 + index);
    this.dataDir = join(folder, `node-${index}`);
    this.#args = [...args, "--advertise", this.host];
  }

  /** Stops it first if it runs. Flags and settings stay in its configuration. */
  async restart(
    flags: readonly string[] = [],
    settings?: Partial<ConfigurationFile>,
    env?: Readonly<Record<string, string>>,
  ): Promise<void> {
    await this.stop();
    if (settings !== undefined) {
      const file = join(this.dataDir, "config.json");
      const former = JSON.parse(readFileSync(file, "utf8")) as ConfigurationFile;
      writeFileSync(file, JSON.stringify({ ...former, ...settings }));
    }
    this.#node = await startNode(holdfastProgram, this.dataDir, [...this.#args, ...flags], env);
  }

  async stop(): Promise<void> {
    await this.#node?.[Symbol.asyncDispose]();
    this.#node = undefined;
  }

  get environment(): Readonly<Record<string, string>> {
    return readEnvFile(join(this.dataDir, "admin.env"));
  }
}

export class RunningSite implements Site, AsyncDisposable {
  readonly america: RunningNode;
  readonly europe: RunningNode;
  /** A second node of America, once it has been added. */
  readonly learner: RunningNode;
  /** Two more voters of America, once they have been added. */
  readonly voters: readonly [RunningNode, RunningNode];
  readonly folder: string;
  readonly receiver: WebhookReceiver;
  /** Default: that of America's administrator, which both regions accept. */
  token: string | undefined;
  readonly #resources: readonly AsyncDisposable[];

  private constructor(folder: AsyncDisposable & { path: string }, receiver: WebhookReceiver) {
    this.folder = folder.path;
    this.receiver = receiver;
    this.america = new RunningNode(folder.path, 1, "init", "--region", from);
    this.europe = new RunningNode(folder.path, 2, "init", "--region", to);
    this.learner = new RunningNode(folder.path, 3, "join");
    this.voters = [
      new RunningNode(folder.path, 4, "join"),
      new RunningNode(folder.path, 5, "join"),
    ];
    this.#resources = [receiver, folder];
  }

  static async create(): Promise<RunningSite> {
    return new RunningSite(await temporaryFolder(), await WebhookReceiver.start());
  }

  async start(): Promise<void> {
    const starting = [this.america, this.europe].map(async (region) => {
      await region.restart();
      await region.restart([], { rotation: { plainOnLoopback: true } });
    });
    await Promise.all(starting);
    using america = this.client();
    using own = new HoldfastClient(optionsFromEnvironment(this.europe.environment));
    await own.joinRegion({ ticket: (await america.inviteRegion({})).ticket ?? "" });
    await america.protectRegion({ to });
    await own.followIdentities({ region: from });
    using europe = this.client(to);
    await eventually(() =>
      europe.setStandIn({ region: from, enabled: true }).then(Boolean, () => false),
    );
  }

  addLearner(): Promise<void> {
    return this.#add(this.learner, `${from}-n2`, "--learner");
  }

  async addVoters(): Promise<void> {
    for (const [at, voter] of this.voters.entries()) await this.#add(voter, `${from}-n${3 + at}`);
  }

  async #add(node: RunningNode, ...words: readonly string[]): Promise<void> {
    const { stdout } = await this.holdfast(from, ["cluster", "add", ...words]);
    const [token = ""] = /\bhf[a-z]_\S+/.exec(stdout) ?? [];
    await node.restart([token]);
  }

  async metrics(): Promise<string> {
    const { HOLDFAST_TOKEN = "", HOLDFAST_CA_FILE = "" } = this.environment(from);
    const options = {
      ca: readFileSync(HOLDFAST_CA_FILE),
      headers: { authorization: `Bearer ${HOLDFAST_TOKEN}` },
    };
    const request = get(`https://${this.america.host}:${defaultBasePort + 1}/metrics`, options);
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return text(response);
  }

  environment(region: string): Readonly<Record<string, string>> {
    const HOLDFAST_TOKEN = this.token ?? this.america.environment["HOLDFAST_TOKEN"] ?? "";
    return { ...(region === from ? this.america : this.europe).environment, HOLDFAST_TOKEN };
  }

  client(region: string = from): HoldfastClient {
    return new HoldfastClient(optionsFromEnvironment(this.environment(region)));
  }

  holdfast(region: string, words: readonly string[]): Promise<Run> {
    return runHoldfast(words, { environment: this.environment(region) });
  }

  async problems(check: CheckId): Promise<string> {
    if (check.startsWith("readiness/")) {
      using client = this.client();
      const readiness = await client.checkReadiness({ to });
      const isUnreachable = readiness.findings.some(({ kind }) => kind === "unreachable");
      // After a restart, until the link is back.
      if (isUnreachable && check !== "readiness/unreachable") return "not checked";
      return readinessProblemsIn(readiness, check);
    }
    const words = check.startsWith("node/") ? ["--data-dir", this.america.dataDir] : [];
    return problemsIn(
      await findingsOf(this.holdfast(from, ["doctor", "-o", "json", ...words])),
      check,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(
      [this.america, this.europe, this.learner, ...this.voters].map((each) => each.stop()),
    );
    for (const each of this.#resources) await each[Symbol.asyncDispose]();
  }
}
