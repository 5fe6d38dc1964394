// Removes from Commander's error messages the parts of a command line that may be a secret.

/** What follows the "=" may be a secret. */
const unknownWithValue = /^((?:error: )?unknown (?:option|command) '[^=]*)=.*'/s;
/** If a command gets too many arguments, Commander lists all of them. */
const excessWithValues = /^((?:error: )?too many arguments.*? but got \d+):.*\./s;

export function withoutArgumentValues(message: string): string {
  return message.replace(unknownWithValue, "$1'").replace(excessWithValues, "$1.");
}
