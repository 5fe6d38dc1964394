import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import type { Effect } from "../../../../src/features/environments/effect.ts";
import { startDevNode } from "../../../cli/dev-node.ts";
import { runHoldfast } from "../../../cli/run-holdfast.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { until } from "../../../support/waiting.ts";
import { openShop } from "../shop.ts";
import { Caller } from "./clients.ts";
import { brokenIn, Generator, seeds, variableNames } from "./generator.ts";
import { allRights, definitionOf, type Store } from "./model.ts";
import { checkEffect, explained, observe } from "./outcome.ts";
import { Plans } from "./plans.ts";
import { createUser, snapshotOf, write } from "./regions.ts";

/** The command line writes the API's fields with a capital. */
function parsed(json: string): { effect?: Effect; proposalId?: string } {
  return JSON.parse(json.replaceAll(/"[A-Z](?=\w*":)/g, (start) => start.toLowerCase())) as object;
}

/** Each command is drawn for the store as it then is. `import` and `edit` get `file`. */
function commandsOf(random: Generator, file: string, at: string): ((store: Store) => string[])[] {
  const [shared = "", dev = "", prod = "", preview = ""] = random.folders;
  const folder = () => random.pick([shared, dev, prod]);
  const set = (value: string) => ["set", "-e", folder(), `${random.pick(variableNames)}=${value}`];
  const stored = (store: Store) =>
    random.pick(
      [shared, dev, prod]
        .flatMap((each) => variableNames.map((name) => [each, name] as const))
        .filter((each) => store.has(each.join(""))),
    );
  return [
    () => [...set(random.value()), "--force"],
    () => [...set(`{{holdfast:${random.pick(random.outside)}}}`), "--force"],
    () => ["set", "-e", dev, `URL=${random.word()}`, "--propose", "--reason", "Why"],
    (store) => ["promote", ...stored(store).toSpliced(1, 0, preview), "--force"],
    (store) => ["unset", "-e", ...stored(store), "--force"],
    () => ["edit", "-e", folder(), "--force"],
    () => ["import", file, "-e", folder(), "--existing", "overwrite", "--force"],
    (store) => [
      "env",
      "update",
      prod,
      definitionOf(store, prod).include.includes(dev) ? "--remove-include" : "--include",
      dev,
      "--force",
    ],
    () => ["env", "create", `${random.app}qa/`, "--include", folder(), "--force"],
    () => ["env", "delete", preview, "--force"],
    () => ["restore", "--prefix", random.app, "--at", at, "--delete-new"],
  ];
}

async function checkCommands(random: Generator, admin: Caller, reader: Caller, proposer: Caller) {
  await using files = await temporaryFolder();
  const [file, edited] = [join(files.path, "new.env"), random.pick(variableNames)];
  const folders = [...random.folders, `${random.app}qa/`];
  const readers = Object.entries({ admin, reader }).map(([name, { rights, grpc }]) => ({
    name: `user/${name}`,
    rights,
    read: (folder: string) => grpc.getEnvironment({ name: folder }),
  }));
  const look = async () => {
    const snapshot = await snapshotOf(admin, random.app, folders);
    return { ...snapshot, states: await observe(snapshot.store, folders, readers) };
  };
  const type = async (caller: Caller, words: readonly string[]) => {
    const EDITOR = `sed -i.old -e '1r ${file}' -e /^${edited}=/d`;
    const environment = { ...caller.environment, EDITOR, XDG_CONFIG_HOME: files.path };
    const { exitCode, stdout, stderr } = await runHoldfast(
      [...words, "--yes", "--output", "json"],
      { environment },
    );
    assert.equal(exitCode, 0, `${words.join(" ")}: ${stderr}`);
    return parsed(stdout);
  };
  const start = new Date();
  await until("the first change has a later date", () => Date.now() > start.getTime());
  for (const command of commandsOf(random, file, start.toJSON())) {
    writeFileSync(file, `${edited}='${random.word()}'\n`);
    const { store, versions, states: before } = await look();
    const words = command(store);
    const first = await type(words.includes("--propose") ? proposer : admin, words);
    const approvals = first.proposalId
      ? [await type(admin, ["proposal", "approve", first.proposalId])]
      : [];
    const now = await look();
    const written = [...new Set([...versions.keys(), ...now.versions.keys()])].filter(
      (name) => versions.get(name) !== now.versions.get(name),
    );
    for (const { effect = {} } of [first, ...approvals]) {
      explained({ words, effect, written, store }, () => {
        checkEffect(effect, { before, after: now.states, written });
      });
    }
    if (brokenIn(now.store).length > 0) {
      await write(
        admin.grpc,
        written.map((name) => [name, store.get(name)]),
      );
    }
  }
}

describe("the effect in a plan is what the readers then get", () => {
  for (const seed of seeds(20)) {
    it(`after random batches, with SEED=${seed}`, async () => {
      await new Plans(await openShop(), 100 + seed).run(10);
    });
  }

  for (const seed of seeds(2)) {
    it(`after each command, with SEED=${seed}`, async () => {
      await using node = await startDevNode();
      const random = new Generator(seed);
      const store = random.store();
      const admin = new Caller(node, node.environment, allRights);
      const user = async (name: string, rights = allRights) =>
        new Caller(node, await createUser(admin.grpc, name, rights, "*"), rights);
      await write(admin.grpc, store);
      const reader = await user("user/reader", random.leastRights(store, `${random.app}prod/`));
      const proposer = await user("user/proposer");
      const policyDocument = JSON.stringify({
        Statement: { Effect: "Allow", Action: "*", Resource: "*" },
      });
      await admin.grpc.putPolicy({ holder: "user/proposer", policyName: "all", policyDocument });
      await checkCommands(random, admin, reader, proposer).finally(() => {
        for (const caller of [admin, reader, proposer]) caller.close();
      });
    });
  }
});
