// Turns a batch that needs a review into a proposal, for the command line and the console.
import { folderOf } from "../../../contract/references.ts";
import type { Change } from "../../environments/shared/read-definitions.ts";

interface Proposable {
  /** This is the innermost folder that has all of the secrets. */
  readonly folder: string;
  readonly changes: readonly Change[];
}

export function toProposal(batch: readonly Change[]): Proposable {
  let folder = folderOf(batch[0]?.name ?? "");
  while (!batch.every(({ name }) => name.startsWith(folder))) {
    folder = folderOf(folder.slice(0, -1));
  }
  const changes = batch.map(withoutVersionIds);
  return { folder, changes: changes.filter((each, at) => !onlyMovedLabels(each, batch[at])) };
}

/** The approval gives a new value its version, and thereby moves these labels. */
function withoutVersionIds({ versions = [], labels = [], ...change }: Change): Change {
  const implied = ["AWSPREVIOUS", ...(versions.length > 0 ? ["AWSCURRENT"] : [])];
  const kept = labels.filter(({ label }) => !implied.includes(label));
  return {
    ...change,
    versions: versions.map(({ versionId: _id, ...version }) => version),
    labels: kept,
  };
}

function onlyMovedLabels(change: Change, original: Change | undefined): boolean {
  const { versions = [], labels = [], tags = [], removeTagKeys = [], restore } = change;
  const isEmpty = !restore && [versions, labels, tags, removeTagKeys].flat().length === 0;
  return isEmpty && Boolean(original?.labels?.length);
}
