// A running process outlives its executable, so only the next start would notice that it is gone.
import { accessSync, constants } from "node:fs";
import { ConfigurationError } from "../base/configuration-error.ts";
import { errorCode } from "../base/errors.ts";
import { runningExecutable } from "../base/package-folder.ts";

/** Throws `ConfigurationError`. It checks nothing for a node that runs from the npm package. */
export function requireOwnExecutable(path = runningExecutable()): void {
  if (path === undefined) return;
  try {
    accessSync(path, constants.X_OK);
  } catch (cause) {
    const message = `Its executable ${path} cannot be run (${errorCode(cause)}): install it there again`;
    throw new ConfigurationError(message, { cause });
  }
}
