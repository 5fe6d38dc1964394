// What `holdfast setup` would define, and which values that changes for a project of version 2.
import { isOutage } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { oneLine } from "../../base/terminal.ts";
import { defaultOffline } from "../../features/environments/shared/stages.ts";
import type { Definition } from "../../contract/environment-definition.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { isGuardedInEnvironment } from "../../features/environments/shared/guarded-names.ts";
import { variablesOf, type Variable } from "../../features/environments/shared/variables.ts";
import { planLines } from "../changes/plan.ts";
import { type Change } from "../core/batches.ts";
import { isCallError } from "../core/errors.ts";
import type { Project } from "../run/project-file.ts";
import { planFirstDefinitions } from "../../features/environments/shared/plan-definition.ts";
import {
  fetchDefinitions,
  emptyDefinition,
} from "../../features/environments/shared/read-definitions.ts";
import { Session } from "./session.ts";
import { checkChanges, type Checked } from "../changes/check.ts";
import type { Command } from "commander";

type Definitions = ReadonlyMap<string, Definition>;

export interface Application {
  readonly client: HoldfastClient;
  readonly prefix: string;
  /** By folder. */
  readonly defined: Definitions;
  /** With --no-protect this is false, and a new production gets no protection. */
  readonly protect?: boolean;
  readonly self: Command;
}

interface Batch extends Checked {
  readonly changes: readonly Change[];
}

/** A batch that the server accepts, or else a message that says why there is none. */
export async function planDefinitions(
  { client, protect }: Application,
  wanted: Definitions,
): Promise<Batch | string> {
  try {
    const changes = await planFirstDefinitions(client, wanted);
    if (typeof changes === "string") return changes;
    return { ...(await checkChanges(client, changes, { protect })), changes };
  } catch (error) {
    if (!isCallError(error) || isOutage(error.code)) throw error;
    return error.message;
  }
}

type ChangedValue = Readonly<Record<"Environment" | "Name" | "Detail", string>>;

interface Conversion extends Batch {
  readonly changedValues: readonly ChangedValue[];
  /** They never hold a value. */
  readonly lines: readonly string[];
}

/** A definition with includes stays as it is. Returns a message if there can be no conversion. */
export async function planConversion(
  application: Application,
  project: Project,
): Promise<Conversion | string> {
  const { client, prefix, defined } = application;
  const wanted = new Map<string, Definition>();
  for (const [name, folders] of project.listed) {
    const home = `${prefix}${name}/`;
    if (folders.at(-1) !== home) {
      return `The last folder of ${name} would have to be ${home}. Give each application a project file of its own.`;
    }
    const include = folders.slice(0, -1);
    const stored = defined.get(home);
    if (stored && (stored.include.length > 0 || include.length === 0)) continue;
    wanted.set(home, {
      ...emptyDefinition,
      ...(stored ?? { offline: defaultOffline(name) }),
      include,
    });
  }
  const batch = await planDefinitions(application, wanted);
  if (typeof batch === "string") return batch;
  const all = new Map([...(await fetchDefinitions(client, {})), ...wanted]);
  const [changedValues, warnings] = [[] as ChangedValue[], new Set<string>()];
  for (const [name, folders] of project.listed) {
    const before = await Session.open(client, { name, folders });
    const changed = await changedBy(before, all, (warning) => warnings.add(oneLine(warning)));
    if (typeof changed === "string") return `The values of ${name} cannot be compared. ${changed}`;
    changedValues.push(...changed);
  }
  const rows = planLines([
    ...Array.from(wanted, ([name, { include }]) => ({
      action: "define",
      name,
      detail: include.length > 0 ? `includes ${include.join(", ")}` : "",
    })),
    ...changedValues.map(({ Environment, Name, Detail }) => ({
      action: "change",
      name: Name,
      detail: `in ${Environment}: ${Detail}`,
    })),
  ]);
  const summary = `Values that version 3 changes: ${changedValues.length || "none"}.`;
  return { ...batch, changedValues, lines: [...rows, ...warnings, summary] };
}

/** Evaluates the environment as it is, and as it would be with the definitions. */
async function changedBy(
  before: Session,
  definitions: Definitions,
  warn: (warning: string) => void,
): Promise<readonly ChangedValue[] | string> {
  const { client, home, environment } = before;
  const { include, allow } = definitions.get(home) ?? emptyDefinition;
  const after = await Session.open(client, { ...environment, folders: [...include, home] });
  for (const session of [before, after]) {
    await session.read();
    const [gap] = [...session.partial.values(), ...session.unreadable.values()];
    if (gap !== undefined) return gap;
  }
  const folders = after.folders.map(({ prefix, secrets }) => {
    const inner = [...definitions.keys()].filter(
      (each) => each !== prefix && each.startsWith(prefix),
    );
    const own = secrets.filter(({ name }) => !inner.some((each) => name.startsWith(each)));
    return { prefix, definition: definitions.get(prefix), secrets: own };
  });
  const variables = variablesOf(folders);
  after.resolver.enter(folders, variables);
  for (const name of [...variables.keys()].filter(
    (each) => isGuardedInEnvironment(each) && !allow.includes(each),
  )) {
    warn(
      `${name} can control a program's code or connections, so only ${quotedCommand("run")} can deliver ${home} until you allow it with ${quotedCommand("env update", home, { allow: name })}.`,
    );
  }
  const changed: ChangedValue[] = [];
  for (const Name of new Set([...before.variables.keys(), ...variables.keys()])) {
    const Detail = await difference(
      [before, before.variables.get(Name)],
      [after, variables.get(Name)],
    );
    if (Detail !== undefined) changed.push({ Environment: environment.name, Name, Detail });
  }
  return changed;
}

type Side = readonly [Session, Variable | undefined];

async function difference([before, was]: Side, [after, now]: Side): Promise<string | undefined> {
  if (now === undefined) return "it is no longer set";
  if (was === undefined) return `it is new, from ${now.secret.name}`;
  const [old, next] = [await before.outcome(was), await after.outcome(now)];
  if ("reason" in next) return `it does not resolve, so it could not be compared. ${next.reason}`;
  if (!("reason" in old) && old.equals(next)) return undefined;
  return was.secret.name === now.secret.name
    ? "its references now lead to this environment's variables"
    : `it now comes from ${now.secret.name}`;
}
