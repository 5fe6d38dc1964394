// A node's config.json as the supervisor keeps it: how the node begins is told once and then taken
// out again, so that a node whose data is lost cannot begin a second time under its old name.
import { readFileSync } from "node:fs";
import type { ConfigurationFile } from "../../src/node/config/config.ts";
import { writeWholeFile } from "../../src/base/whole-file.ts";

export type NodeStart = NonNullable<ConfigurationFile["start"]>;

/** A learner of a local fleet need not keep up for long before it counts. */
export const localPromotion = { stableMs: 300 };

/** Several nodes share a disk here. */
export const localDisk = { reserveMiB: 24, lowSpaceMiB: 64 };

/** The supervisor takes `start` away as soon as a node has begun. */
const foundWithinMs = 30 * 24 * 60 * 60 * 1_000;

export function readNodeConfig(path: string): ConfigurationFile {
  return JSON.parse(readFileSync(path, "utf8")) as ConfigurationFile;
}

export function writeNodeConfig(path: string, configuration: ConfigurationFile): void {
  writeWholeFile(path, `${JSON.stringify(configuration, undefined, 2)}\n`, "owner");
}

export function startOf(path: string): NodeStart | undefined {
  return readNodeConfig(path).start;
}

/** For the first node of a region, whenever that is started. */
export function foundSoon(): NodeStart {
  return { kind: "found", until: new Date(Date.now() + foundWithinMs).toISOString() };
}

/** Tells a node how to begin; nothing: it has begun. */
export function writeStart(path: string, start: NodeStart | undefined): void {
  writeNodeConfig(path, { ...readNodeConfig(path), start });
}
