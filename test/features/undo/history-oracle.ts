// Changes an environment and its sources at random, and records what a real read gave after each
// change. The history, `export --at`, `restore -e` and `secret readers` must agree with it.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { HoldfastClient } from "../../../src/client/client.ts";
import { pagesOf } from "../../../src/contract/pages.ts";
import type { EnvironmentChange } from "../../../src/generated/public-contract.ts";
import type { DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";
import { Chance } from "../../fuzz/chance.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { eventually } from "../../support/waiting.ts";

type Read = Readonly<Record<string, string>>;

interface Recorded {
  readonly at: number;
  readonly what: string;
  /** It is undefined while the environment does not resolve. */
  readonly read: Read | undefined;
  /** Holds the secrets whose values that read needed. */
  readonly sources: ReadonlySet<string> | undefined;
}

const folders = ["prod/", "prod/", "base/", "mail/"];
const names = ["HOST", "PORT", "KEY", "db"];
const outside = ["keys/A", "keys/B"];

/** Returns how often each case was reached. */
export async function playHistory(node: DevNode, seed: number, steps: number) {
  const play = new Play(node, seed);
  await play.begin();
  try {
    for (let step = 0; step < steps; step += 1) await play.step();
    await play.checkHistory();
    await play.checkExports();
    for (let round = 0; round < Math.ceil(steps / 10); round += 1) await play.checkRestore();
  } catch (error) {
    throw new Error(`Seed ${seed}, after:\n${play.log.map(({ what }) => what).join("\n")}`, {
      cause: error,
    });
  }
  return play.counts;
}

class Play {
  readonly log: Recorded[] = [];
  readonly counts: Record<string, number> = {};
  readonly #node: DevNode;
  readonly #space: Workspace;
  readonly #chance: Chance;
  readonly #prod: string;
  readonly #purged = new Set<string>();
  #program: HoldfastClient | undefined;
  /** This is the URL that the program fetched last. */
  #held: string | undefined;
  #serial = 0;

  constructor(node: DevNode, seed: number) {
    this.#node = node;
    this.#space = new Workspace(node);
    this.#chance = new Chance(seed, 0);
    this.#prod = this.#full("prod/");
  }

  async begin(): Promise<void> {
    const { app } = this.#space;
    await this.#store({
      "base/BASE": this.#fresh(),
      "base/HOST": this.#fresh(),
      "base/db": this.#json(),
      "base/LINK": "link:{{holdfast:./HOST}}",
      "mail/MAIL": this.#fresh(),
      "keys/A": this.#fresh(),
      "keys/B": this.#fresh(),
      "prod/URL": this.#template(["./HOST"]),
      "prod/.environment": { include: [this.#full("base/")], uses: [this.#full("keys/A")] },
    });
    this.#program = await this.#node.user(`program-${app}`);
    await this.#node.client.putGrant({
      holder: `user/program-${app}`,
      level: "read",
      prefix: `${app}/`,
    });
    await this.#record("begin");
  }

  async step(): Promise<void> {
    const chance = this.#chance;
    const name = chance.pick(folders) + chance.pick(names);
    const [what, change] = chance.pick<readonly [string, () => Promise<unknown>]>([
      [`put ${name}`, () => this.#put(name)],
      [`put ${name}`, () => this.#put(name)],
      [`put ${name} and base/HOST`, () => this.#put(name, "base/HOST")],
      ["put a used secret", () => this.#put(chance.pick(outside))],
      [`delete ${name}`, () => this.#store({ [name]: undefined })],
      [`restore ${name}`, () => this.#node.client.restoreSecret({ secretId: this.#full(name) })],
      [`purge ${name}`, () => (chance.once(3) ? this.#purge(name) : this.#put(name))],
      ["rotate", () => this.#rotate(chance.pick(["base/HOST", "base/BASE", "prod/KEY", "keys/A"]))],
      ["refer", () => this.#refer()],
      ["define", () => this.#define()],
    ]);
    // A change of a secret that is missing or deleted is rejected, and changes nothing.
    const outcome = await change().then(String, (error: unknown) => {
      assert.match(
        String((error as { code?: string }).code),
        /^secret_(?:not_found|deleted)$/,
        String(error),
      );
      return "rejected";
    });
    await this.#record(outcome === "rejected" ? `${what} (rejected)` : what);
    await this.#checkReader();
  }

  #full(name: string): string {
    return `${this.#space.app}/${name}`;
  }

  /** No two values are equal, so a new version always gives a reader something else. */
  #fresh(): string {
    return `v${(this.#serial += 1)}`;
  }

  #json(): string {
    const extra = this.#chance.once(2) && { extra: this.#fresh() };
    return JSON.stringify({ password: this.#fresh(), ...extra });
  }

  #template(references: readonly string[]): string {
    return [this.#fresh(), ...references.map((each) => `{{holdfast:${each}}}`)].join(":");
  }

  #store(values: Parameters<typeof storeAll>[1]): Promise<void> {
    const entries = Object.entries(values).map(
      ([name, value]) => [this.#full(name), value] as const,
    );
    return storeAll(this.#node.client, Object.fromEntries(entries));
  }

  #put(...wanted: readonly string[]): Promise<void> {
    const values = wanted.map(
      (name) => [name, name.endsWith("db") ? this.#json() : this.#fresh()] as const,
    );
    return this.#store(Object.fromEntries(values));
  }

  async #purge(name: string): Promise<void> {
    await this.#node.client.deleteSecret({
      secretId: this.#full(name),
      forceDeleteWithoutRecovery: true,
    });
    this.#purged.add(this.#full(name));
  }

  async #rotate(name: string): Promise<void> {
    const { client } = this.#node;
    const secretId = this.#full(name);
    const { versionId: before } = await client.getSecretValue({ secretId });
    await this.#space.typed(`secret rotate ${secretId} --function random-value`);
    await eventually(async () => {
      const { versionIdsToStages } = await client.describeSecret({ secretId });
      const isPending = Object.entries(versionIdsToStages).some(
        ([, labels]) => labels.includes("AWSPENDING") && !labels.includes("AWSCURRENT"),
      );
      return !isPending && versionIdsToStages[String(before)]?.includes("AWSCURRENT") !== true;
    });
  }

  #refer(): Promise<void> {
    const targets = [
      "./HOST",
      "./LINK",
      "./db#password",
      this.#full("keys/A"),
      this.#full("base/HOST"),
    ];
    const references = [this.#chance.pick(targets), this.#chance.pick(targets)];
    return this.#store({ "prod/URL": this.#template(references) });
  }

  #define(): Promise<void> {
    const include = this.#chance.pick([["base/"], ["base/", "mail/"], ["mail/", "base/"]]);
    const uses = this.#chance.pick([outside, ["keys/A"], ["keys/A"], []]);
    const full = (all: readonly string[]) => all.map((each) => this.#full(each));
    return this.#store({ "prod/.environment": { include: full(include), uses: full(uses) } });
  }

  async #read(client = this.#node.client): Promise<Read | undefined> {
    try {
      const { secretString = "" } = await client.getSecretValue({ secretId: this.#prod });
      return JSON.parse(secretString) as Read;
    } catch (error) {
      assert.equal((error as { code?: string }).code, "environment_unresolved", String(error));
      return undefined;
    }
  }

  /** Each change gets a millisecond of its own, apart from the recorded times. */
  async #tick(): Promise<number> {
    const start = Date.now();
    while (Date.now() < start + 2) await pause(1);
    return start + 1;
  }

  async #record(what: string): Promise<void> {
    const read = await this.#read();
    const loaded =
      read && (await this.#node.client.getEnvironment({ name: this.#prod, view: "sources" }));
    const secrets = loaded && [...loaded.used, ...loaded.folders.flatMap((each) => each.secrets)];
    const sources =
      secrets && new Set(secrets.filter(({ arn }) => arn).map(({ name }) => String(name)));
    this.log.push({ at: await this.#tick(), what, read, sources });
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  async #checkReader(): Promise<void> {
    const url = this.log.at(-1)?.read?.["URL"];
    if (url === undefined) return;
    if (this.#held !== undefined) {
      const printed = await this.#space.typed("secret readers APP/prod/URL --output json");
      const { Readers } = JSON.parse(printed) as { Readers: { Person: string; Stale: boolean }[] };
      const { Stale } =
        Readers.find(({ Person }) => Person.includes("program")) ?? assert.fail(printed);
      assert.equal(Stale, url !== this.#held, `It holds ${this.#held}, and would get ${url}.`);
      this.#count(Stale ? "stale reader" : "current reader");
    }
    if (this.#held === undefined || this.#chance.once(2)) {
      this.#held = (await this.#read(this.#program))?.["URL"];
      await this.#tick();
    }
  }

  async checkHistory(): Promise<void> {
    const changes: EnvironmentChange[] = [];
    let completeSince = 0;
    const request = { name: this.#prod, maxResults: 7 };
    const { client } = this.#node;
    for await (const page of pagesOf((nextToken) =>
      client.getEnvironmentHistory({ ...request, nextToken }),
    )) {
      changes.push(...page.changes);
      completeSince = Math.max(completeSince, page.completeSince ?? 0);
      assert.deepEqual(page.gaps, []);
    }
    assert.equal(new Set(changes.map(({ changeId }) => changeId)).size, changes.length);
    for (const [position, after] of this.log.entries()) {
      const before = this.log[position - 1];
      if (before === undefined) continue;
      const rows = changes.filter(({ date = 0 }) => before.at < date && date <= after.at);
      // The records of a purged secret are gone, and the history says where its records end.
      const isRecorded =
        after.at > completeSince ||
        ![...this.#purged].some((name) => after.sources?.has(name) ?? true);
      if (!isDeepStrictEqual(before.read, after.read) && isRecorded) {
        assert.notEqual(rows.length, 0, `Step ${position} changed the read, and has no row.`);
        this.#count("change with a row");
      }
      if (rows.length === 0 && !after.what.endsWith("(rejected)")) this.#count("change left out");
      if (before.sources === undefined || after.sources === undefined || !isRecorded) continue;
      for (const { secret = "" } of rows.flatMap(({ items }) => items)) {
        const isUsed: boolean = before.sources.has(secret) || after.sources.has(secret);
        // Nobody can tell any more to what a purged value referred.
        const mayBeUsed: boolean = secret.includes("/keys/") && before.at < completeSince;
        assert.ok(
          isUsed || mayBeUsed || secret.startsWith(this.#prod),
          `Step ${position} has a row for ${secret}.`,
        );
      }
    }
  }

  async checkExports(): Promise<void> {
    for (const [position, { at, read, sources }] of this.log.entries()) {
      if (read === undefined || sources === undefined) continue;
      const time = new Date(at).toISOString();
      const { exitCode, output } = await this.#space.here(
        `export - --format json -e APP/prod/ --at ${time}`,
      );
      const gone = await this.#findGone(sources, at);
      if (exitCode === 0) {
        const exported = JSON.parse(
          output.slice(output.indexOf("{"), output.lastIndexOf("}") + 1),
        ) as Read;
        assert.deepEqual(exported, read, `The export of step ${position}`);
      } else {
        assert.ok(
          gone.some((name) => output.includes(name)),
          `Step ${position}: ${output}`,
        );
        assert.doesNotMatch(output, /\bv\d/);
      }
      this.#count(exitCode === 0 ? "exact export" : "export that names what is missing");
    }
  }

  async #findGone(sources: ReadonlySet<string>, at: number): Promise<readonly string[]> {
    const gone: string[] = [];
    for (const secretId of sources) {
      const secret = await this.#node.client.describeSecret({ secretId }).catch(() => undefined);
      const isThere =
        secret !== undefined && !secret.deletedDate && Number(secret.createdDate) <= at;
      if (!isThere) gone.push(secretId.replace(this.#space.app, "APP"));
    }
    return gone;
  }

  /** Follows the advice of a restore that is incomplete, until it succeeds or has none left. */
  async checkRestore(): Promise<void> {
    const targets = this.log.filter(({ read }) => read !== undefined).slice(-12);
    const { at, read } = this.#chance.pick(targets);
    const line = `restore -e APP/prod/ --at ${new Date(at).toISOString()} --delete-new --yes --force`;
    for (let attempt = 0; attempt < 8; attempt += 1) {
      const { exitCode, output } = await this.#space.here(line);
      await this.#record(`${line}: ${output}`);
      const now = this.log.at(-1)?.read;
      if (exitCode === 0) {
        if (/has been rotated since|it is rotated, and keeps/.test(output)) {
          this.#count("restore that leaves a rotation");
        } else assert.deepEqual(now, read, output);
        this.#count(attempt === 0 ? "restore" : "restore after an undo");
        return;
      }
      const [, declaration] = /first run "holdfast (env update .*?)"/.exec(output) ?? [];
      if (declaration !== undefined) {
        await this.#space.typed(`${declaration} --yes`);
        continue;
      }
      const [, undo] = /"holdfast (undo .*?)"/.exec(output) ?? [];
      const undone = undo && (await this.#space.here(`${undo} --yes --force`));
      if (undone && undone.exitCode === 0) continue;
      const [, rollback] =
        /"holdfast (secret rollback .*?)"/.exec(undone ? undone.output : output) ?? [];
      if (rollback?.includes("APP/")) {
        await this.#space.typed(`${rollback} --force`);
        continue;
      }
      assert.match(undone ? undone.output : output, /deleted permanently/);
      this.#count("restore of what is purged");
      return;
    }
    assert.fail("The advice of restore leads nowhere.");
  }
}
