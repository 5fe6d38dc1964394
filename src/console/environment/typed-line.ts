// Reads the line `NAME=value` of the grid's add box as an import reads it.
import { TextError } from "../../base/text.ts";
import type { Wanted } from "../../features/environments/shared/changes.ts";
import { importedDotenv } from "../../features/environments/shared/imported.ts";

/** A typed reference stays one, although a file's would be text. */
export function parseLine(name: string, value: string): Wanted | "unclear" {
  try {
    const imported = importedDotenv(`${name}=${value}`, undefined).wanted.get(name);
    return imported ? { value: imported.expected } : "unclear";
  } catch (error) {
    if (error instanceof TextError) return "unclear";
    throw error;
  }
}
