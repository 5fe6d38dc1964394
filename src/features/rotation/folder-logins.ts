// The database logins that a program gets from a folder, as far as the caller may read them.
import { exactNameIn } from "../../base/arn.ts";
import { bindingOf } from "../../contract/environment/binding.ts";
import type { Definition } from "../../contract/environment/definition.ts";
import {
  evaluateAsync,
  Evaluator,
  maxSecretsRead,
  type Stored,
} from "../../contract/environment/evaluator.ts";
import {
  maxSecretsInFolder,
  originOf,
  variablesOf,
  type Folder,
  type FolderSecret,
} from "../../contract/environment/variables.ts";
import { loginsIn, type Login } from "../../contract/logins/variables.ts";
import { nameOf, ResolveError } from "../../contract/references.ts";
import { currentValue, currentValues } from "../../core/services/exposure/current-values.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";

export interface FolderLogin extends Login {
  /** What the variable of each is built from, itself first, as `NAME` or `NAME#KEY`. */
  readonly sources: Readonly<Record<"user" | "password", readonly string[]>>;
}

/** Of the stored values, and again of the resolved ones. */
const maxCharacters = 2 * 1024 * 1024;

/** Undefined if the folder is too large to be an environment. */
export async function loginsOfFolder(
  call: OperationCall,
  prefix: string,
  definition: Definition | undefined,
): Promise<readonly FolderLogin[] | undefined> {
  const folders = await readFolders(call, [...(definition?.include ?? []), prefix], definition);
  if (folders === undefined) return undefined;
  const variables = variablesOf(folders);
  const binding = bindingOf(folders, variables);
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const [values, sources] = [new Map<string, string>(), new Map<string | undefined, string[]>()];
  const known = new Map<string, Stored>(
    folders.flatMap(({ secrets }) => secrets.map((each) => [each.name, each])),
  );
  let characters = 0;
  for (const [name, variable] of variables) {
    const read = new Set([originOf(variable)]);
    // A shared evaluator would not request again what it has resolved for another variable.
    const evaluator = Object.assign(new Evaluator("environment"), { binding });
    const steps = evaluator.render([{ secretId: variable.secret.name, key: variable.key }]);
    const value = await evaluateAsync(steps, async ({ reference }) => {
      if (slices.isOver()) await slices.rest();
      const stored = known.get(reference.secretId) ?? storedAs(call, reference.secretId);
      if (known.set(reference.secretId, stored).size > 2 * maxSecretsRead) {
        throw new ResolveError("It needs too many secrets");
      }
      read.add(nameOf({ secretId: stored.name, key: reference.key }));
      return stored;
    }).catch((error: unknown) => {
      if (error instanceof ResolveError) return "";
      throw error;
    });
    characters += value.length;
    if (characters > maxCharacters) return undefined;
    if (typeof value === "string") values.set(name, value);
    sources.set(name, [...read]);
  }
  return Array.from(loginsIn(values).values(), (login) => {
    const [user = [], password = []] = [login.user, login.password].map((part) =>
      sources.get(part?.variable),
    );
    return { ...login, sources: { user, password } };
  });
}

async function readFolders(
  call: OperationCall,
  prefixes: readonly string[],
  definition: Definition | undefined,
): Promise<Folder[] | undefined> {
  const folders: Folder[] = [];
  let characters = 0;
  for (const prefix of prefixes) {
    const secrets: FolderSecret[] = [];
    for await (const { name, secret, value } of currentValues(call, { folder: prefix })) {
      if (typeof value === "string" || value.text === undefined || secret.deletion) continue;
      characters += value.text.length;
      if (characters > maxCharacters || secrets.length > maxSecretsInFolder) return undefined;
      secrets.push({ name, versionId: "", value: value.text });
    }
    folders.push({ prefix, secrets, definition });
  }
  return folders;
}

/** Throws `ResolveError`. */
function storedAs(call: OperationCall, secretId: string): Stored {
  const { view } = call.deps.group;
  const name = exactNameIn(secretId, (each) => view.secret(each, "once")?.arn);
  const secret = view.secret(name, "once");
  const value = secret && currentValue(call, secret);
  if (typeof value !== "object") throw new ResolveError(`Cannot read ${name}`);
  return { name, value: value.text };
}
