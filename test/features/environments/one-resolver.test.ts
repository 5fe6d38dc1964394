// What the command line refuses because the server's read of the environment refuses it.
import assert from "node:assert/strict";
import { join } from "node:path";
import { pino } from "pino";
import { Templates } from "../../../src/agent/templates.ts";
import { parseTemplate } from "../../../src/contract/references.ts";
import { until } from "../../support/waiting.ts";
import { after, before, describe, it } from "mocha";
import { buildEnvironment } from "../../../src/cli/run/environment.ts";
import { Listing } from "../../../src/cli/run/listing.ts";
import { sourcesOf, type SourceOptions } from "../../../src/cli/run/sources.ts";
import { Resolver } from "../../../src/client/resolver.ts";
import { foldersIn } from "../../../src/features/environments/shared/load.ts";
import { resultsOf } from "../../../src/features/environments/shared/results.ts";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { runHoldfast } from "../../cli/run-holdfast.ts";
import { storeAll } from "../../support/defined-environment.ts";
import { compareResolvers } from "./oracle/one-resolver.ts";

describe("the client's resolver", () => {
  let node: DevNode;
  before(async () => {
    node = await startDevNode();
    await storeAll(node.client, {
      "prod/KEY": "of production",
      "keys/MAIL": "mail",
      "base/SMTP": "{{holdfast:keys/MAIL}}",
      "base/.environment": { uses: ["keys/MAIL"] },
      "dev/URL": "<{{holdfast:./SMTP}}>",
      "dev/.environment": { include: ["base/"] },
      "more/PORT": "1",
      "two/.environment": { include: ["base/", "more/"] },
      "plain/BANNER": "{{holdfast:prod/KEY}}",
      "outer/BANNER": "{{holdfast:./inner/KEY}}",
      "outer/.environment": {},
      "outer/inner/KEY": "of the nested environment",
      "outer/inner/.environment": {},
      "empty/.environment": {},
    });
  });
  after(() => node[Symbol.asyncDispose]());

  /** Starts to do what `run` does before it starts the program. */
  function run(options: SourceOptions, client = node.client) {
    const listing = new Listing(client);
    const resolver = new Resolver(listing, "environment");
    const variables = sourcesOf({ ...options, project: false }, []).then((sources) =>
      buildEnvironment({ ...sources, inherited: {} }, listing, resolver),
    );
    return { variables, requested: resolver.secretIds };
  }

  async function fails(line: string, message: RegExp): Promise<void> {
    const { exitCode, stderr } = await runHoldfast(line.split(" "), node);
    assert.match(stderr, message);
    assert.equal(exitCode, 1);
  }

  async function reader(name: string, prefixes: readonly string[]) {
    const client = await node.user(name);
    for (const prefix of prefixes) {
      await node.client.putGrant({ holder: `user/${name}`, level: "read", prefix });
    }
    return client;
  }

  it("agrees with the server on a random application", () =>
    compareResolvers(node, 2, { callers: 0, processes: 0 }));

  for (const options of [{ environment: "plain/" }, { from: ["plain/BANNER"] }]) {
    it(`does not request an undeclared secret with ${Object.keys(options).join()}`, async () => {
      const { variables, requested } = run(options);
      await assert.rejects(variables, /run "holdfast env create plain\/ --use prod\/KEY"/);
      assert.ok(!requested.has("prod/KEY"));
    });
  }

  it("does not let an override of the caller's answer an undeclared reference", async () => {
    const options = { environment: "plain/", from: ["prod/KEY"], set: ["KEY=mine"] };
    await assert.rejects(run(options).variables, /outside the environment/);
  });

  it("counts a nested environment as outside", async () => {
    await fails("get BANNER -e outer/", /"holdfast env update outer\/ --use outer\/inner\/KEY"/);
    await fails("secret get outer/BANNER --resolve", /outside the environment/);
  });

  it("resolves a secret that the caller names as its environment does", async () => {
    assert.deepEqual(await run({ from: ["dev/URL"] }).variables, { URL: "<mail>" });
  });

  it("keeps a caller who may not see the definition within the secret's folder", async () => {
    const client = await reader("narrow", ["outer/BANNER", "outer/inner/"]);
    const { variables } = run({ from: ["outer/BANNER"] }, client);
    await assert.rejects(variables, /outside the environment/);
  });

  it("obeys an included definition that the caller may not see", async () => {
    const client = await reader("app", ["dev/", "base/SMTP", "keys/MAIL"]);
    const { variables } = run({ environment: "dev/" }, client);
    assert.deepEqual(await variables, { SMTP: "mail", URL: "<mail>" });
  });

  it("obeys it also beside an included folder without a definition", async () => {
    const client = await reader("both", ["two/", "base/SMTP", "more/", "keys/MAIL"]);
    const { variables } = run({ environment: "two/" }, client);
    assert.deepEqual(await variables, { SMTP: "mail", PORT: "1" });
  });

  it("refuses a folder that the caller sees only in part", async () => {
    const { variables } = run({ environment: "prod/" }, await reader("part", ["prod/KEY"]));
    await assert.rejects(variables, /may not see all secrets in prod\//);
  });

  it("refuses a binary value", async () => {
    await node.client.createSecret({ name: "bytes/STORE", secretBinary: Uint8Array.of(255) });
    await fails("get STORE -e bytes/", /the value is binary/);
    await assert.rejects(run({ environment: "bytes/", file: ["STORE"] }).variables, /is binary/);
  });

  it("follows no undeclared reference in the past either", () =>
    fails(`export - -e plain/ --at ${new Date().toJSON()}`, /had not declared/));

  it("shows an undeclared reference as a problem in the console", async () => {
    const response = await node.client.getEnvironment({ folders: ["plain/"], view: "sources" });
    const banner = resultsOf(foldersIn(response), []).get("BANNER");
    assert.match(String(banner?.problem), /outside the environment/);
  });

  it("starts no program without a variable", () =>
    assert.rejects(run({ environment: "empty/" }).variables, /There is no variable in empty\//));

  it("does not count --set as a variable of the environment", () =>
    assert.rejects(run({ environment: "empty/", set: ["A=1"] }).variables, /There is no variable/));

  it("makes the agent unready while a template's secret is denied", async () => {
    const client = await reader("agent", ["keys/"]);
    const file = {
      source: "the template",
      destination: join(node.folder, "rendered"),
      template: parseTemplate("{{holdfast:keys/MAIL}}", "the template"),
      settings: {},
      command: undefined,
      marker: "",
    };
    const log = pino({ level: "silent" });
    const templates = new Templates([file], log, new AbortController().signal);
    const findProblem = async (expected: string | undefined): Promise<void> => {
      const done = new AbortController();
      const running = templates.run(client, done.signal);
      await until("the templates are judged", () => templates.findProblem() === expected);
      done.abort();
      await running;
    };
    await findProblem(undefined);

    await node.holdfast("access revoke user/agent keys/ --yes");

    await findProblem("access denied");
  });
});
