// Loads every `*.suite.ts` of this folder, so that they share one browser and their clusters.
import { readdirSync } from "node:fs";

const files = readdirSync(import.meta.dirname, { recursive: true, encoding: "utf8" });
for (const file of files.filter((name) => name.endsWith(".suite.js")).sort()) {
  await import(`./${file}`);
}
