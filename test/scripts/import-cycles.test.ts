// Within every folder of src/, the sub-folders import in one direction. A folder's loose files
// count as one sub-folder, and type imports count. The lint rule `layers` orders the top level.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";

type Import = readonly [from: string, to: string];

function importsIn(root: string): Import[] {
  return readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((file) => /\.tsx?$/.test(file) && !file.includes("node_modules"))
    .flatMap((file) =>
      [
        ...readFileSync(join(root, file), "utf8").matchAll(/\b(?:from |import[ (])"(\.[^"]+)"/g),
      ].map(([, target = ""]): Import => [file, posix.join(posix.dirname(file), target)]),
    );
}

/** A feature's declaration and entrance lie above all of its folder. The lint rule checks them. */
function isDeclaration(file: string): boolean {
  if (/^features\/[^/]+\/api\.ts$/.test(file)) return true;
  return posix.basename(file) === "feature.ts" && !file.startsWith("core/");
}

/** The two siblings that an import connects. `a/*` stands for the loose files of `a`. */
function siblingsOf([from, to]: Import): Import {
  const [one, other] = [from, to].map((file) => posix.join(posix.dirname(file), "*").split("/"));
  assert.ok(one && other);
  const depth = one.findIndex((name, at) => name !== other[at]) + 1;
  return [one.slice(0, depth).join("/"), other.slice(0, depth).join("/")];
}

/** One import for each step of each cycle. */
function cyclesIn(imports: readonly Import[]): string[] {
  const graph = new Map<string, Map<string, Import>>();
  for (const each of imports) {
    const [from, to] = siblingsOf(each);
    if (from !== to) graph.set(from, (graph.get(from) ?? new Map<string, Import>()).set(to, each));
  }
  const reaches = (start: string, goal: string): boolean => {
    const seen = new Set([start]);
    for (const folder of seen) for (const next of graph.get(folder)?.keys() ?? []) seen.add(next);
    return seen.has(goal);
  };
  return [...graph].flatMap(([from, targets]) =>
    [...targets].filter(([to]) => reaches(to, from)).map(([, each]) => each.join(" imports ")),
  );
}

describe("imports between sub-folders", () => {
  it("form no cycle in src/", () => {
    // The console's client lies beside its entry points, and imports nothing of the console.
    const imports = importsIn(join(packageFolder(), "src")).filter(
      ([from, to]) => to !== "console/api.ts" && !isDeclaration(from) && !isDeclaration(to),
    );

    assert.ok(imports.length > 1000);
    assert.deepEqual(cyclesIn(imports), []);
  });

  it("are reported when a cycle passes through three folders, loose files included", () => {
    const cycle: Import[] = [
      ["a/top.ts", "a/b/deep/x.ts"],
      ["a/b/y.ts", "a/c/z.ts"],
      ["a/c/z.ts", "a/bottom.ts"],
    ];

    assert.equal(cyclesIn([...cycle, ["a/top.ts", "a/d/w.ts"]]).length, 3);
    assert.deepEqual(cyclesIn(cycle.slice(1)), []);
  });
});
