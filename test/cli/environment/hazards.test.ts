// Each hazard of variables stops a script, and is a question on a terminal.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import type { HazardCode } from "../../../src/contract/hazards.ts";
import { labelsOf } from "../../../src/contract/version-labels.ts";
import { createApplication, harmfulValues } from "../../support/variable-hazards.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

const cases: readonly (readonly [HazardCode, string, RegExp])[] = [
  ...harmfulValues.map(
    ([code, cell, value, message]) =>
      [code, `set -e APP/${cell.replace("/", "/ ")}=${value}`, message] as const,
  ),
  ["override_left_behind", "rename API_KEY TOKEN -e APP/dev/", /override of API_KEY would stay/],
  ["older_grant_applies", "rename PORT OPEN -e APP/dev/", /already has a grant/],
  ["file_name_stored", `set -e APP/dev/ CERT=@${import.meta.filename}`, /the name of a file/],
  ["folder_unknown", "set -e APP/prodd/ PORT=1", /beside APP\/dev\/, APP\/prod\//],
  ["folder_unknown", "import new.env --prefix APP/prodd/", /beside APP\/dev\/, APP\/prod\//],
  [
    "rotated_login_replaced",
    "import old.json --prefix APP/dev/ --existing overwrite",
    /is rotated/,
  ],
  ["secret_promoted_unnamed", "promote APP/previews/1/ APP/prod-eu/", /not named: API_KEY/],
  ["subfolder_included", "env create APP/qa/ --include APP-base/", /secrets of APP-base\/prod\//],
  ["variables_taken_away", "env create APP/dev/worker/", /APP\/dev\/, .* will no longer get/],
  ["secret_promoted_unnamed", "promote APP/previews/1/ APP/prod/", /not named: API_KEY/],
];

describe("a hazard of variables", () => {
  let node: DevNode;
  let admin: Workspace;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    await createApplication(node.client, admin.app);
    admin.write("new.env", "PORT=1\n");
    admin.write("old.json", JSON.stringify({ db: '{"password":"old"}' }));
  });

  const listVersions = async () => {
    const filters = [{ key: "name", values: [admin.app] }];
    const { secretList } = await node.client.listSecrets({ filters });
    const { environments } = await node.client.listEnvironments({ prefix: `${admin.app}/` });
    const current = secretList.map((each) =>
      labelsOf(each.secretVersionsToStages).get("AWSCURRENT"),
    );
    return [current, environments.map(({ prefix }) => prefix)];
  };

  for (const [code, line, message] of cases) {
    it(`${code} stops a script and asks a person, until its flag is given`, async () => {
      const stored = await listVersions();
      const refused = await admin.here(`${line} --yes -o json`);
      const { Error: error } = JSON.parse(String(/^\{"Error".*/m.exec(refused.output))) as {
        Error: Record<string, string>;
      };
      assert.deepEqual([refused.exitCode, error["Code"]], [1, code]);
      assert.match(String(error["Message"]), message);

      const declined = await admin.here(line, "n\n", "n\n");
      assert.equal(declined.exitCode, 2, declined.output);
      assert.match(declined.output, message);
      assert.deepEqual(await listVersions(), stored);

      const flags = /To go on anyway, add (.*)\.$/.exec(String(error["Hint"]))?.[1];
      await admin.typed(`${line} --yes ${flags}`);
      assert.notDeepEqual(await listVersions(), stored);
    });
  }

  const refusal = async (line: string, who = admin) => {
    const { exitCode, output } = await who.here(line);
    assert.equal(exitCode, 1, output);
    return output;
  };

  it("is found among more variables than the effect lists", async () => {
    const names = Array.from({ length: 201 }, (_, at) => `A${at}`);
    admin.write("many.env", `${names.map((name) => `${name}=x`).join("\n")}\nAPI_KEY=\n`);

    assert.match(await refusal("import many.env -e APP/dev/ --yes"), /API_KEY would become empty/);
  });

  it("is found in a secret to which a variable only refers", async () => {
    await admin.store({ "vendor/pay": '{"key":"secret"}' });
    await admin.typed("set -e APP/prod/ PAY={{holdfast:APP/vendor/pay#key}}");

    const output = await refusal("secret set APP/vendor/pay key= --force");

    assert.match(output, /PAY would become empty[^]*add --override-protection\./);
  });

  it("needs the override if a hidden protected environment inherits the value", async () => {
    await admin.store({ "shared/KEY": "secret" });
    await admin.typed("env update APP/prod/ --include APP/shared/ --yes");
    const writer = await admin.as("writer", "write APP/shared/");

    const output = await refusal("set -e APP/shared/ KEY= --force", writer);

    assert.match(output, /1 protected environment that you may not see might get that value/);
    assert.doesNotMatch(output, /APP\/prod/);
  });

  it("needs the override if the command finds it, and production would change", async () => {
    await admin.typed("set -e APP/prod/ PASSWORD={{holdfast:APP/dev/db#password}}");
    const line = "import old.json --prefix APP/dev/ --existing overwrite --yes --force";

    assert.match(await refusal(line), /is rotated[^]*add --override-protection\./);
  });

  it("is none if an address or a version becomes a word", async () => {
    await admin.typed("set -e APP/dev/ MAIL_HOST=127.0.0.1 VERSION=1.2");
    await admin.typed("set -e APP/dev/ MAIL_HOST=localhost VERSION=1.2.1");
    await admin.typed("set -e APP/dev/ VERSION=1.2.2-rc1");

    assert.match(await refusal("set -e APP/dev/ PORT=127.0.0.1"), /no longer be a number/);
    assert.match(await refusal("set -e APP/dev/ MAIL_HOST="), /MAIL_HOST would become empty/);
  });

  it("advises the share that lets in a service token of another folder", async () => {
    await admin.store({ "mail/KEY": "secret" });
    await admin.typed("set -e APP/qa/ A=1");
    await admin.typed("token create ci -e APP/previews/ --yes");
    await admin.typed("access grant readers/APP/previews/ read APP/qa/");
    const line = "env update APP/qa/ --include APP/mail/ --share --yes";

    const output = await refusal(line);
    await admin.typed(String(/first run "holdfast (.*?)"/.exec(output)?.[1]));

    assert.doesNotMatch(output, /add --share/);
    await admin.typed(line);
  });

  it("fails a grant that would shorten or lower access which stays", async () => {
    await admin.as("bob", "read APP/prod/");
    assert.match(await refusal("access grant user/bob-APP read APP/prod/ --for 1h"), /not expire/);
    await admin.typed("access grant user/bob-APP write APP/prod/ --for 1h");

    await admin.typed("access grant user/bob-APP write APP/");
    assert.match(await refusal("access grant user/bob-APP list APP/prod/"), /can still read/);
  });

  it("stops --generate at an inherited value, and then keeps the generated one", async () => {
    await admin.typed("env create APP/qa/ --include APP/dev/ --yes");
    const line = "set -e APP/qa/ API_KEY --generate";

    assert.match(await refusal(line), /APP\/qa\/ inherits API_KEY[^]*--existing skip/);
    await admin.typed(`${line} --force`);
    const generated = await admin.stored("qa/API_KEY");
    await admin.typed(`${line} --force`);

    assert.equal(await admin.stored("qa/API_KEY"), generated);
  });

  it("is none if an addition to a folder that production includes is undone", async () => {
    await admin.store({ "shared/KEY": "secret" });
    await admin.typed("env update APP/prod/ --include APP/shared/ --yes");
    await admin.typed("set -e APP/shared/ NEW=x");

    await admin.typed("unset -e APP/shared/ NEW");
  });

  it("is found in a command that writes one secret", async () => {
    admin.write("port", "eighty");
    const { output } = await admin.here("secret put APP/dev/PORT --value-file port");
    assert.match(output, /^Nothing was changed.*PORT would no longer be a number/);
  });

  for (const line of [
    "set -e APP/dev/ PORT=8080 API_KEY=next NEW=",
    "set -e APP/previews/1/ URL=postgres://own:login@127.0.0.1/preview",
    "set -e APP/staging/ PORT=1",
    "set -e APP-new/ PORT=1",
    "promote APP/previews/1/ APP/prod/ API_KEY --yes",
    "env create APP/previews/2/ --include APP/dev/",
  ]) {
    it(`is not seen in ordinary work: ${line}`, async () => {
      const { exitCode, output } = await admin.here(line);
      assert.equal(exitCode, 0, output);
    });
  }

  describe("set --generate", () => {
    it("keeps a value that exists", async () => {
      assert.match(await admin.typed("set -e APP/dev/ API_KEY NEW --generate"), /stay as they are/);
      assert.equal(await admin.stored("dev/API_KEY"), "key-of-dev");
      assert.match(String(await admin.stored("dev/NEW")), /^[\da-f]{64}$/);
    });

    it("replaces it with --existing overwrite", async () => {
      await admin.typed("set -e APP/dev/ API_KEY --generate --existing overwrite");
      assert.match(String(await admin.stored("dev/API_KEY")), /^[\da-f]{64}$/);
    });

    it("fills an empty variable", async () => {
      await admin.typed("set -e APP/dev/ NEW=");
      await admin.typed("set -e APP/dev/ NEW --generate");
      assert.match(String(await admin.stored("dev/NEW")), /^[\da-f]{64}$/);
    });
  });
});
