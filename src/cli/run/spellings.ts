// How programs print a value: whole, by line, and escaped for JSON, URLs, shells, HTML and base64.
import { textFilters } from "../../contract/references.ts";

export function spellingsOf(text: string): readonly string[] {
  return [
    text.trim(),
    ...text.split("\n").map((line) => line.trim()),
    ...inBase64(text),
    ...(/^[\w.-]*$/.test(text) ? [] : [inJson, inUrls, inShells, inHtml].flatMap((as) => as(text))),
  ];
}

function inJson(text: string): readonly string[] {
  const json = JSON.stringify(text).slice(1, -1);
  const escaped = (characters: RegExp): string =>
    json.replace(characters, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, "0")}`);
  const ascii = escaped(/[^ -~]/g);
  // JavaScript, Python, PHP, Go and Gson.
  const once = [json, ascii, ascii.replaceAll("/", "\\/"), escaped(/[<>&]/g), escaped(/[<>&=']/g)];
  // A structured log has JSON inside a JSON string.
  return [...once, ...once.map((each) => JSON.stringify(each).slice(1, -1))];
}

function inUrls(text: string): readonly string[] {
  const strict = textFilters.url(text);
  return [
    strict,
    encodeURIComponent(text),
    // Forms, and encoders that take the text for a path or a password.
    strict.replaceAll("%20", "+"),
    strict.replaceAll("%2F", "/"),
    new URLSearchParams([["", text]]).toString().slice(1),
    Object.assign(new URL("http://localhost"), { password: text }).password,
  ];
}

function inShells(text: string): readonly string[] {
  // As `set -x`, Python's `shlex`, `export -p`, `printf %q` and Python's `repr` quote it.
  const backslashed = [/["$`\\]/g, /[ !"$&'()*,;<>?[\\\]^`{|}]/g, /['\\]/g, /\\/g];
  return [
    text.replaceAll("'", String.raw`'\''`),
    text.replaceAll("'", `'"'"'`),
    ...backslashed.map((special) => text.replace(special, String.raw`\$&`)),
  ];
}

function inHtml(text: string): readonly string[] {
  const content = text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
  const quotes = ["&quot;", "&#34;"].map((quote) => content.replaceAll('"', quote));
  const apostrophes = ["'", "&#39;", "&#x27;", "&apos;"];
  return [content, ...quotes.flatMap((each) => apostrophes.map((as) => each.replaceAll("'", as)))];
}

/** Alone, wrapped as `base64` and OpenSSL do it, and at each offset in a longer text. */
function inBase64(text: string): readonly string[] {
  const encoded = (whole: string): string => Buffer.from(whole).toString("base64");
  const inside = [0, 1, 2].map((lead) => {
    const end = Math.floor(((lead + Buffer.byteLength(text)) * 4) / 3);
    return encoded(" ".repeat(lead) + text).slice(lead === 0 ? 0 : lead + 1, end);
  });
  const [first = ""] = inside;
  const lines = [/.{1,76}/g, /.{1,64}/g].flatMap((line) => first.match(line) ?? []);
  // After other text a line may end anywhere. Then only the piece that it cuts shows.
  const pieces =
    text.length > 4_096
      ? []
      : inside.flatMap((each) => [...(each.match(/.{12}/g) ?? []), each.slice(-12)]);
  return [encoded(text), ...inside, ...lines, ...pieces];
}
