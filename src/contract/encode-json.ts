// From values to AWS JSON 1.1, by shape. Absent members are left out, never `null`; a timestamp is
// written with its three decimals, which `JSON.stringify` would drop.
import { jsonText } from "../base/bytes.ts";
import { malformed } from "./guarded-json.ts";
import { namedMembers, type Members, type Shape } from "./shape.ts";

type Structure = Readonly<Record<string, unknown>>;

export function encodeMembers(value: Structure, members: Members): string {
  let written = "";
  for (const { name, awsName, shape } of namedMembers(members)) {
    const content = value[name];
    if (content === undefined) continue;
    written += `${written === "" ? "" : ","}"${awsName}":${encodeValue(content, shape)}`;
  }
  return `{${written}}`;
}

function encodeValue(value: unknown, shape: Shape): string {
  if (shape.kind === "structure") return encodeMembers(value as Structure, shape.members);
  if (shape.kind === "list") {
    const items = (value as readonly unknown[]).map((item) => encodeValue(item, shape.item));
    return `[${items.join(",")}]`;
  }
  if (shape.kind === "map") {
    const entries = [...(value as ReadonlyMap<string, unknown>)].map(
      ([key, item]) => `${JSON.stringify(key)}:${encodeValue(item, shape.value)}`,
    );
    return `{${entries.join(",")}}`;
  }
  return encodeScalar(value, shape.kind);
}

type ScalarKind = Exclude<Shape["kind"], "list" | "map" | "structure">;

function encodeScalar(value: unknown, kind: ScalarKind): string {
  switch (kind) {
    case "string":
    case "enum":
      return jsonText(value as string);
    case "boolean":
      return JSON.stringify(value);
    case "blob":
      return `"${base64(value as Uint8Array)}"`;
    case "integer":
      if (!Number.isSafeInteger(value)) throw malformed("A number is not a whole number.");
      return String(value);
    case "timestamp":
      return seconds(value as number);
  }
}

/** More than any number or date takes, with the signs around it. */
const scalarBytesMost = 32;
/** Of one UTF-16 unit, as `\u0001`; base64 takes less for a byte. */
const escapeBytes = 6;

/** No less than the UTF-8 of what `encodeMembers` writes, found without writing anything. */
export function membersBytesMost(value: Structure, members: Members): number {
  let bytes = scalarBytesMost;
  for (const { name, awsName, shape } of namedMembers(members)) {
    const content = value[name];
    if (content !== undefined) bytes += awsName.length + valueBytesMost(content, shape);
  }
  return bytes;
}

function valueBytesMost(value: unknown, shape: Shape): number {
  if (shape.kind === "structure") return membersBytesMost(value as Structure, shape.members);
  let bytes = scalarBytesMost;
  if (shape.kind === "list") {
    for (const item of value as readonly unknown[]) bytes += valueBytesMost(item, shape.item);
  } else if (shape.kind === "map") {
    for (const [key, item] of value as ReadonlyMap<string, unknown>) {
      bytes += escapeBytes * key.length + valueBytesMost(item, shape.value);
    }
  } else if (typeof value === "string" || value instanceof Uint8Array) {
    bytes += escapeBytes * value.length;
  }
  return bytes;
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("base64");
}

function seconds(millis: number): string {
  const whole = Math.floor(millis / 1000);
  return `${whole}.${String(millis - whole * 1000).padStart(3, "0")}`;
}
