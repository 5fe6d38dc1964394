// One seed: random changes to an application, each followed by reads that the model judges.
import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";
import { until } from "../../../support/waiting.ts";
import { clients, type Caller, type Client } from "./clients.ts";
import { brokenIn, Generator, variableNames } from "./generator.ts";
import {
  definedFolders,
  definitionOf,
  ownVariables,
  Reading,
  type Store,
  type Variables,
} from "./model.ts";
import { write, type Regions, type Snapshot } from "./regions.ts";

const steps = 12;

export class Scenario {
  readonly #regions: Regions;
  readonly #administrator: Caller;
  readonly #random: Generator;
  readonly #log: string[] = [];
  /** The times at which every environment resolved. */
  readonly #past: { at: string; store: Store }[] = [];
  readonly #seenIds = new Set<string>();
  readonly #lastIds = new Map<string, { id: string; sources: unknown; step: number }>();
  /** For each secret, the step that last changed it. */
  readonly #changedAt = new Map<string, number>();
  #now: Snapshot = { store: new Map(), versions: new Map() };
  #step = 0;
  /** An undo may also move AWSPREVIOUS of any secret that has changed since the first step. */
  #undoneAt = 0;

  constructor(regions: Regions, seed: number) {
    this.#regions = regions;
    this.#administrator = regions.administrators[0];
    this.#random = new Generator(seed);
  }

