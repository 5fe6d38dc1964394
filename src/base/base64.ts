// Reads the base64 in which users write binary values.
import { jsonFields, plainValue } from "./json-object.ts";

/** Undefined unless it is valid. White space and padding do not matter. */
export function bytesInBase64(text: string): Uint8Array | undefined {
  const given = text.replace(/\s/g, "").replace(/={1,2}$/, "");
  if (/[^A-Za-z\d+/]/.test(given) || given.length % 4 === 1) return undefined;
  const bytes = Uint8Array.fromBase64(given);
  return bytes.toBase64({ omitPadding: true }) === given ? bytes : undefined;
}

/** The bytes of `{"$base64": "…"}`. Undefined for any other JSON. */
export function binaryInJson(json: string): Uint8Array | undefined {
  const fields = json.includes('"$base64"') ? jsonFields(json) : undefined;
  const encoded = fields?.size === 1 ? fields.get("$base64") : undefined;
  return encoded === undefined ? undefined : bytesInBase64(plainValue(encoded));
}
