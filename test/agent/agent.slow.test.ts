// The agent as a real process, against a real node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import type { RequestOptions } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { Background, holdfast } from "../cli/background.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { runHoldfast } from "../cli/run-holdfast.ts";
import { RunningAgent, ssrfHeader } from "./running-agent.ts";
import { until } from "../support/waiting.ts";

function policy(statement: object): string {
  return JSON.stringify({ Version: "2012-10-17", Statement: { Effect: "Allow", ...statement } });
}

describe("holdfast agent", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
    for (const name of ["app/db", "team/db"]) await create(name, `value of ${name}`);
  });

  after(() => node[Symbol.asyncDispose]());

  async function create(name: string, secretString: string): Promise<void> {
    await node.client.createSecret({ name, secretString });
  }

  function start(toml: string, environment: object = {}): Promise<RunningAgent> {
    return RunningAgent.start(node.folder, { ...node.environment, ...environment }, toml);
  }

  function serves(agent: RunningAgent, id: string, expected: string): Promise<void> {
    return until(`${id} is ${expected}`, async () => (await agent.value(id)) === expected);
  }

  /** It may read the secrets with this prefix, and may not watch. Returns its ARN. */
  async function reader(principal: string, prefix: string, trustPolicy?: string): Promise<string> {
    const created = await node.client.createPrincipal({ principal, trustPolicy });
    const Resource = `arn:aws:secretsmanager:*:*:secret:${prefix}*`;
    const policyDocument = policy({ Action: "secretsmanager:GetSecretValue", Resource });
    await node.client.putPolicy({ policyName: "read", policyDocument, holder: principal });
    return created.principal?.arn ?? "";
  }

  describe("with AWS's HTTP contract", () => {
    let agent: RunningAgent;

    before(async () => {
      writeFileSync(join(node.folder, "ssrf"), "local-token\n");
      const toml = 'socket_path = "a.sock"\nrevalidate_seconds = 3600';
      agent = await start(toml, { AWS_TOKEN: `file://${join(node.folder, "ssrf")}` });
    });

    after(() => agent[Symbol.asyncDispose]());

    it("returns a secret by query, by path and over the socket", async () => {
      const stored = await node.client.getSecretValue({ secretId: "app/db" });
      const socketPath = join(agent.folder, "a.sock");

      for (const { status, body, headers } of [
        await agent.get("/secretsmanager/get?secretId=app%2Fdb&refreshNow=FALSE"),
        await agent.get(`/v1/${stored.arn ?? ""}`, { headers: { "X-Vault-Token": "local-token" } }),
        await agent.get("/v1/app/db?versionStage=AWSCURRENT", { socketPath }),
      ]) {
        assert.deepEqual(
          [status, headers["content-type"], headers["x-holdfast-stale"]],
          [200, undefined, "false"],
        );
        assert.match(headers.age ?? "", /^\d+$/);
        assert.deepEqual(JSON.parse(body), {
          ARN: stored.arn,
          Name: "app/db",
          VersionId: stored.versionId,
          SecretString: "value of app/db",
          VersionStages: ["AWSCURRENT"],
          CreatedDate: String((stored.createdDate ?? 0) / 1_000),
        });
      }
      assert.equal(statSync(socketPath).mode & 0o777, 0o600);
    });

    it("returns binary as base64, and references as they are stored", async () => {
      await node.client.createSecret({ name: "bin", secretBinary: Uint8Array.of(0, 255) });
      await create("ref", "{{holdfast:app/db}}");

      assert.match((await agent.get("/v1/bin")).body, /"VersionId":"[^"]+","SecretBinary":"AP8=",/);
      assert.equal(await agent.value("ref"), "{{holdfast:app/db}}");
    });

    it("makes AWS's checks in AWS's order", async () => {
      const forwarded = { headers: { "X-Forwarded-For": "" } };
      const cases: [path: string, options: RequestOptions, answer: string][] = [
        ["/ping", forwarded, "200 healthy"],
        ["/ping", { method: "POST" }, "405 Not allowed"],
        ["/ready", { headers: {} }, "200 ready"],
        ["/other", { ...forwarded, method: "POST" }, "400 Forwarded"],
        ["/other", { headers: {}, method: "POST" }, "403 Bad Token"],
        ["/v1/app/db", { headers: { "X-Vault-Token": "local-tokem" } }, "403 Bad Token"],
        ["/v1/app/db", { headers: { ...ssrfHeader, Host: "example.test" } }, "400 Bad Host"],
        ["/other", { method: "POST" }, "405 Not allowed"],
        ["/other", {}, "404 Not found"],
        ["/secretsmanager/get?x=1", {}, "400 unknown parameter: x"],
        ["/v1/a?secretId=b", {}, "400 unknown parameter: secretId"],
        ["/secretsmanager/get?versionId=1", {}, "400 missing parameter secretId"],
        ["/v1/?x=1", {}, "400 missing secret ID"],
        ["/v1/a?refreshNow=yes", {}, "400 invalid refreshNow value"],
        [
          "/v1/a?roleArn=r",
          {},
          "400 invalid roleArn format, expected arn:<partition>:iam::<account>:role/<name>",
        ],
        [
          "/v1/a",
          {},
          `400 {"__type":"ResourceNotFoundException","message":"Secrets Manager can't find the specified secret."}`,
        ],
      ];

      for (const [path, options, answer] of cases) {
        const { status = 0, body } = await agent.get(path, options);
        assert.equal(`${status} ${body}`, answer, path);
      }
      assert.equal(await agent.value("app%2Fdb"), "400 ValidationException");
    });

    it("follows a secret through its creation, a change and its deletion", async () => {
      assert.equal(await agent.value("life"), "400 ResourceNotFoundException");
      await create("life", "one");
      assert.equal(await agent.value("life"), "one");

      await node.client.putSecretValue({ secretId: "life", secretString: "two" });
      await serves(agent, "life", "two");
      await node.client.deleteSecret({ secretId: "life" });
      await serves(agent, "life", "400 InvalidRequestException");
    });

    it("logs no value and no token, and removes its socket when it stops", async () => {
      agent.process.kill();

      assert.equal(await agent.ending, 0);
      assert.equal(
        readFileSync(join(agent.folder, "logs/holdfast-agent.log"), "utf8"),
        agent.stderr,
      );
      assert.doesNotMatch(agent.stderr, /value of|local-toke|hft_/);
      assert.equal(existsSync(join(agent.folder, "a.sock")), false);
    });
  });

  it("does not start without a token for its clients, or with one that Holdfast rejects", async () => {
    for (const [environment, ending, message] of [
      [{ AWS_TOKEN: undefined }, 2, /no token for its clients: set AWS_TOKEN/],
      [{ HOLDFAST_TOKEN: "hft_wrong" }, 1, /security token .* is invalid/],
    ] as const) {
      await using agent = await RunningAgent.launch(node.folder, {
        ...node.environment,
        ...environment,
      });

      assert.equal(await agent.ending, ending);
      assert.match(agent.stderr, message);
    }
  });

  it("prefetches by name and by tag, honours refreshNow, and limits connections", async () => {
    await reader("user/warm", "warm/");
    const listing = policy({ Action: "secretsmanager:ListSecrets", Resource: "*" });
    await node.client.putPolicy({
      policyName: "list",
      policyDocument: listing,
      holder: "user/warm",
    });
    const { token } = await node.client.createToken({ principal: "user/warm" });
    await create("warm/named", "old");
    await node.client.createSecret({
      name: "warm/tagged",
      secretString: "old",
      tags: [{ key: "warm", value: "" }],
    });
    // Without DescribeSecret it is told of no change, so an old value shows that it was cached.
    await using agent = await start(
      `revalidate_seconds = 3600
      max_conn = 2
      prefetch.secrets = [{ secret_id = "warm/missing" }, { secret_id = "warm/named" }]
      prefetch.filter_tags = [{ key = "warm" }]`,
      { HOLDFAST_TOKEN: token },
    );
    await until("it is ready", async () => (await agent.get("/ready")).status === 200);

    for (const secretId of ["warm/named", "warm/tagged"]) {
      await node.client.putSecretValue({ secretId, secretString: "new" });
      assert.equal(await agent.value(secretId), "old");
      assert.equal(await agent.value(`${secretId}?refreshNow=1`), "new");
      assert.equal(await agent.value(secretId), "new");
    }
    const held = [0, 1].map(() => connect(agent.port, "127.0.0.1"));
    await Promise.all(held.map((socket) => once(socket, "connect")));
    const [over, ping] = [await agent.get("/v1/warm/named"), await agent.get("/ping")];
    for (const socket of held) socket.destroy();

    assert.deepEqual(
      [over.status, over.body, ping.status],
      [429, "Connection limit exceeded", 200],
    );
  });

  it("stops serving what is denied or revoked, and takes a new token from its file", async () => {
    const principal = "user/app";
    await reader(principal, "app/");
    const { token = "", tokenId = "" } = await node.client.createToken({ principal });
    const file = join(node.folder, "app.token");
    writeFileSync(file, token);
    await using agent = await start(`revalidate_seconds = 1\ncredentials_file_path = "${file}"`);
    assert.equal(await agent.value("app/db"), "value of app/db");

    await node.client.deleteToken({ principal, tokenId });
    await serves(agent, "app/db", "400 UnrecognizedClientException");
    await until(
      "it is not ready",
      async () => (await agent.get("/ready")).body === "credentials rejected",
    );
    writeFileSync(file, (await node.client.createToken({ principal })).token ?? "");
    await serves(agent, "app/db", "value of app/db");
    await node.client.deletePolicy({ policyName: "read", holder: principal });
    await serves(agent, "app/db", "400 AccessDeniedException");
  });

  it("reads as a role, with a cache of its own, for as long as it may assume it", async () => {
    const user = await reader("user/host", "app/");
    const trust = (AWS: string): string => policy({ Action: "sts:AssumeRole", Principal: { AWS } });
    const role = await reader("role/team", "team/", trust(user));
    const { token } = await node.client.createToken({ principal: "user/host" });
    await using agent = await start("revalidate_seconds = 0\nmax_roles = 1", {
      HOLDFAST_TOKEN: token,
    });
    const asRole = `team/db?roleArn=${role}`;

    assert.equal(await agent.value(`${asRole}-other`), "403 AccessDeniedException");
    assert.equal(await agent.value(asRole), "value of team/db");
    assert.equal(await agent.value("team/db"), "400 AccessDeniedException");
    assert.equal(await agent.value(`${asRole}-other`), "400 MaxRolesExceeded");

    await node.client.endSessions({ principal: "role/team" });
    assert.equal(await agent.value(asRole), "value of team/db");

    await node.client.updatePrincipal({ principal: "role/team", trustPolicy: trust(role) });
    await serves(agent, asRole, "403 AccessDeniedException");
  });

  it("keeps a template current, runs its command after each change, and is ready only then", async () => {
    const [source = "", out = "", calls = ""] = ["t.tpl", "new/t.out", "t.calls"].map((name) =>
      join(node.folder, name),
    );
    writeFileSync(source, "pw={{ holdfast:later }}\n");
    writeFileSync(calls, "");
    await using agent = await start(`[[templates]]
      source = "${source}"
      destination = "${out}"
      command = "cat ${out} >> ${calls}; printenv HOLDFAST_TOKEN >> ${calls}; true"`);
    const called = (text: string): Promise<void> =>
      until(text, () => readFileSync(calls, "utf8") === text);
    await agent.prints(/Failed to render/);
    assert.deepEqual([(await agent.get("/ready")).status, existsSync(out)], [503, false]);

    await create("later", "one");
    await called("pw=one\n");
    await node.client.tagResource({ secretId: "later", tags: [{ key: "k", value: "v" }] });
    await node.client.putSecretValue({ secretId: "later", secretString: "two" });
    await called("pw=one\npw=two\n");
    await node.client.deleteSecret({ secretId: "later" });
    await agent.prints(/marked for deletion/);

    assert.equal(readFileSync(out, "utf8"), "pw=two\n");
    assert.equal(statSync(out).mode & 0o777, 0o600);
    assert.equal((await agent.get("/ready")).status, 200);
  });

  it("serves the last value while the node is sealed, and run --watch keeps its program", async () => {
    await create("sealed", "one");
    await using agent = await start("revalidate_seconds = 0");
    const line = "run --watch --poll-interval 1 --from sealed -- sh -c".split(" ");
    await using run = new Background(
      [...holdfast, ...line, "echo $SEALED; read -r x"],
      node.environment,
      node.folder,
    );
    const operate = async (verb: string): Promise<void> => {
      const done = await runHoldfast([verb, "--data-dir", join(node.folder, "node")], {});
      assert.equal(done.exitCode, 0, done.stderr);
    };
    await run.prints(/one/);
    assert.equal(await agent.value("sealed"), "one");

    await operate("seal");
    const [stale, uncached] = await Promise.all([agent.get("/v1/sealed"), agent.value("app/db")]);
    await run.prints(/keeps running/);
    await operate("unseal");
    await node.client.putSecretValue({ secretId: "sealed", secretString: "two" });

    assert.deepEqual([stale.status, stale.headers["x-holdfast-stale"]], [200, "true"]);
    assert.equal(uncached, "503 ServiceUnavailableException");
    await serves(agent, "sealed", "two");
    await run.prints(/^one\ntwo\n$/);
  });
});
