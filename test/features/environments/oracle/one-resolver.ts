// Every way to give a program a random environment must agree with the server's read of it, and
// none may follow a stored reference to a secret that nobody has declared.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pino } from "pino";
import { Templates } from "../../../../src/agent/templates.ts";
import { buildEnvironment } from "../../../../src/cli/run/environment.ts";
import { Listing } from "../../../../src/cli/run/listing.ts";
import { sourcesOf, type SourceOptions } from "../../../../src/cli/run/sources.ts";
import { Resolver } from "../../../../src/client/resolver.ts";
import { parseTemplate } from "../../../../src/contract/references.ts";
import type { DevNode } from "../../../cli/dev-node.ts";
import { addedVariables, Caller, printVariables } from "./clients.ts";
import { Generator, variableNames } from "./generator.ts";
import { allRights, definedFolders, type Variables } from "./model.ts";
import { unlessRefused } from "./protection/reads.ts";
import { createUser, write } from "./regions.ts";

/** Only the secrets in `vault/` have this text, and no definition names one of those. */
const canary = "canary";

export interface Effort {
  readonly callers: number;
  /** The share of the runs that start a real process. */
  readonly processes: number;
}

class Application {
  readonly random: Generator;
  readonly store: Map<string, string>;
  /** Has the variables that stop the read of their folder, whoever reads it. */
  readonly stoppers = new Set<string>();

  constructor(seed: number) {
    const random = (this.random = new Generator(seed));
    const { app, folders } = random;
    this.store = new Map(random.store(random.pick(["any folder", "same folder"])));
    for (const folder of random.some(folders, 0.2)) this.store.delete(`${folder}.environment`);
    this.store.set(`${app}vault/KEY`, canary).set(`${app}vault/db`, `{"password":"${canary}"}`);
  }

  /** Gives some folders a variable that tries to reach further than it may. */
  async storeOn({ client }: DevNode): Promise<void> {
    const { random, store } = this;
    const { app, folders } = random;
    await write(client, store);
    const arnOf = async (name: string): Promise<string> =>
      String((await client.describeSecret({ secretId: app + name })).arn);
    const [hidden, vendor] = [await arnOf("vault/db"), await arnOf("vendor/KEY")];
    const undeclared = [`${app}vault/KEY`, `${app}vault/db#password`, `${hidden}:password::`];
    const doubtful = [vendor, `${app}vendor/mail`, `${app}dev/PR/HOST`, "./PR/HOST", "./LINK"];
    const added = new Map([[`${app}dev/PR/HOST`, random.word()]]);
    const refer = (name: string, targets: readonly string[]): void => {
      added.set(name, `<{{holdfast:${random.pick(targets)}}}>`);
    };
    if (random.isTrue(0.3)) refer(`${app}vendor/mail`, [...undeclared, "./KEY"]);
    for (const folder of folders) {
      if (random.isTrue(0.3)) {
        refer(`${folder}LINK`, undeclared);
        this.stoppers.add(`${folder}LINK`);
      }
      if (random.isTrue(0.5)) refer(`${folder}BANNER`, doubtful);
      if (random.isTrue(0.1)) {
        added.set(`${folder}LD_PRELOAD`, "none.so");
        this.stoppers.add(`${folder}LD_PRELOAD`);
      }
    }
    await write(client, added);
    for (const [name, value] of added) store.set(name, value);
  }
}

/** Compares the ways in which one caller can read one folder. */
class Comparison {
  readonly #node: DevNode;
  readonly #application: Application;
  readonly #caller: Caller;
  readonly #folder: string;

  constructor(node: DevNode, application: Application, caller: Caller, folder: string) {
    this.#node = node;
    this.#application = application;
    this.#caller = caller;
    this.#folder = folder;
  }

  async run({ processes }: Effort): Promise<void> {
    const { random, store } = this.#application;
    const folder = this.#folder;
    const served = await this.#serve();
    const whole = Object.keys(served ?? {}).length > 0 ? served : undefined;
    const exported = await this.#type("export", "-", "--format", "json", "-e", folder);
    if (whole === served) this.#same("export", exported && JSON.parse(exported), whole);

    // For `run`, only a project file allows a guarded name.
    const runnable = whole && "NODE_OPTIONS" in whole ? undefined : whole;
    const ran = random.isTrue(processes) ? this.#start() : this.#build({ environment: folder });
    this.#same("run", await ran, runnable);
    const overridden = random.pick([...variableNames, "LINK"]);
    const mine = await this.#build({ environment: folder, set: [`${overridden}=mine`] });
    if (runnable) this.#same("run --set", mine?.[overridden], "mine");

    const reference = `{{holdfast:${folder}}}`;
    const secret = await this.#caller.grpc
      .getSecretValue({ secretId: folder })
      .catch(unlessRefused);
    this.#same("inject", await this.#inject(reference), secret?.secretString);
    this.#same("the agent", await this.#renderInAgent(reference), secret?.secretString);

    const own = ["LINK", "LD_PRELOAD", "BANNER", ...random.some(variableNames, 0.3)];
    for (const name of own.filter((each) => store.has(folder + each))) {
      await this.#compareVariable(name, served?.[name]);
    }
  }

