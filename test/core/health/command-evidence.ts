// The checks that the command `doctor` judges itself, each without its evidence.
import type { NodeSite } from "./node-drills.ts";

export type ByCommand = "configuration" | "node" | "connection" | "credentials";

/** Each row gives the arguments of `doctor`. */
export const commandRows: Readonly<
  Record<ByCommand, readonly [string, (site: NodeSite) => string[]]>
> = {
  configuration: ["the file is missing", (site) => ["--config", site.at("missing.json")]],
  node: ["the node is stopped", (site) => ["--config", site.at("config.json")]],
  connection: ["no node responds", () => []],
  credentials: ["no node responds", () => []],
};
