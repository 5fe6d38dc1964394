// Release 0.5.0 is the model here: its command line with its server gives the expected result. It
// also followed references out of the listed folders, and read a folder that the caller saw only in
// part. This release refuses both, so the projects have neither.
import assert from "node:assert/strict";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../../../src/client/client.ts";
import { Background } from "../../../cli/background.ts";
import { fourFreePorts, startDevNode, type DevNode } from "../../../cli/dev-node.ts";
import { holdfastProgram } from "../../../cli/run-holdfast.ts";
import { startNode } from "../../../release/initialized-node.ts";
import {
  hasReleasedCommit,
  releasedBuild,
  type ReleasedBuild,
} from "../../../release/released-build.ts";
import { hangMs } from "../../../support/waiting.ts";
import { addedVariables, printVariables } from "./clients.ts";
import { Generator, seeds, variableNames } from "./generator.ts";
import { definitionOf, type Variables } from "./model.ts";
import { createUser, write } from "./regions.ts";

interface Pairing {
  readonly name: string;
  readonly cli: string;
  readonly server: Variables;
  readonly Client: typeof HoldfastClient;
}

/** Runs a seed's commands. The application's name differs by pairing, as they share the servers. */
async function transcript({ name, cli, server, Client }: Pairing, seed: number, parent: string) {
  const random = new Generator(seed, `${name}${seed}/`);
  const store = random.store("same folder");
  using client = new Client({ ...optionsFromEnvironment(server), deadlineMs: hangMs });
  // The further secrets may refer to what does not exist.
  const secrets = [...store].filter(([secret]) => !secret.endsWith("/.environment"));
  const staysListed = (text: string): boolean =>
    !random.folders.some((folder) => text.includes(`holdfast:${folder}`));
  const further = [random.secret(), random.secret()].filter(([, value]) => staysListed(value));
  await write(client, new Map([...secrets, ...further]));
  const action = random.pick(["secretsmanager:GetSecretValue", "*"]);
  const vendor = `${random.app}vendor/`;
  const outermost = [...random.folders.slice(0, -1), vendor];
  const rights = { granted: random.some(outermost, 0.88), denied: [] };
  const user = await createUser(client, `user/${name}${seed}`, rights, action);

  const cwd = mkdtempSync(join(parent, "project"));
  const environments = ["dev", "prod", "preview"];
  const lines = environments.map((each) => {
    const folder = `${random.app}${each}/`;
    return `  ${each}: [${[vendor, ...definitionOf(store, folder).include, folder].join(", ")}]\n`;
  });
  const head = "version: 2\ndefault: dev\noverrides: .env.local\nenvironments:\n";
  writeFileSync(join(cwd, "holdfast.yaml"), head + lines.join(""));
  const overrides = random.some(variableNames, 0.2).map((each) => `${each}=local-${each}\n`);
  // Release 0.5.0 applies the overrides to every environment, and this one only to the default.
  const withOverrides = (environment: string): string => {
    writeFileSync(join(cwd, ".env.local"), environment === "dev" ? overrides.join("") : "");
    return environment;
  };

  const results: object[] = [];
  const type = async (
    credentials: Variables,
    words: string[],
    parse?: (text: string) => unknown,
  ) => {
    const environment = { ...server, ...credentials };
    await using command = new Background([process.execPath, cli, ...words], environment, cwd);
    command.process.stdin.end();
    const exitCode = await command.ending;
    const output = exitCode === 0 ? parse?.(command.stdout) : undefined;
    results.push({ line: words.join(" "), isUser: credentials === user, exitCode, output });
  };
  const given = (text: string): Variables => addedVariables(text, { ...server, HOME: cwd });
  const variable = (): string => random.pick(variableNames);
  const [from = "", to = ""] = random.some(environments, 1);
  for (const caller of [server, user]) {
    await type(
      caller,
      ["run", "-e", withOverrides(random.pick(environments)), ...printVariables],
      given,
    );
    await type(caller, ["get", "-e", withOverrides(random.pick(environments)), variable()], String);
  }
  await type(random.pick([server, user]), ["export", "-", "--format", "json", "-e", from], String);
  const value = [random.value()].find(staysListed) ?? random.word();
  await type(server, ["set", "-e", from, `${variable()}=${value}`, "--yes"]);
  await type(server, ["unset", "-e", random.pick(environments), variable(), "--yes"]);
  await type(server, ["promote", from, to, ...random.some(variableNames, 0.1), "--yes"]);
  await type(server, ["export", "-", "--format", "json", "--prefix", random.app], JSON.parse);
  return inspect(results, { depth: 5, sorted: true, compact: false }).replaceAll(
    random.app,
    "app/",
  );
}

(hasReleasedCommit("0.5.0") ? describe : describe.skip)("a random project of version 2", () => {
  let node: DevNode;
  let oldNode: Awaited<ReturnType<typeof startNode>>;
  let old: ReleasedBuild;

  before(async () => {
    old = await releasedBuild("0.5.0");
    node = await startDevNode();
    const args = ["dev", "--advertise", `127.0.0.1:${await fourFreePorts()}`];
    oldNode = await startNode(old.cli, join(node.folder, "old"), args);
  });

  after(async () => {
    await oldNode[Symbol.asyncDispose]();
    await node[Symbol.asyncDispose]();
  });

  for (const seed of seeds(3)) {
    it(`gets what 0.5.0 gives it, with SEED=${seed}`, async () => {
      const released = {
        name: "old-on-old",
        cli: old.cli,
        server: oldNode.environment(),
        Client: old.HoldfastClient,
      };
      const expected = await transcript(released, seed, node.folder);

      const current = {
        name: "new-on-new",
        cli: holdfastProgram,
        server: node.environment,
        Client: HoldfastClient,
      };
      assert.equal(await transcript(current, seed, node.folder), expected);
    });
  }
});
