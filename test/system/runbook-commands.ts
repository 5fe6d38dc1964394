import { readFileSync } from "node:fs";
import { join } from "node:path";
import { projectFolder } from "./plain-client.ts";

const pages = [
  "docs/operate/multi-region.md",
  "docs/operate/switchover.md",
  "docs/operate/failover.md",
  "docs/operate/rebuild-region.md",
];

/** The commands of each section of the runbook, as `[region, ...words]`. */
export function runbookCommands(): Map<string, string[][]> {
  const sections = pages
    .flatMap((page) => readFileSync(join(projectFolder(), page), "utf8").split(/^#+ /m))
    .map((section): [string, string[][]] => [
      section.slice(0, section.indexOf("\n")),
      [...section.matchAll(/^ *([a-z0-9-]+)\$ holdfast (.+)$/gm)].map(
        ([, region = "", words = ""]) => [region, ...words.split(" ")],
      ),
    ]);
  return new Map(sections.filter(([, commands]) => commands.length > 0));
}
