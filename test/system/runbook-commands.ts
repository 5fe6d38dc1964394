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

/** The commands under a heading of the manual, each with its prompt. */
export function commandsOf(page: string, heading: string): [prompt: string, line: string][] {
  const section = readFileSync(join(projectFolder(), "docs/operate", page), "utf8")
    .split(/^#+ /m)
    .find((each) => each.startsWith(`${heading}\n`));
  const lines = [...(section ?? "").matchAll(/^ *([\w.-]+)\$ (.+)$/gm)];
  return lines.map(([, prompt = "", line = ""]) => [prompt, line]);
}

/** Those commands as one script for one machine, which stops at the first failure. */
export function scriptOf(page: string, ...headings: readonly string[]): string {
  const lines = headings.flatMap((heading) => commandsOf(page, heading)).map(([, line]) => line);
  return ["set -e", ...lines].join("\n").replaceAll("/var/lib/holdfast", "holdfast");
}
