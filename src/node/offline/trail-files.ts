// The files of audit trails that somebody names: a folder with all of a node's, or some of them.
import { existsSync, readdirSync, statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { filesOfNode, parseTrailFileName } from "../../audit/trail-files.ts";
import type { TrailText, VerifyOptions } from "../../audit/verify-trail.ts";
import { OfflineRefusal } from "./report.ts";

export interface FoundTrail {
  readonly nodeId: string;
  readonly folder: string;
  /** The oldest first. */
  readonly files: readonly TrailText[];
  /** `part`: single files were named. `older`: and the newest there is not among them. */
  readonly extent: VerifyOptions["extent"];
}

/**
 * One trail for each node that has files there. Throws `OfflineRefusal` for a path without any: a
 * trail that is gone as a whole is gone.
 */
export function findTrails(paths: readonly string[]): readonly FoundTrail[] {
  const named = paths.map(namedBy);
  const folders = new Set(named.map(({ folder }) => folder));
  return [...folders].flatMap((folder) => {
    const here = named.filter((each) => each.folder === folder);
    const names = [...new Set(here.flatMap((each) => each.names))];
    return trailsIn({ folder, names, isFolder: here.some(({ isFolder }) => isFolder) });
  });
}

interface NamedFiles {
  readonly folder: string;
  readonly names: readonly string[];
  readonly isFolder: boolean;
}

function namedBy(path: string): NamedFiles {
  if (!existsSync(path)) throw new OfflineRefusal(`There is no ${path}`);
  const isFolder = statSync(path).isDirectory();
  const names = isFolder ? readdirSync(path) : [basename(path)];
  if (names.every((name) => parseTrailFileName(name) === undefined)) {
    throw new OfflineRefusal(
      `There is no audit trail in ${path}: its files are called audit-NODE-NUMBER.jsonl`,
    );
  }
  return { folder: resolve(isFolder ? path : dirname(path)), names, isFolder };
}

function trailsIn({ folder, names, isFolder }: NamedFiles): readonly FoundTrail[] {
  const nodes = new Set(names.flatMap((name) => parseTrailFileName(name)?.nodeId ?? []));
  return [...nodes].sort().map((nodeId) => {
    const own = filesOfNode(nodeId, names);
    const files = own.map((name) => ({ name, read: () => readFile(join(folder, name)) }));
    if (isFolder) return { nodeId, folder, files, extent: "whole" };
    const newest = filesOfNode(nodeId, readdirSync(folder)).at(-1);
    return { nodeId, folder, files, extent: own.at(-1) === newest ? "part" : "older" };
  });
}
