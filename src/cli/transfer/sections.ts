// The nested sections of a JSON or YAML file. One program parses a variable that holds JSON, and
// another looks for `Logging__Level`, as .NET does. Only the caller knows which reads the file.
import { binaryInJson } from "../../base/base64.ts";
import { jsonFields, jsonItems } from "../../base/json-object.ts";
import { someOf, TextError } from "../../base/text.ts";
import { requireWithinLimits } from "./secrets.ts";

export type Nested = "json" | "flatten";

/** Keys, and their values as JSON text. */
type Fields = ReadonlyMap<string, string>;

/** This is the limit of a variable's name. It also bounds the depth of the recursion. */
const maxNameLength = 256;

/** Throws `TextError`. */
export function resolveSections(fields: Fields, nested: Nested | undefined): Fields {
  if (nested === "json") return fields;
  if (nested === "flatten") {
    const flat = new Map<string, string>();
    for (const [name, json] of fields) addFlattened(flat, name, json);
    return flat;
  }
  const names = [...fields].filter(([, json]) => isSection(json)).map(([name]) => name);
  if (names.length === 0) return fields;
  throw new TextError(
    `${someOf(names)} ${names.length > 1 ? "are" : "is"} nested; add --nested json to store each section as one JSON value, or --nested flatten for names such as SECTION__KEY`,
  );
}

function isSection(json: string): boolean {
  return /^[[{]/.test(json) && binaryInJson(json) === undefined;
}

/** As in .NET, an item of a list is named by its index, and an empty section has no value. */
function addFlattened(flat: Map<string, string>, name: string, json: string): void {
  if (name.length > maxNameLength) {
    throw new TextError(`a joined name has over ${maxNameLength} characters; use --nested json`);
  }
  const isEmpty = json === "{}" || json === "[]";
  if (isSection(json) && !isEmpty) {
    for (const [key, value] of (jsonFields(json) ?? jsonItems(json) ?? []).entries()) {
      addFlattened(flat, `${name}__${key}`, value);
    }
    return;
  }
  if (flat.has(name)) throw new TextError(`it has the name ${name} twice; remove one`);
  flat.set(name, isEmpty ? "null" : json);
  requireWithinLimits(flat.size);
}
