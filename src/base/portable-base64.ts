// Base64 without `Buffer`, for code that also runs in a browser.
import { jsonFields, plainValue } from "./json-object.ts";

/** A call accepts only so many arguments. */
const chunkBytes = 8_192;

export function base64Of(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    text += Reflect.apply(
      String.fromCharCode,
      undefined,
      bytes.subarray(at, at + chunkBytes),
    ) as string;
  }
  return btoa(text);
}

/** Undefined unless it is valid. White space and padding do not matter. */
export function bytesInBase64(text: string): Uint8Array | undefined {
  const bare = (encoded: string): string => encoded.replace(/\s/g, "").replace(/={1,2}$/, "");
  const given = bare(text);
  if (/[^A-Za-z\d+/]/.test(given) || given.length % 4 === 1) return undefined;
  const decoded = atob(given);
  if (bare(btoa(decoded)) !== given) return undefined;
  return new Uint8Array(decoded.length).map((_, at) => decoded.charCodeAt(at));
}

/** The bytes of `{"$base64": "…"}`. Undefined for any other JSON. */
export function binaryInJson(json: string): Uint8Array | undefined {
  const fields = json.includes('"$base64"') ? jsonFields(json) : undefined;
  const encoded = fields?.size === 1 ? fields.get("$base64") : undefined;
  return encoded === undefined ? undefined : bytesInBase64(plainValue(encoded));
}
