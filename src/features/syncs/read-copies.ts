// Reads an environment for a sync, whole or not at all, with the permissions of the call's caller.
import { arnSuffix } from "../../base/arn.ts";
import { sensitivityOf } from "../../contract/sensitive.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import { isSelected } from "../../core/services/access/sync-records.ts";
import type { SyncedVariable, Syncs } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { enforce } from "../../core/services/requirements.ts";
import type { Sync } from "../../generated/record-types.ts";
import {
  deriveVersion,
  isProblem,
  listSyncedVariables,
  noteEnvironmentRead,
  ownFolder,
  requireFolders,
  Resolution,
  toReadEnvironment,
  withSnapshot,
  type Link,
  type Snapshot,
} from "../environments/api.ts";
import { SyncError } from "./requests/connection.ts";
import type { Copy } from "./destinations/destination.ts";
import { parseDestination } from "./destinations/table.ts";
import { explainExposure } from "./explain.ts";
import { findExposures, findUnaccepted, type Exposure } from "./exposures.ts";

export interface Source {
  readonly copies: readonly Copy[];
  /** The environment's date of change. */
  readonly date: number;
  /** When its definition was last deleted and brought back, or 0. */
  readonly revivedAt: number;
  /** The names of all its variables, also of those that the sync leaves out. */
  readonly variables: readonly string[];
  /** The selected variables that are not settings. */
  readonly secrets: readonly string[];
  /** The variables that depend on a rotated secret. */
  readonly rotated: readonly string[];
  readonly exposures: readonly Exposure[];
}

type Reader = Pick<Sync, "folder" | "destination" | "only" | "except">;

/** Throws `RefusedError` and `SyncError`. The caller must have the reads audited. */
export async function readSource(call: OperationCall, sync: Reader): Promise<Source> {
  enforce(call, toReadEnvironment(call, sync.folder));
  const source = await withSnapshot(call, sync.folder, (each) => resolve(call, each, sync));
  noteEnvironmentRead(call, sync.folder);
  return source;
}

async function resolve(call: OperationCall, snapshot: Snapshot, sync: Reader): Promise<Source> {
  requireFolders(snapshot);
  const links = new Map<string, Link>();
  const rules = { unreadable: "deny", outside: "reject", links } as const;
  const resolution = new Resolution(call, snapshot, rules);
  const variables = await resolution.variables();
  const values = new Map<string, string>();
  for (const [name, variable] of variables) {
    if (isSelected(sync, name)) values.set(name, await resolution.deliver(variable));
  }
  if (values.size < variables.size) await traceLeftOut(call, snapshot, { links, values });
  const synced = listSyncedVariables(
    { snapshot, variables, links },
    {
      textOf: (name) => values.get(name),
      storedValue: (secret) => resolution.sources.current(secret)?.value,
    },
  );
  const selected = synced.filter(({ name }) => values.has(name));
  const copies = toCopies(sync, selected);
  resolution.sources.recordReads();
  const { changedAt: date } = await deriveVersion(call, snapshot);
  const rotated = selected.filter(({ parts }) => parts.some((it) => it.secret.rotation?.isEnabled));
  return {
    copies,
    date,
    revivedAt: findRevival(call, snapshot),
    variables: [...variables.keys()],
    secrets: selected.flatMap(({ name, parts }) => (parts.every((it) => it.isSetting) ? [] : name)),
    rotated: rotated.map(({ name }) => name),
    exposures: findExposures(sync, synced),
  };
}

/** Adds the references of the variables that have no value yet to `links`. No value leaves. */
async function traceLeftOut(
  call: OperationCall,
  snapshot: Snapshot,
  { links, values }: { links: Map<string, Link>; values: ReadonlyMap<string, string> },
): Promise<void> {
  const resolution = new Resolution(call, snapshot, {
    unreadable: "inspect",
    outside: "skip",
    links,
  });
  for (const [name, variable] of await resolution.variables()) {
    if (values.has(name)) continue;
    await resolution.trace(variable).catch((error: unknown) => {
      if (!isProblem(error)) throw error;
    });
  }
}

function findRevival({ deps }: OperationCall, snapshot: Snapshot): number {
  const { definedBy } = ownFolder(snapshot);
  const entries = definedBy ? historyOf(deps.group.view, definedBy).entries : [];
  return entries.findLast(({ changes }) => changes.includes("undeleted"))?.at ?? 0;
}

/** Throws `SyncError`. */
function toCopies({ destination }: Reader, variables: readonly SyncedVariable[]): Copy[] {
  const { kind } = parseDestination(destination);
  const copies = new Map<string, Copy>();
  for (const variable of variables) {
    const { value = "", parts } = variable;
    const name = kind.toStoredName(variable.name);
    if (copies.has(name)) {
      const clash = `${kind.title} ignores case, and two variables are named ${name}.`;
      throw new SyncError("lasting", clash);
    }
    const dates = parts.map(({ secret, versionId }) => secret.versions.get(versionId)?.createdAt);
    copies.set(name, {
      name,
      value,
      digest: digestVersions(variable),
      date: Math.max(...dates.map(Number)),
      createdAt: Number(parts[0]?.secret.createdAt),
      isSetting: parts.every(({ isSetting }) => isSetting),
    });
  }
  return [...copies.values()];
}

/** Ledgers store this digest, so what it covers must not change. */
function digestVersions({ value, parts }: SyncedVariable): string {
  // A client chooses a version's ID, and can use it again once the version or its secret is gone.
  const versions = parts.map(({ id, secret, versionId }) =>
    [id, arnSuffix(secret.arn), versionId, secret.versions.get(versionId)?.createdAt].join(" "),
  );
  const isField = parts.length === 1 && sensitivityOf()(parts[0]?.key, value) === "connection";
  return digestOf([isField, ...versions].join("\n")).slice(0, 16);
}

/** This check makes no request, so it ignores the foreign variables at the destination. */
export const foreseeProblem: Syncs["findProblem"] = (sync, variables) => {
  const { kind } = parseDestination(sync.destination);
  const [exposure] = findUnaccepted(sync, findExposures(sync, variables));
  if (exposure !== undefined) return explainExposure(exposure);
  const selected = variables.filter(({ name }) => isSelected(sync, name));
  try {
    return kind.findProblem(toCopies(sync, selected), new Map());
  } catch (error) {
    if (error instanceof SyncError) return error.message;
    throw error;
  }
};