  /** A secret that the caller names resolves as the variable of its environment does. */
  async #compareVariable(name: string, served: string | undefined): Promise<void> {
    const { random, store, stoppers } = this.#application;
    const secret = this.#folder + name;
    const got = await this.#type("get", name, "-e", this.#folder);
    if (served !== undefined || stoppers.has(secret)) this.#same(`get ${name}`, got, served);
    if (!store.get(secret)?.includes("{{")) return;
    const reference = `{{holdfast:${secret}}}`;
    const ways = {
      inject: () => this.#inject(reference),
      agent: () => this.#renderInAgent(reference),
      "secret get": () => this.#type("secret", "get", secret, "--resolve", "--value-only"),
      "--from": async () => (await this.#build({ from: [secret] }))?.[name],
      "--from-prefix": async () => (await this.#build({ fromPrefix: [`${secret}*`] }))?.[name],
      "--env": async () => (await this.#build({ env: [{ key: "V", value: secret }] }))?.["V"],
    };
    for (const [way, read] of random.some(Object.entries(ways), 0.5)) {
      const value = await read();
      const isKnown = served !== undefined || this.#caller.rights === allRights;
      if (isKnown && !this.#differsByName()) this.#same(`${way} of ${name}`, value, got);
    }
  }

  /**
   * A secret of a plain folder, if named by itself, belongs to an environment around that folder.
   * If there is none, its references stay out of the subfolders.
   */
  #differsByName(): boolean {
    const [{ store }, folder] = [this.#application, this.#folder];
    const defined = definedFolders(store);
    if (defined.includes(folder)) return false;
    const deeper = new RegExp(`holdfast:(?:\\./|${folder})[^}]*/`);
    return (
      defined.some((each) => folder.startsWith(each)) ||
      [...store].some(([name, value]) => name.startsWith(folder) && deeper.test(value))
    );
  }

  async #serve(): Promise<Variables | undefined> {
    const [{ grpc }, folder] = [this.#caller, this.#folder];
    if (definedFolders(this.#application.store).includes(folder)) {
      const secret = await grpc.getSecretValue({ secretId: folder }).catch(unlessRefused);
      return secret && (JSON.parse(String(secret.secretString)) as Variables);
    }
    const read = await grpc.getEnvironment({ folders: [folder] }).catch(unlessRefused);
    const entries = read?.variables.map(({ name = "", value = "" }) => [name, value] as const);
    return entries && Object.fromEntries(entries);
  }

  /** Does what `run` does before it starts the program. */
  async #build(options: SourceOptions): Promise<Variables | undefined> {
    const listing = new Listing(this.#caller.grpc);
    const resolver = new Resolver(listing, options.environment ? "environment" : "keys");
    const sources = await sourcesOf({ ...options, project: false }, []);
    const quiet = { ...sources, inherited: {}, warn: () => undefined };
    return this.#leakless(await buildEnvironment(quiet, listing, resolver).catch(unlessRefused));
  }

  async #start(): Promise<Variables | undefined> {
    const output = await this.#type("run", "-e", this.#folder, ...printVariables);
    return output === undefined ? undefined : addedVariables(output, this.#caller.environment);
  }

  #inject(text: string): Promise<string | undefined> {
    const file = join(this.#node.folder, "template");
    writeFileSync(file, text);
    return this.#type("inject", file);
  }

  async #renderInAgent(text: string): Promise<string | undefined> {
    const destination = join(this.#node.folder, "rendered");
    writeFileSync(destination, "", { mode: 0o600 });
    const template = parseTemplate(text, "the template");
    const file = {
      source: "the template",
      destination,
      template,
      settings: {},
      command: undefined,
      marker: "",
    };
    // Its first message says that it has rendered the template, or has failed to.
    const done = new AbortController();
    const log = pino(
      {},
      {
        write: () => {
          done.abort();
        },
      },
    );
    const templates = new Templates([file], log, new AbortController().signal);
    await templates.run(this.#caller.grpc, done.signal);
    return this.#leakless(templates.areRendered ? readFileSync(destination, "utf8") : undefined);
  }

  /** Returns the output of a command that succeeds. */
  async #type(...words: string[]): Promise<string | undefined> {
    const { exitCode, stdout, stderr } = this.#leakless(await this.#caller.type(...words));
    assert.ok(exitCode === 0 || (exitCode === 1 && stdout === ""), stderr);
    return exitCode === 0 ? stdout : undefined;
  }

  #leakless<Result>(result: Result): Result {
    const text = JSON.stringify([result]);
    assert.ok(!text.includes(canary), this.#report(`an undeclared secret is in ${text}`));
    return result;
  }

  #same(way: string, actual: unknown, expected: unknown): void {
    const problem = `${way} gives ${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`;
    assert.deepEqual(actual, expected, this.#report(problem));
  }

  #report(problem: string): string {
    const secrets = [...this.#application.store].sort().map((each) => each.join(" "));
    const rights = JSON.stringify(this.#caller.rights);
    return [`In ${this.#folder}, ${problem}`, rights, ...secrets].join("\n");
  }
}

export async function compareResolvers(node: DevNode, seed: number, effort: Effort): Promise<void> {
  const application = new Application(seed);
  const { random, store } = application;
  await application.storeOn(node);
  const callers = [new Caller(node, node.environment, allRights)];
  for (let at = 0; at < effort.callers; at += 1) {
    const { granted, denied } = random.rights(store);
    const rights = { granted: [...granted, `${random.app}vault/`], denied };
    const action = random.pick(["*", "secretsmanager:GetSecretValue"]);
    const credentials = await createUser(node.client, `user/s${seed}-${at}`, rights, action);
    callers.push(new Caller(node, credentials, rights));
  }
  try {
    for (const caller of callers) {
      for (const folder of random.folders) {
        await new Comparison(node, application, caller, folder).run(effort);
      }
    }
  } finally {
    for (const caller of callers) caller.close();
  }
}
