// Each long-running process takes a credential that another process has replaced.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { RunningAgent } from "../agent/running-agent.ts";
import { startCollector } from "../node/audit/test-collector.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { eventually } from "../support/waiting.ts";
import { Background, holdfast } from "./background.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast } from "./run-holdfast.ts";

describe("a replaced file", () => {
  let node: DevNode;
  let folder: TemporaryFolder;
  let collector: Awaited<ReturnType<typeof startCollector>>;

  function write(name: string, text: string): string {
    writeFileSync(join(folder.path, name), text, { mode: 0o600 });
    return join(folder.path, name);
  }

  const administratorToken = (letter: string) => `hft_${letter.repeat(22)}_${letter.repeat(43)}`;
  function writeAdministrator(letter: string): string {
    const tokenSha256 = createHash("sha256").update(administratorToken(letter)).digest("hex");
    const principalArn = "arn:aws:iam::000000000000:user/administrator";
    return write("admin.json", JSON.stringify({ principalArn, tokenSha256, oneTime: false }));
  }

  before(async () => {
    [folder, collector] = [await temporaryFolder(), await startCollector()];
    const https = {
      url: collector.address.url,
      caFile: write(
        "collector.pem",
        (await loopbackCertificate([{ type: "dns", value: "x" }])).cert,
      ),
      tokenFile: write("collector.token", "expired"),
    };
    node = await startDevNode({
      settings: { audit: { https }, administratorFile: writeAdministrator("a") },
    });
    await node.client.createSecret({ name: "db", secretString: "first" });
    await node.client.createPrincipal({ principal: "user/app" });
    await node.holdfast("access grant user/app read db");
  });

  after(async () => {
    collector[Symbol.dispose]();
    await node[Symbol.asyncDispose]();
    await folder[Symbol.asyncDispose]();
  });

  async function newToken(): Promise<{ token: string; revoke: () => Promise<unknown> }> {
    const principal = "user/app";
    const { token = "", tokenId = "" } = await node.client.createToken({ principal });
    return { token, revoke: () => node.client.deleteToken({ principal, tokenId }) };
  }

  it("gives a node its collector's token and CA", async () => {
    assert.equal(collector.received, "");

    write("collector.token", `${collector.address.token}\n`);
    write("collector.pem", collector.address.ca);

    await eventually(() => collector.received.includes("CreateSecret"));
  });

  it("gives a node its administrator, and ends the former one", async () => {
    const isAccepted = async (letter: string): Promise<boolean> => {
      const options = optionsFromEnvironment(node.environment);
      using client = new HoldfastClient({ ...options, token: administratorToken(letter) });
      return await client.whoAmI().then(Boolean, () => false);
    };
    assert.ok(await isAccepted("a"));

    writeAdministrator("b");

    await eventually(async () => !(await isAccepted("a")));
    assert.ok(await isAccepted("b"));
  });

  it("gives the agent its clients' token", async () => {
    const AWS_TOKEN = `file://${write("ssrf", "former")}`;
    await using agent = await RunningAgent.start(folder.path, { ...node.environment, AWS_TOKEN });
    assert.equal((await agent.get("/v1/db")).status, 403);

    write("ssrf", "local-token\n");

    await eventually(async () => (await agent.get("/v1/db")).status === 200);
  });

  it("gives a client the token of another region", async () => {
    const settings = (token: string): string =>
      Object.entries({ ...node.environment, HOLDFAST_TOKEN: token })
        .map(([name, value]) => `${name}=${value}\n`)
        .join("");
    const [first, second] = [await newToken(), await newToken()];
    const HOLDFAST_OTHER_REGIONS = write("other.env", settings(first.token));
    const { otherRegions: [other] = [] } = optionsFromEnvironment({
      ...node.environment,
      HOLDFAST_OTHER_REGIONS,
    });
    assert.ok(other);
    using client = new HoldfastClient(other);
    await first.revoke();

    write("other.env", settings(second.token));

    await eventually(() => client.getSecretValue({ secretId: "db" }).then(Boolean, () => false));
  });

  for (const source of ["--token-file", "profile"]) {
    it(`gives run --watch the token of its ${source}`, async () => {
      const { HOLDFAST_ENDPOINT = "", HOLDFAST_CA_FILE = "" } = node.environment;
      const environment = { XDG_CONFIG_HOME: folder.path, HOLDFAST_ENDPOINT, HOLDFAST_CA_FILE };
      const [first, second] = [await newToken(), await newToken()];
      const use = async (token: string): Promise<string[]> => {
        const flags = ["--token-file", write("token", token)];
        if (source !== "profile") return flags;
        assert.equal((await runHoldfast(["login", ...flags], { environment })).exitCode, 0);
        return [];
      };
      const line = "run --watch --poll-interval 1 --no-mask --env V=db".split(" ");
      const program = ["--", "sh", "-c", "echo is $V; read -r line"];
      const words = [...holdfast, ...line, ...(await use(first.token)), ...program];
      await using run = new Background(words, environment, folder.path);
      await run.prints(/^is /);

      await first.revoke();
      await use(second.token);
      await node.client.putSecretValue({ secretId: "db", secretString: source });

      await run.prints(new RegExp(`^is ${source}$`, "m"));
    });
  }
});
