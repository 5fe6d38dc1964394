// `npm run docs`: rewrites the generated sections of the manual and reports what it cannot fix.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import { packageFolder } from "../src/base/package-folder.ts";
import { commandTable, commandTableFile } from "./docs/commands.ts";
import { undescribedKeys } from "./docs/configuration.ts";
import { alertFile, withHealthAlerts } from "./docs/health.ts";
import { brokenLinks, readPages, regenerate } from "./docs/pages.ts";
import { sections } from "./docs/sections.ts";
import { serviceConfig, serviceConfigFile } from "./docs/service-config.ts";

new Command("npm run docs --")
  .description("Rewrites the generated sections of the manual, and reports broken links.")
  .parse();

const root = packageFolder();

writeFileSync(join(root, commandTableFile), commandTable());
writeFileSync(join(root, serviceConfigFile), serviceConfig());

// First, because the manual lists the rules.
const alerts = join(root, alertFile);
writeFileSync(alerts, withHealthAlerts(readFileSync(alerts, "utf8")));

for (const [path, text] of readPages(root)) {
  const fresh = regenerate(text, sections);
  if (fresh === text) continue;
  writeFileSync(join(root, path), fresh);
  console.log(`Updated ${path}`);
}

const problems = [
  ...undescribedKeys().map((key) => `The configuration key ${key} has no .describe("…").`),
  ...brokenLinks(root, readPages(root)),
];
for (const problem of problems) console.error(problem);
process.exitCode = problems.length === 0 ? 0 : 1;
