// Commands that outlive a token of their CI job, and a token service that does not respond.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { eventually } from "../support/waiting.ts";
import { Background, holdfast } from "./background.ts";
import { mainBranch, startJobBench, type JobBench } from "./job-bench.ts";
import { runHoldfast } from "./run-holdfast.ts";

describe("a long CI job", () => {
  let bench: JobBench;

  beforeEach(async () => {
    bench = await startJobBench();
    bench.issuer.lifetimeMs = 4_000;
    bench.tokens.claims = { sub: mainBranch };
  });
  afterEach(() => bench[Symbol.asyncDispose]());

  /** Only a token that is fetched after this call can read the new value. */
  async function changeForNewTokens(): Promise<void> {
    const { client } = bench.node;
    await bench.trust("later", "repo:acme/shop:later");
    await client.revokeServiceToken({ prefix: "shop/prod/", name: "deploy" });
    bench.tokens.claims = { sub: "repo:acme/shop:later" };
    await client.putSecretValue({ secretId: "shop/prod/PORT", secretString: "4000" });
  }

  it("renews the token of run --watch, also after a failed attempt", async () => {
    const program = ["sh", "-c", 'echo "port $PORT"; exec sleep 600'];
    const words = ["run", "-e", "shop/prod/", "--watch", "--poll-interval", "1s", "--", ...program];
    await using run = new Background([...holdfast, ...words], bench.job, bench.node.folder);
    await run.prints(/port 3000/);

    bench.tokens.faults.push((response) => response.writeHead(403).end());
    await changeForNewTokens();

    await run.prints(/port 4000/);
  });

  it("renews the agent's token, and withholds it from a template's command", async () => {
    const { folder } = bench.node;
    writeFileSync(join(folder, "port.tpl"), "{{ holdfast:shop/prod/PORT }}");
    writeFileSync(
      join(folder, "agent.toml"),
      `[capabilities.secrets_manager]
      enabled = false
      [[templates]]
      source = "port.tpl"
      destination = "port"
      command = 'echo "$(cat port) [$ACTIONS_ID_TOKEN_REQUEST_TOKEN]" > seen'`,
    );
    writeFileSync(join(folder, "seen"), "");
    const environment = { ...bench.job, HOLDFAST_ENVIRONMENT: "shop/prod/" };
    await using agent = new Background(
      [...holdfast, "agent", "-c", "agent.toml"],
      environment,
      folder,
    );
    const sees = (text: string) =>
      eventually(
        () => readFileSync(join(folder, "seen"), "utf8") === text,
        () => agent.stdout + agent.stderr,
      );
    await sees("3000 []\n");

    await changeForNewTokens();

    await sees("4000 []\n");
  });

  it("gives up on a token service that is silent, or that sends too much", async () => {
    const get = () => runHoldfast(["get", "PORT", "-e", "shop/prod/"], { environment: bench.job });
    const flood = (response: NodeJS.WritableStream) => void response.end("x".repeat(70_000));

    bench.tokens.faults.push(flood, flood, flood, () => undefined);

    assert.match((await get()).stderr, /larger than 64 KiB/);
    assert.match((await get()).stderr, /no response in 10 s/);
  });

  it("finds a preview by its short name", async () => {
    const { client, folder } = bench.node;
    await client.createSecret({ name: "shop/previews/12/PORT", secretString: "3012" });
    await bench.trust("preview", mainBranch, "shop/previews/12/");
    writeFileSync(join(folder, "holdfast.yaml"), "version: 3\napplication: shop\n");

    const words = ["get", "PORT", "-e", "previews/12"];
    const { stdout, stderr } = await runHoldfast(words, { environment: bench.job, cwd: folder });

    assert.equal(stdout, "3012", stderr);
  });
});
