// Recognizes the usual names of environments, and sorts them in the order in which a change passes
// through them. An unrecognized name comes after development: `dev`, `qa`, `staging`, `prod`.
import { sharedFolderOf } from "../../../base/share-holders.ts";

export const usualEnvironments = ["dev", "staging", "prod"];

const stages = { development: 0, other: 1, staging: 2, production: 3 };

function stageOf(name: string): number {
  if (["dev", "development", "local"].includes(name)) return stages.development;
  if (name.startsWith("stag")) return stages.staging;
  if (name.startsWith("prod")) return stages.production;
  return stages.other;
}

export function byStage(one: string, other: string): number {
  return stageOf(one) - stageOf(other) || (one < other ? -1 : 1);
}

export function isDevelopment(name: string): boolean {
  return stageOf(name) === stages.development;
}

/** `shop/prod/` and `shop/production-eu/` are production. A branch's preview never is. */
export function isProduction(folder: string): boolean {
  return /(?:^|\/)prod(?:uction)?(?:-[^/]*)?\/$/.test(folder) && sharedFolderOf(folder) === folder;
}

export function isUsualEnvironment(name: string): boolean {
  return stageOf(name) !== stages.other;
}

/** A name counts only if it is spelled right, as `prod` and `prod-eu` are, and `prodd` is not. */
export function hasUsualName(folder: string): boolean {
  return /(?:^|\/)(?:dev|development|local|test|qa|stage|staging|prod|production|shared|common)(?:-[^/]+)?\/$/.test(
    folder,
  );
}

/**
 * Returns how long a new environment allows offline copies. Only development allows them by
 * default.
 */
export function defaultOffline(name: string): string | undefined {
  return isDevelopment(name) ? "7d" : undefined;
}