  async run(): Promise<void> {
    try {
      await write(this.#administrator.grpc, this.#random.store());
      await this.#settle();
      let users: readonly Caller[] = [];
      for (; this.#step < steps; this.#step++) {
        if (this.#step > 0) await this.#change();
        if (this.#step % 4 === 0) users = await this.#newUser();
        for (const caller of this.#regions.administrators) await this.#readAll(caller);
        const { store } = this.#now;
        const at = new Date();
        if (brokenIn(store).length === 0) this.#past.push({ at: at.toJSON(), store });
        for (const caller of users) await this.#readAll(caller);
        await until("the next change has a later date", () => Date.now() > at.getTime());
      }
    } catch (error) {
      const lines = [String(error), ...this.#log, inspect(this.#now.store)];
      throw new Error(lines.join("\n"), { cause: error });
    }
  }

  #newUser(): Promise<readonly Caller[]> {
    const rights = this.#random.rights(this.#now.store);
    const action = this.#random.pick(["secretsmanager:GetSecretValue", "*"]);
    this.#log.push(`a user with ${JSON.stringify(rights)}, whose Deny is of ${action}`);
    return this.#regions.user(rights, action);
  }

  async #settle(): Promise<Store> {
    const before = this.#now.versions;
    this.#now = await this.#regions.settled(this.#random.app, this.#random.folders);
    for (const name of [...before.keys(), ...this.#now.versions.keys()]) {
      if (before.get(name) !== this.#now.versions.get(name)) this.#changedAt.set(name, this.#step);
    }
    return this.#now.store;
  }

  #change(): Promise<void> {
    const [random, { store }] = [this.#random, this.#now];
    if (random.isTrue(brokenIn(store).length > 0 ? 0.6 : 0.08)) return this.#undo();
    const folders = [`${random.app}shared/`, ...definedFolders(store)];
    const folder = random.pick(folders);
    const own = ownVariables(store, folder);
    const names = variableNames.filter((name) => name in own);
    const kind = random.pick([
      "set",
      "set",
      "unset",
      "unset",
      "promote",
      "promote",
      "put",
      "label",
    ]);
    if (kind === "put") return this.#put();
    if (kind === "label") return this.#putAndMoveBack();
    if (kind === "set" || names.length === 0) {
      const chosen = [random.pick(variableNames), ...random.some(variableNames, 0.1)];
      const values = Object.fromEntries(chosen.map((name) => [name, random.value()]));
      const words = Object.entries(values).map((entry) => entry.join("="));
      return this.#edit(["set", "-e", folder, ...words], folder, { ...own, ...values });
    }
    const name = random.pick(names);
    const { [name]: value = "", ...rest } = own;
    if (kind === "unset") return this.#edit(["unset", "-e", folder, name], folder, rest);
    const to = random.pick(folders.slice(1).filter((each) => each !== folder));
    return this.#edit(["promote", folder, to, name], to, {
      ...ownVariables(store, to),
      [name]: value,
    });
  }

  /** The command chooses the secrets that it writes, so the model checks their variables. */
  async #edit(words: readonly string[], folder: string, expected: Variables): Promise<void> {
    this.#log.push(words.join(" "));
    const before = this.#now.store;
    const { exitCode, stderr } = await this.#administrator.type(...words, "--yes");
    if (exitCode !== 0) {
      assert.deepEqual(await this.#settle(), before, "a rejected command changed something");
      await this.#succeed(...words, "--yes", "--force");
    }
    const after = await this.#settle();
    assert.deepEqual(ownVariables(after, folder), expected);
    const others = (store: Store) => [...store].filter(([name]) => !name.startsWith(folder));
    assert.deepEqual(others(after), others(before));
    if (words[0] !== "set") {
      assert.deepEqual(definitionOf(after, folder), definitionOf(before, folder));
    }
    const broken = brokenIn(after).filter((each) => !brokenIn(before).includes(each));
    if (exitCode === 0) assert.deepEqual(broken, [], `broke ${broken.join()} without --force`);
    // A folder without a definition is also checked by itself, by rules that the model lacks.
    const isLoss = /would become empty|would no longer be a/.test(stderr);
    if (exitCode !== 0 && !isLoss && definedFolders(after).includes(folder)) {
      assert.ok(brokenIn(after).length > 0, `needed --force and broke nothing: ${stderr}`);
    }
    for (const each of broken) assert.ok(stderr.includes(each), `${each} is not in: ${stderr}`);
  }

  async #undo(): Promise<void> {
    const { at, store } = this.#random.pick(this.#past.slice(-3));
    this.#log.push("restore");
    this.#undoneAt = this.#step;
    await this.#succeed(
      "restore",
      "--prefix",
      this.#random.app,
      "--at",
      at,
      "--delete-new",
      "--yes",
      "--force",
    );
    assert.deepEqual(await this.#settle(), store);
  }

  /** A write by another program, which nothing checks. */
  async #put(): Promise<void> {
    const random = this.#random;
    const secret = random.pick<[string, string | undefined]>([
      random.secret(),
      random.definition(random.pick(random.folders.slice(1))),
      [random.pick(random.outside), random.word()],
      [
        random.pick([...this.#now.store.keys()].filter((name) => !name.includes("vendor/"))),
        undefined,
      ],
    ]);
    this.#log.push(`write ${JSON.stringify(secret)}`);
    await write(this.#administrator.grpc, [secret]);
    await this.#settle();
  }

  /** Every source gets its earlier version back, and the version ID must still be new. */
  async #putAndMoveBack(): Promise<void> {
    const { grpc } = this.#administrator;
    const [name, versionId] = this.#random.pick([...this.#now.versions]);
    this.#log.push(`write ${name} again, and move AWSCURRENT back`);
    await write(grpc, [[name, this.#now.store.get(name)]]);
    await this.#settle();
    for (const caller of this.#regions.administrators) await this.#readAll(caller);
    this.#step++;
    const labels = [{ label: "AWSCURRENT", versionId }];
    await grpc.changeSecrets({ changes: [{ name, action: "update", labels }] });
    await this.#settle();
  }

  async #succeed(...words: string[]): Promise<void> {
    const { exitCode, stdout, stderr } = await this.#administrator.type(...words);
    assert.equal(exitCode, 0, stdout + stderr);
  }

  async #readAll(caller: Caller): Promise<void> {
    for (const folder of this.#random.folders.slice(1)) {
      for (const client of clients) {
        if (this.#random.isTrue(client.share)) await this.#compare(client, caller, folder);
      }
    }
  }

  async #compare(client: Client, caller: Caller, folder: string): Promise<void> {
    const { store } = this.#now;
    const whole = new Reading(store, folder, caller.rights);
    if (!whole.seesDefinition && !client.needsDefinition) return;
    const variable = this.#random.pick(["HOST", ...Object.keys(whole.variables)]);
    const model = client.readsOne ? new Reading(store, folder, caller.rights, variable) : whole;
    const answer = await client.read(caller, folder, variable);
    const { region, rights } = caller;
    const detail = `${client.name} of ${folder}: ${inspect({ region, rights, answer, model })}`;
    if (answer.error !== undefined) {
      assert.ok([...client.errors(model), ...client.errors(whole)].includes(answer.error), detail);
      return;
    }
    if (client.isGradual && (model.causes.size > 0 || !rights.granted.includes("*"))) {
      assert.deepEqual({ ...model.variables, ...answer.variables }, model.variables, detail);
      assert.deepEqual({ ...model.origins, ...answer.origins }, model.origins, detail);
      return;
    }
    assert.deepEqual(client.errors(model), [], detail);
    assert.deepEqual(answer.variables, model.variables, detail);
    assert.deepEqual(answer.origins ?? model.origins, model.origins, detail);
    if (answer.versionId !== undefined) this.#checkId(folder, answer.versionId, model, detail);
  }

  #checkId(folder: string, id: string, model: Reading, detail: string): void {
    const { store, versions } = this.#now;
    const sources = new Map([...model.sources].map((name) => [name, versions.get(name)]));
    const last = this.#lastIds.get(folder);
    if (last?.id === id) {
      const isSame =
        isDeepStrictEqual(sources, last.sources) &&
        [...model.sources].every((name) => (this.#changedAt.get(name) ?? 0) <= last.step);
      assert.ok(isSame, `the ID missed a change. ${detail}`);
    } else if (last !== undefined) {
      const folders = [...definitionOf(store, folder).include, folder];
      const reach = [...folders, ...folders.flatMap((each) => definitionOf(store, each).uses)];
      const hasReason = [...this.#changedAt].some(
        ([name, step]) =>
          step > (this.#undoneAt > last.step ? 0 : last.step) &&
          reach.some((each) => name.startsWith(each)),
      );
      assert.ok(hasReason, `the ID changed, and no source did. ${detail}`);
      assert.ok(!this.#seenIds.has(id), `the ID recurs. ${detail}`);
    }
    this.#seenIds.add(id);
    this.#lastIds.set(folder, { id, sources, step: this.#step });
  }
}
