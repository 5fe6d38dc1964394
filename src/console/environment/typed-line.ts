// Reads the line `NAME=value` of the grid's add box as an import reads it.
import { parseLinkedDotenv } from "../../base/dotenv.ts";
import { maxDepth } from "../../contract/references.ts";
import { TextError } from "../../base/text.ts";
import type { Wanted } from "../../features/environments/shared/changes.ts";

/** A typed reference stays one. A line that needs a note, such as `A=blue horse #7`, is unclear. */
export function parseLine(name: string, typed: string): Wanted | "unclear" {
  try {
    const { variables, notes } = parseLinkedDotenv(`${name}=${typed}`, undefined, maxDepth);
    const value = variables.get(name);
    return value === undefined || notes.length > 0 ? "unclear" : { value };
  } catch (error) {
    if (error instanceof TextError) return "unclear";
    throw error;
  }
}
