// A secret's value, which is text or bytes, as a part of a JSON text.
import { plainValue } from "./json-object.ts";
import { binaryInJson, bytesInBase64 } from "./base64.ts";

/** A binary value is `{"$base64": "…"}`. */
export function valueAsJson(value: string | Buffer): string {
  return JSON.stringify(typeof value === "string" ? value : { $base64: value.toString("base64") });
}

/** The inverse of `valueAsJson`. Any other JSON is its own text. */
export function valueInJson(json: string): string | Buffer {
  const bytes = binaryInJson(json);
  return bytes === undefined ? plainValue(json) : Buffer.from(bytes);
}

/** Undefined unless it is valid; Node's decoder would skip what it does not understand. */
export function fromBase64(text: string): Buffer | undefined {
  const bytes = bytesInBase64(text);
  return bytes && Buffer.from(bytes);
}
