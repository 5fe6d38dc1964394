// What a value gives away. A credential is a string: it may be a field of JSON, a line of a .env
// text, the password of a URL or a PEM block, also one inside another. Scans, masking, offboarding,
// the report after a theft and the check of a rotation all use this one list.
import { isJson, plainValue } from "../base/json-object.ts";
import { jsonTokens, tokenAt } from "../base/json-tokens.ts";
import { addressIn, parametersIn } from "./connection-text.ts";
import { looksGenerated, looksLikeSetting, suggestsCredential } from "./obvious-settings.ts";
import type { Sensitivity } from "./sensitive.ts";

export interface Part {
  readonly value: string;
  /** The innermost key of JSON, or name in a .env text. Undefined outside any. */
  readonly field: string | undefined;
  readonly kind: ReturnType<Sensitivity>;
  /** Whether a later part lies inside this one. */
  readonly hasParts: boolean;
}

type Inner = readonly [value: string, field?: string];

const maxDepth = 6;
const reference = /\{\{[ \t]*(?:holdfast|resolve:secretsmanager):[^\n}]*\}\}/g;
const pemBlock = /-----BEGIN ([A-Z\d ]+)-----([^-]*(?:-(?!----)[^-]*)*)-----END \1-----/g;
const assignment = /^[ \t]*(?:export[ \t]+)?([\w.-]{1,256})[ \t]*(?:=|:[ \t])[ \t]*(\S.*)$/;

/**
 * The value itself, and then what is inside it. `key` is the field that holds the value, if any.
 * A text with a reference is no part: it is known to whoever knows the rest of it.
 */
export function partsOf(text: string, key: string | undefined, sensitivity: Sensitivity): Part[] {
  const parts: Part[] = [];
  const visit = (part: Omit<Part, "hasParts">, depth: number): void => {
    const { value, field, kind } = part;
    const inner = depth === maxDepth ? [] : innerParts(value).filter(([each]) => each !== value);
    if (!hasReference(value)) parts.push({ ...part, hasParts: inner.length > 0 });
    for (const [each, own] of inner) {
      const next = { field: own ?? field, kind: own === undefined ? kind : sensitivity(own, each) };
      visit({ value: each, ...next }, depth + 1);
    }
  };
  visit({ value: text, field: key, kind: sensitivity(key, text) }, 0);
  return parts;
}

function hasReference(text: string): boolean {
  return text.includes("{{") && text.search(reference) !== -1;
}

function innerParts(value: string): readonly Inner[] {
  if (/^[\w+/.-]*=*$/.test(value)) return basicPassword(value);
  const text = value.replace(/^\ufeff/, "");
  if (/^\s*[{["]/.test(text) && isJson(text)) return jsonFields(text);
  const blocks: Inner[] = [];
  const rest = text.replace(pemBlock, (_, label: string, body: string) => {
    // Line ends differ between copies, and a certificate is public.
    if (!/CERTIFICATE|PUBLIC/.test(label)) blocks.push([body.replaceAll(/\s|\\[nr]/g, "")]);
    return "";
  });
  const lines = rest.split(/\r?\n/).filter((line) => line.trim() !== "");
  const found = [...blocks, ...lines.flatMap((line) => partsOfLine(line.trim(), lines.length))];
  return found.filter(([each]) => each.length > 1);
}

/** HTTP's Basic authentication and Docker's logins hold `user:password` in base64. */
function basicPassword(word: string): Inner[] {
  if (word.length % 4 !== 0 || !/^[A-Za-z\d+/]{14,1024}={0,2}$/.test(word)) return [];
  const [, password] = /^[\w.@-]{1,128}:([!-~]{8,})$/.exec(atob(word)) ?? [];
  return password === undefined ? [] : [[password]];
}

/** Its strings at any depth, and the numbers that are not obviously settings. */
function jsonFields(json: string): Inner[] {
  const fields: Inner[] = [];
  const outerKeys: string[] = [];
  let key = "";
  for (const { mark, start, end } of jsonTokens(json)) {
    const text = plainValue(json.slice(start, end));
    if (mark === "{") outerKeys.push(key);
    else if (mark === "}") key = outerKeys.pop() ?? "";
    else if (tokenAt(json, end).mark === ":") key = text;
    else if (text.length > 1 && (mark === '"' || isSensitiveNumber(key, text))) {
      fields.push(key === "" ? [text] : [text, key]);
    }
  }
  return fields;
}

function isSensitiveNumber(key: string, text: string): boolean {
  return /^-?\d/.test(text) && !looksLikeSetting(key, text);
}

function partsOfLine(line: string, lines: number): Inner[] {
  const [, name, written = ""] = assignment.exec(line) ?? [];
  const isConnection = lines === 1 && parametersIn(line).length > 1 && !/^[A-Z\d_]+=/.test(line);
  if (name === undefined || isConnection) return partsOfText(line);
  const value = unquoted(written);
  // What precedes the = of a single line may be the start of a password, so it is never shown.
  const part: Inner = lines > 1 ? [value, name] : [value];
  if (isCredential(name, value)) return [part];
  const isVariable = /^[A-Z][A-Z\d_]*$/.test(name) && !/(?:HOST|USER|USERNAME)$/.test(name);
  return isVariable && !looksLikeSetting(name, value) ? [part] : partsOfText(value);
}

function unquoted(written: string): string {
  const [, , quoted] = /^(["'`])(.*)\1[ \t]*(?:#.*)?$/.exec(written) ?? [];
  return quoted ?? written.replace(/[ \t]#.*/, "").trimEnd();
}

function isCredential(name: string, value: string): boolean {
  const isSwitch = /^(?:true|false|yes|no|on|off|null|[|>][+-]?)$/i.test(value);
  return suggestsCredential(name) && !isSwitch;
}

/** The passwords of its URLs, its parameters that are credentials, and its long words. */
function partsOfText(text: string): Inner[] {
  const parameters = parametersIn(text).filter(([name, value]) => isCredential(name, value));
  const words = text
    .replace(reference, "{}")
    .split(/[\s"'`<>]+/)
    .flatMap((word) => {
      const { password, query = "" } = addressIn(word) ?? {};
      // The user and the database beside a password are no credentials.
      const rest = password === undefined ? word : query;
      const long = rest.split(/[^\w+.~=/-]|(?<!\/)\/\/|=(?=[^=])/).flatMap((each) => {
        const pieces = word.includes("://") ? each.split("/") : [each];
        return pieces.filter((piece) => looksGenerated(piece) || basicPassword(piece).length > 0);
      });
      return password === undefined || password.includes("{}") ? long : [password, ...long];
    });
  return [...new Set([...parameters.map(([, value]) => value), ...words])].map((each) => [each]);
}
