// What people type who know another tool, and the command or flag to which the error leads.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { CommandBench } from "./command-bench.ts";
import { deletedSpellings } from "./deleted-spellings.ts";
import { runHoldfast } from "./run-holdfast.ts";

const guesses: Readonly<Record<string, string>> = {
  // Doppler and Infisical
  "secrets get API_KEY --plain": 'For example: "holdfast get ',
  "secrets delete API_KEY": '"holdfast unset VARIABLE"',
  "secrets download --format env": '"holdfast export"',
  "secrets upload .env": '"holdfast import SOURCE"',
  "configs tokens create": '"holdfast token create NAME"',
  projects: '"holdfast env list"',
  "projects create shop": '"holdfast setup APPLICATION"',
  approve: '"holdfast proposal approve ID"',
  "approve abc": '"holdfast access approve ID"',
  "use staging": "add -e NAME to a command",
  init: '"holdfast setup APPLICATION"',
  me: '"holdfast access whoami"',
  "list --config dev": "Use --environment",
  "list secrets": '"holdfast secret list"',
  environments: '"holdfast env list"',
  "export --format=json": 'For example: "holdfast export - --format json',
  "mv OLD NEW": '"holdfast rename ',
  "revert 4d42dc66": '"holdfast undo ',
  "generate SESSION_KEY": '"holdfast random-password"',
  "get API_KEY --version 1": '"holdfast secret versions SECRET"',
  "secret get db --version 1": "Use --version-id",
  "rollback API_KEY --version 1": '"holdfast secret rollback SECRET"',
  "secrets rename OLD NEW": '"holdfast rename ',
  "secrets generate SESSION_KEY": '"holdfast random-password"',
  "secrets copy API_KEY --from dev": '"holdfast promote ',
  "change-requests": '"holdfast proposal list"',
  "proposal merge abc": '"holdfast proposal approve ID"',
  "proposal cancel abc": '"holdfast proposal withdraw ID"',
  "proposal create": "Add --propose",
  "propose API_KEY=hunter2": "Add --propose",
  "proposal show abc --reveal": "Use --show-values",
  // Vault
  "operator rotate": '"holdfast key rotate KMS-KEY"',
  "kv metadata get secret/api": '"holdfast secret versions SECRET"',
  "kv get secret/db": '"holdfast secret get SECRET"',
  "kv put secret/db password=hunter2": '"holdfast secret set SECRET"',
  "secret put db password=hunter2": '"holdfast secret set SECRET"',
  "kv undelete secret/db": '"holdfast secret restore SECRET"',
  "kv metadata get secret/db": '"holdfast secret show SECRET"',
  "token lookup": '"holdfast access whoami"',
  "token delete abc": '"holdfast access token delete PRINCIPAL ID"',
  "policy write reader reader.hcl": '"holdfast access policy put NAME --file FILE"',
  "operator raft list-peers": '"holdfast cluster members"',
  "operator raft snapshot save b.snap": '"holdfast backup create FILE"',
  "operator step-down": '"holdfast cluster transfer NODE"',
  "operator unseal": '"holdfast unseal"',
  "secret get db -field=password": "Use --field",
  "access token create user/a --ttl 1h": "Use --for",
  // 1Password and Heroku
  "read op://shop/db/password": '"holdfast secret get SECRET"',
  "item list": '"holdfast secret list"',
  "inject -i app.tpl -o app.conf": 'use --out. For example: "holdfast inject ',
  signin: '"holdfast login"',
  config: '"holdfast list"',
  "config:set API_KEY=hunter2": '"holdfast set NAME=VALUE"',
  "config:unset API_KEY": '"holdfast unset VARIABLE"',
  releases: '"holdfast secret history SECRET"',
  logs: '"holdfast audit search"',
  // The AWS CLI
  "secretsmanager get-secret-value --secret-id db": '"holdfast secret get SECRET"',
  "secret list-secret-version-ids": '"holdfast secret versions SECRET"',
  "sts get-caller-identity": '"holdfast access whoami"',
  "secret get --secret-id db":
    'That is an argument here. For example: "holdfast secret get prod/db',
  "secret list --prefix prod/":
    'That is an argument here. For example: "holdfast secret list prod/',
  // Ours, in another place or misspelled
  "offboard dana": '"holdfast access offboard PERSON"',
  failover: '"holdfast region failover"',
  "server start --data-dir node": "run the command line that first started it",
  "user create dana": '"holdfast access create KIND/NAME"',
  "secret rm db": '"holdfast secret delete SECRET"',
  sceret: 'Did you mean "holdfast secret"?',
  "secret list --limt 3": "Did you mean --limit?",
  "status --json": "Use --output json",
  "access grant": 'For example: "holdfast access grant ',
  "webhook fire": '"holdfast webhook" has create, list, show, test, delete.',
};

describe("a wrong guess", () => {
  for (const [line, advice] of Object.entries(guesses)) {
    it(`${line} leads to ${advice}`, async () => {
      const { exitCode, stderr } = await runHoldfast(line.split(" "), {});

      assert.equal(exitCode, 2, stderr);
      assert.ok(stderr.includes(advice), stderr);
      assert.doesNotMatch(stderr, /hunter2/);
    });
  }

  it("gets no spelling that is not near", async () => {
    for (const line of ["gent", "frobnicate", "secret list --pre x"]) {
      const { stderr } = await runHoldfast(line.split(" "), {});

      assert.equal(stderr.includes("Did you mean"), line === "gent", stderr);
    }
  });

  it("has its advice in the hint of JSON", async () => {
    const { stderr } = await runHoldfast(["-o", "json", "secret", "rm", "db"], {});

    const { Error: error } = JSON.parse(stderr) as { Error: { Code: string; Hint: string } };
    assert.equal(error.Code, "usage");
    assert.match(error.Hint, /holdfast secret delete SECRET/);
  });
});

describe("a deleted spelling", () => {
  let bench: CommandBench;
  before(async () => {
    bench = await CommandBench.open(() => Promise.resolve({}));
  });
  after(() => bench[Symbol.asyncDispose]());

  for (const [spelling, rest, advice] of deletedSpellings) {
    it(`${spelling} calls nothing, and leads to its twin`, async () => {
      const { exitCode, stdout, stderr } = await bench.holdfast(`${spelling} ${rest}`.trim());

      assert.deepEqual([exitCode, stdout, bench.requests], [2, "", []], stderr);
      assert.ok(stderr.includes(advice), stderr);
    });
  }
});
