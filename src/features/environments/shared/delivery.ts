// Decides whether a program may receive an environment's resolved variables. The server and the
// command line both apply these rules, so that one of them never delivers what the other rejects.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { ResolveError } from "../../../contract/references.ts";
import { commandToDeclare, type DefinedFolder } from "./binding.ts";
import { describeWhatItControls, isGuardedInEnvironment } from "./guarded-names.ts";
import { formatOrigin, maxEnvironmentBytes, type Content, type Variable } from "./variables.ts";

/**
 * The read as a whole exceeds a limit. Code that catches a variable's `ResolveError` in order to
 * continue with the next variable must rethrow this subclass.
 */
export class ReadLimitError extends ResolveError {}

/**
 * Returns a message for each included folder that has neither a value nor a definition. Such a
 * folder is probably mistyped, or has not been replicated to this region.
 */
export function describeMissingFolders<Each extends DefinedFolder>(
  folders: readonly Each[],
  hasValues: (folder: Each) => boolean,
): readonly string[] {
  return folders
    .slice(0, -1)
    .filter((each) => each.definition === undefined && !hasValues(each))
    .map(
      ({ prefix }) => `The included folder ${prefix} needs a secret or a definition in this region`,
    );
}

/** Throws `ResolveError` if the variable has a guarded name that the definition does not allow. */
export function requireAllowed(variable: Variable, folders: readonly DefinedFolder[]): void {
  const { name } = variable;
  const { prefix, definition } = folders.at(-1) ?? {};
  if (!isGuardedInEnvironment(name) || definition?.allow.includes(name) === true) return;
  const remedy = commandToDeclare(folders, { allow: name });
  throw cannotSet(
    variable,
    `it controls ${describeWhatItControls(name)}. Someone who manages ${prefix} can allow that with ${remedy}`,
  );
}

/** Checks the values of one read, and counts their size. */
export class Delivery {
  /** This is the size that the variables so far would have as one JSON object. */
  #bytes = 1;

  /** Returns the value if it is text within the limits, and throws `ResolveError` otherwise. */
  add(variable: Variable, value: Content): string {
    const { name } = variable;
    if (typeof value !== "string" || value.includes("\0")) {
      throw cannotSet(
        variable,
        `the value is binary. Store it outside the environment, and deliver it with ${quotedCommand("run", { env: `${name}=SECRET`, file: name })}`,
      );
    }
    const { variable: maxOne, all: maxAll } = maxEnvironmentBytes;
    if (countBytes(`${name}=${value}`) > maxOne) {
      throw cannotSet(variable, `it is longer than ${maxOne} bytes`);
    }
    // `["NAME","value"]` is one byte longer than the object's entry `"NAME":"value",`.
    this.#bytes += countBytes(JSON.stringify([name, value])) - 1;
    if (this.#bytes > maxAll) throw new ReadLimitError(`The environment exceeds ${maxAll} bytes`);
    return value;
  }
}

function countBytes(text: string): number {
  return /^[ -~]*$/.test(text) ? text.length : new TextEncoder().encode(text).length;
}

function cannotSet(variable: Variable, reason: string): ResolveError {
  return new ResolveError(`Cannot set ${variable.name} from ${formatOrigin(variable)}: ${reason}`);
}
