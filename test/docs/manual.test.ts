// The manual agrees with the code, and the checks that say so can fail.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { z } from "zod";
import { commandTable, commandTableFile } from "../../scripts/docs/commands.ts";
import { configurationReference, undescribedKeys } from "../../scripts/docs/configuration.ts";
import { alertFile, withHealthAlerts } from "../../scripts/docs/health.ts";
import { brokenLinks, readPages, regenerate } from "../../scripts/docs/pages.ts";
import { sections } from "../../scripts/docs/sections.ts";
import { serviceConfig, serviceConfigFile } from "../../scripts/docs/service-config.ts";
import { packageFolder } from "../../src/base/package-folder.ts";
import { objectionMeanings } from "../../src/features/rotation/shared/objections.ts";

const root = packageFolder();

function membersOf(file: string, name: string): string[] {
  const source = readFileSync(join(root, file), "utf8");
  const [body = ""] = RegExp(`^export interface ${name}\\b.*?^}`, "ms").exec(source) ?? [];
  return body.match(/(?<=^ {2}readonly )\w+/gm) ?? assert.fail(`${file} declares ${name}`);
}

describe("the manual", () => {
  const pages = readPages(root);
  const titleOf = (path: string) => /^# (.*)/.exec(pages.get(path) ?? "")?.[1];

  it("describes every configuration key", () => {
    assert.deepEqual(undescribedKeys(), []);
  });

  it("has no stale generated section", () => {
    const stale = [...pages].filter(([, text]) => regenerate(text, sections) !== text);
    const paths = stale.map(([path]) => path);

    assert.deepEqual(paths, [], `Run "npm run docs" to update ${paths.join(", ")}.`);
  });

  it("has a table of commands that is up to date, for the compiler", () => {
    assert.equal(
      readFileSync(join(root, commandTableFile), "utf8"),
      commandTable(),
      "npm run docs",
    );
  });

  it("ships a gRPC service configuration that is up to date", () => {
    const shipped = readFileSync(join(root, serviceConfigFile), "utf8");
    assert.equal(shipped, serviceConfig(), "npm run docs");
  });

  it("has gRPC retry a throttled read, but no write that exceeds a quota", () => {
    const { methodConfig } = JSON.parse(serviceConfig()) as { methodConfig: object[] };
    const configOf = (method: string) =>
      methodConfig
        .map((each) => JSON.stringify(each))
        .filter((each) => each.includes(`"${method}"`))
        .join();

    assert.match(configOf("GetEnvironment"), /RESOURCE_EXHAUSTED/);
    assert.doesNotMatch(configOf("CreateSecret"), /RESOURCE_EXHAUSTED/);
  });

  it("ships an alert rule for each health check", () => {
    const rules = readFileSync(join(root, alertFile), "utf8");

    assert.equal(rules, withHealthAlerts(rules), 'Run "npm run docs".');
  });

  it("shows every generated section", () => {
    const all = [...pages.values()].join("\n");

    for (const name of Object.keys(sections)) {
      assert.ok(all.includes(`<!-- generated: ${name} -->`), name);
    }
  });

  it("shows a proxy's configuration or a unit only as a quotation of a shipped file", () => {
    const generated = /^<!-- generated: .*?^<!-- end generated -->$/gms;
    const withOwnCopy = [...pages].filter(([, text]) =>
      /^ *(?:```(?:haproxy|nginx)|\[Service\])$/m.test(text.replaceAll(generated, "")),
    );

    assert.deepEqual(
      withOwnCopy.map(([path]) => path),
      [],
    );
  });

  it("lists every page in its index", () => {
    const index = pages.get("docs/README.md") ?? "";
    const unlisted = [...pages.keys()].filter(
      (path) =>
        path.startsWith("docs/") && !index.includes(`- [${titleOf(path)}](${path.slice(5)})`),
    );

    assert.deepEqual(unlisted, ["docs/README.md"]);
  });

  it("says no more than 900 words about a release, besides a row for each break", () => {
    const releases = (pages.get("CHANGELOG.md") ?? "").split(/^## /m).slice(1);
    const long = releases.filter(
      (text) => text.replaceAll(/^\|.*/gm, "").split(/\s+/).length > 900,
    );

    assert.ok(releases.length >= 5);
    assert.deepEqual(
      long.map((text) => text.slice(0, 5)),
      [],
    );
  });

  it("names no more than 15 changes of a release, from 0.10.0 on", () => {
    const [since = ""] = (pages.get("CHANGELOG.md") ?? "").split(/^## 0\.9\.0$/m);
    const releases = since.split(/^## /m).slice(1);

    assert.notDeepEqual(releases, []);
    for (const text of releases) {
      const items = text.match(/^ *- /gm) ?? [];
      assert.ok(items.length <= 15, `${text.slice(0, 5)} has ${items.length} items`);
    }
  });

  it("describes every hook of a feature", () => {
    const hooks = [
      ...membersOf("src/core/feature/feature.ts", "Feature"),
      ...membersOf("src/core/feature/feature.ts", "Running"),
      ...membersOf("src/core/services/extensions.ts", "Hooks"),
      ...membersOf("src/core/services/extensions.ts", "Environments"),
    ];
    const page = pages.get("docs/internals/architecture.md") ?? "";

    assert.deepEqual(
      hooks.filter((hook) => !page.includes(`\`${hook}\``)),
      [],
    );
  });

  it("lists every objection to a rotation", () => {
    const listed = pages.get("docs/reference/objections.md")?.match(/(?<=^- \*\*`)\w+/gm);

    assert.deepEqual(listed, Object.keys(objectionMeanings));
  });

  it("has no broken link", () => {
    assert.deepEqual(brokenLinks(root, pages), []);
  });
});

describe("the manual's checks", () => {
  it("find a key without a description inside objects, lists and unions", () => {
    const variant = z.object({ kind: z.literal("a").describe("A."), bare: z.string() });
    const schema = z.object({
      section: z.object({ bare: z.number().default(1) }).prefault({}),
      list: z.array(z.discriminatedUnion("kind", [variant])).describe("A list."),
    });

    assert.deepEqual(undescribedKeys(schema), ["section", "section.bare", "list[].bare"]);
  });

  it("give a key's type, range and default", () => {
    const schema = z.object({ size: z.int().min(1).max(9).default(4).describe("The size.") });

    assert.match(configurationReference(schema), /`size` \| integer, 1 to 9 \| `4` \| The size\./);
  });

  it("replace a generated section and nothing around it", () => {
    const page = "before\n<!-- generated: a -->\nold\n<!-- end generated -->\nafter\n";

    const fresh = regenerate(page, { a: () => "new $&" });

    assert.match(fresh, /^before\n.*\nnew \$&\n.*\nafter\n$/s);
    assert.doesNotMatch(fresh, /old/);
    assert.throws(() => regenerate(page, {}), /No generated section is called "a"/);
  });

  it("find links to missing files and headings, except in code", () => {
    const pages = new Map([
      ["docs/a.md", "[1](b.md#the-x-key) [2](b.md#y) [3](c.md) [4](../package.json) `[5](d.md)`"],
      ["docs/b.md", "## The `x` key\n\n```sh\n# y\n[6](e.md)\n```\n"],
    ]);

    assert.deepEqual(brokenLinks(root, pages), [
      "docs/a.md links to b.md#y: no such heading.",
      "docs/a.md links to c.md: no such file.",
    ]);
  });
});
