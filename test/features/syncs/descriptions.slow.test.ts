// The stand-ins are only worth what these show: the checks reject what is wrong, and GitHub's own
// client works.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { before, describe, it } from "mocha";
import { requireCondaProgram } from "../../support/private-server.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { describeGitHub, describeVercel, type Described } from "./stand-ins/descriptions.ts";
import type { GitHubStandIn } from "./stand-ins/github.ts";
import { serve, type Check, type Request } from "./stand-ins/stand-in.ts";

function toRequest(line: string, json?: object): Request {
  const [method = "", path = ""] = line.split(" ");
  const headers = { "content-type": "application/json" };
  const body = json === undefined ? "" : JSON.stringify(json);
  return { method, url: new URL(path, "https://127.0.0.1"), headers, body };
}

function assertRejected(check: Check, exchange: Parameters<Check>, reason: RegExp): void {
  assert.throws(() => {
    check(...exchange);
  }, reason);
}

describe("GitHub's description", () => {
  const secrets = "/repos/acme/shop/actions/secrets";
  const sealed = { key_id: "1", encrypted_value: "AAAA" };
  let github: Described<GitHubStandIn>;

  before(function () {
    github = describeGitHub(this);
  });

  it("rejects a wrong request", () => {
    const done = { status: 204 };
    github.check(toRequest(`PUT ${secrets}/A`, sealed), done);
    for (const [request, reason] of [
      [toRequest(`POST ${secrets}/A`, sealed), /GitHub has no POST/],
      [toRequest(`PUT ${secrets}/A?force=1`, sealed), /no parameter force/],
      [toRequest(`PUT ${secrets}/A`, { encrypted_value: "AAAA" }), /required property 'key_id'/],
      [toRequest(`PUT ${secrets}/A`, { ...sealed, encrypted_value: "?" }), /must match pattern/],
    ] as const) {
      assertRejected(github.check, [request, done], reason);
    }
  });

  it("rejects a wrong response", () => {
    const listing = toRequest(`GET ${secrets}`);
    const json = { total_count: 1, secrets: [{ name: "A" }] };
    assertRejected(github.check, [listing, { status: 200, json }], /property 'created_at'/);
    assertRejected(github.check, [listing, { status: 204 }], /never has the status 204/);
  });

  for (const [place, flags] of [
    ["shop", []],
    ["shop/production", ["--env", "production"]],
  ] as const) {
    it(`fits what gh sends to ${place}, and the stand-in's responses`, async function () {
      const program = requireCondaProgram(this, "gh", "gh");
      const { standIn, check } = github;
      await using served = await serve(standIn, check);
      await using folder = await temporaryFolder();
      const env = {
        GH_HOST: new URL(served.url).host,
        GH_ENTERPRISE_TOKEN: standIn.credential,
        GH_CONFIG_DIR: folder.path,
        GH_NO_UPDATE_NOTIFIER: "1",
        GH_TELEMETRY: "false",
        DO_NOT_TRACK: "1",
        HOME: folder.path,
        SSL_CERT_FILE: join(folder.path, "ca.pem"),
      };
      writeFileSync(env.SSL_CERT_FILE, served.ca);
      const gh = async (line: string): Promise<string> => {
        const words = [...line.split(" "), "--repo", `${env.GH_HOST}/acme/shop`, ...flags];
        return (await promisify(execFile)(program, words, { env, cwd: folder.path })).stdout;
      };

      await gh("secret set API_KEY --body pässword");
      assert.deepEqual([...standIn.values(place)], [["API_KEY", "pässword"]]);
      assert.match(await gh("secret list"), /^API_KEY\t\d{4}-/);
      await gh("secret delete API_KEY");
      assert.equal(standIn.values(place).size, 0);

      // For an environment's variable, gh first asks the GraphQL API, which the stand-in lacks.
      if (flags.length > 0) return;
      await gh("variable set HOLDFAST_SYNC --body first");
      await gh("variable set HOLDFAST_SYNC --body second");
      assert.equal(await gh("variable get HOLDFAST_SYNC"), "second\n");
      assert.match(await gh("variable list"), /^HOLDFAST_SYNC\tsecond\t/);
      await gh("variable delete HOLDFAST_SYNC");
      assert.equal(standIn.ledger(place), undefined);
    });
  }
});

describe("the schemas of Vercel's SDK", () => {
  const creation = "POST /v10/projects/shop/env";
  const row = { key: "A", value: "1", type: "sensitive", target: ["production"] };
  const created = { status: 201, json: { created: row, failed: [] } };
  let check: Check;

  before(async function () {
    ({ check } = await describeVercel(this));
  });

  it("reject a wrong request", () => {
    check(toRequest(creation, row), created);
    for (const [request, reason] of [
      [toRequest("POST /v9/projects/shop/env", row), /Vercel has no POST/],
      [toRequest(`${creation}?team=acme`, row), /unknown field/],
      [toRequest(creation, { ...row, note: "" }), /unknown field/],
      [toRequest(creation, { ...row, type: "hidden" }), /invalid_enum_value/],
    ] as const) {
      assertRejected(check, [request, created], reason);
    }
  });

  it("reject a wrong response", () => {
    const request = toRequest(creation, row);
    const json = { created: { ...row, key: 1 }, failed: [] };
    assertRejected(check, [request, { status: 201, json }], /wrong or missing field/);
    assertRejected(check, [request, { ...created, status: 200 }], /never has the status 200/);
  });
});
