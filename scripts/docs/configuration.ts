// The reference of configuration keys, from the schema that a node parses its file with.
import { z } from "zod";
import { configurationSchema } from "../../src/node/config/config.ts";
import { code, table } from "./pages.ts";

type Schema = z.core.JSONSchema.JSONSchema;

interface Key {
  readonly path: string;
  readonly schema: Schema;
  readonly isRequired: boolean;
  /** The `kind` of the union's variant that has this key. */
  readonly variant: string | undefined;
}

export function undescribedKeys(schema: z.ZodType = configurationSchema): string[] {
  return allKeys(schema)
    .filter((key) => (key.schema.description ?? "") === "")
    .map(({ path }) => path);
}

/** One table of the top-level keys, then one for each key that has keys of its own. */
export function configurationReference(schema: z.ZodType = configurationSchema): string {
  const keys = allKeys(schema);
  const top = keys.filter(({ path }) => !path.includes("."));
  const sections = top.flatMap(({ path, schema: { description = "" } }) => {
    const inner = keys.filter((key) => key.path !== path && key.path.split(/[.[]/)[0] === path);
    return inner.length === 0 ? [] : [`### ${code(path)}`, description, keyTable(inner)];
  });
  return [keyTable(top), ...sections].join("\n\n");
}

function keyTable(keys: readonly Key[]): string {
  const rows = keys.map((key) => {
    const { path, schema, variant } = key;
    const only = variant === undefined || "const" in schema ? "" : `For ${code(variant)}. `;
    return [code(path), typeOf(schema), defaultOf(key), `${only}${schema.description ?? ""}`];
  });
  return table(["Key", "Type", "Default", "Description"], rows);
}

function allKeys(schema: z.ZodType): Key[] {
  return keysBelow(z.toJSONSchema(schema, { io: "input", unrepresentable: "any" }), "");
}

function keysBelow(schema: Schema, prefix: string): Key[] {
  const variants = schema.oneOf ?? schema.anyOf;
  if (variants !== undefined) return variants.flatMap((each) => keysBelow(each, prefix));
  if (isSchema(schema.items)) return keysBelow(schema.items, `${prefix}[]`);
  const kind = schema.properties?.["kind"];
  const variant = isSchema(kind) && typeof kind.const === "string" ? kind.const : undefined;
  return Object.entries(schema.properties ?? {}).flatMap(([name, inner]) => {
    // `not` marks a retired key, which is in the schema only for its error message.
    if (!isSchema(inner) || inner.not !== undefined) return [];
    const path = prefix === "" ? name : `${prefix}.${name}`;
    const isRequired = schema.required?.includes(name) ?? false;
    return [{ path, schema: inner, isRequired, variant }, ...keysBelow(inner, path)];
  });
}

function isSchema(value: unknown): value is Schema {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function typeOf(schema: Schema): string {
  const values = schema.const === undefined ? schema.enum : [schema.const];
  if (values !== undefined) return values.map((each) => code(JSON.stringify(each))).join(", ");
  const variants = schema.oneOf ?? schema.anyOf;
  if (variants !== undefined) return [...new Set(variants.map(typeOf))].join(" or ");
  if (isSchema(schema.items)) return `list of ${typeOf(schema.items)}`;
  const { type = "any", minimum, maximum } = schema;
  const range = minimum === undefined || maximum === undefined ? "" : `, ${minimum} to ${maximum}`;
  return `${String(type)}${range}`;
}

function defaultOf({ schema, isRequired }: Key): string {
  if (isRequired) return "required";
  const isShown = schema.default !== undefined && schema.type !== "object";
  return isShown ? code(JSON.stringify(schema.default)) : "";
}
