// What a value gives away. A credential is a string: it may be a field of JSON, a line of a .env
// text, the password of a URL or a PEM block, also one inside another. Scans, masking, offboarding,
// the report after a theft and the check of a rotation all use this one list.
import { isJson, jsonIfAny, plainValue } from "../base/json-object.ts";
import { jsonTokens, tokenAt } from "../base/json-tokens.ts";
import { addressIn, parametersIn } from "./connection-text.ts";
import { connectionIn } from "./login-grammar.ts";
import {
  isDescription,
  isHostName,
  isPathOrConstant,
  isPlainWords,
  looksGenerated,
  looksLikeSetting,
  suggestsCredential,
} from "./obvious-settings.ts";
import type { Sensitivity } from "./sensitive.ts";

export interface Part {
  readonly value: string;
  /** The innermost key of JSON, or name in a .env text. Undefined outside any. */
  readonly field: string | undefined;
  readonly kind: ReturnType<Sensitivity>;
  /** Whether a later part lies inside this one. */
  readonly hasParts: boolean;
  /** Whether a parser found it in the place of a credential. Any other part is a guess. */
  readonly isCredential: boolean;
  /** Whether no parser can say where a credential in it begins and ends. */
  readonly isOpaque: boolean;
}

interface Inner {
  readonly value: string;
  readonly field?: string | undefined;
  readonly isCredential?: boolean;
}

/** Two values may share a shorter run by chance. */
export const minSharedBytes = 8;
/** Takes the place of a reference while a text is parsed. */
const placeholder = "holdfastref";
const joinedPlaceholder = new RegExp(`[+_.-]?${placeholder}[+_.-]?`, "g");
const maxDepth = 6;
const reference = /\{\{[ \t]*(?:holdfast|resolve:secretsmanager):[^\n}]*\}\}/g;
const pemBlock = /-----BEGIN ([A-Z\d ]+)-----([^-]*(?:-(?!----)[^-]*)*)-----END \1-----/g;
const assignment = /^[ \t]*(?:export[ \t]+)?([\w.-]{1,256})[ \t]*(?:=|:[ \t])[ \t]*(\S.*)$/;

/**
 * The value itself, and then what is inside it. `key` is the field that holds the value, if any.
 * A text with a reference is no part, but what is written beside the reference can be.
 */
export function partsOf(text: string, key: string | undefined, sensitivity: Sensitivity): Part[] {
  const parts: Part[] = [];
  /** Returns whether a parser has found a credential in it, or a field that may be one. */
  const visit = (part: Omit<Part, "hasParts" | "isOpaque">, depth: number): boolean => {
    const { value, field, kind } = part;
    const all = depth === maxDepth ? [] : innerParts(value);
    const inner = all.filter((each) => each.value !== value);
    const own = { ...part, hasParts: inner.length > 0, isOpaque: false };
    if (!hasReference(value)) parts.push(own);
    let isParsed = false;
    for (const each of inner) {
      const next = each.field === undefined ? kind : sensitivity(each.field, each.value);
      const isField = each.field !== undefined && next !== "connection" && /^\s*[{[]/.test(value);
      const found = { isCredential: false, ...each, field: each.field ?? field, kind: next };
      if (visit(found, depth + 1) || isField) isParsed = true;
    }
    // With a separator, what is named a credential may be a list that only contains one.
    own.isOpaque = !isParsed && (!part.isCredential || /[\s,;:@|&]/.test(value));
    return isParsed || (part.isCredential && kind !== "connection");
  };
  visit({ value: text, field: key, kind: sensitivity(key, text), isCredential: false }, 0);
  return parts;
}

function credential(value: string): Inner {
  return { value, isCredential: true };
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
    if (!/CERTIFICATE|PUBLIC/.test(label)) {
      blocks.push(credential(body.replaceAll(/\s|\\[nr]/g, "")));
    }
    return "";
  });
  const lines = rest.split(/\r?\n/).filter((line) => line.trim() !== "");
  const isTemplate = hasReference(rest);
  const found = lines.flatMap((line) => {
    const parts = partsOfLine(line.trim(), lines.length);
    return isTemplate && parts.length === 0 ? besideReferences(line, lines.length) : parts;
  });
  return [...blocks, ...found].filter((each) => each.value.length > 1);
}

/** HTTP's Basic authentication and Docker's logins hold `user:password` in base64. */
function basicPassword(word: string): Inner[] {
  if (word.length % 4 !== 0 || !/^[A-Za-z\d+/]{14,1024}={0,2}$/.test(word)) return [];
  const [, password] = /^[\w.@-]{1,128}:([!-~]{8,})$/.exec(atob(word)) ?? [];
  return password === undefined ? [] : [credential(password)];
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
      if (isPathOrConstant(key, text)) continue;
      fields.push({ value: text, field: key || undefined, isCredential: isCredential(key, text) });
    }
  }
  return fields;
}

function isSensitiveNumber(key: string, text: string): boolean {
  return /^-?\d/.test(text) && !looksLikeSetting(key, text);
}

function partsOfLine(line: string, lines: number): Inner[] {
  const [, name, written = ""] = assignment.exec(line) ?? [];
  if (name === undefined || (lines === 1 && isConnection(line))) return partsOfText(line);
  const value = unquoted(written);
  // What precedes the = of a single line may be the start of a password, so it is never shown.
  const part: Inner = { value, field: lines > 1 ? name : undefined };
  if (isCredential(name, value)) return [{ ...part, isCredential: true }];
  const isVariable = /^[A-Z][A-Z\d_]*$/.test(name) && !/(?:HOST|USER|USERNAME)$/.test(name);
  const isSetting = looksLikeSetting(name, value) || isPathOrConstant(name, value);
  return isVariable && !isSetting ? [part] : partsOfText(value);
}

function isConnection(line: string): boolean {
  if (parametersIn(line).length < 2) return false;
  return !/^[A-Z\d_]+=/.test(line) || connectionIn(line)?.password !== undefined;
}

function unquoted(written: string): string {
  const [, , quoted] = /^(["'`])(.*)\1[ \t]*(?:#.*)?$/.exec(written) ?? [];
  return quoted ?? written.replace(/[ \t]#.*/, "").trimEnd();
}

function isCredential(name: string, value: string): boolean {
  return suggestsCredential(name) && !isDescription(name, value);
}

/** In a list with any separator, as Kafka and the .NET client of Redis take. */
const listedParameter = /(?:^|[\s,;])([A-Za-z][\w.-]{0,40})=(?:"([^"]*)"|'([^']*)'|([^\s,;]*))/g;
const parameterName = /(?<=^|[\s,;?&])-{0,2}[A-Za-z][\w.-]{0,60}=(?=[^\s=,;&])/g;
/** Oracle's `user/password@host`, and the value of an Authorization header. */
const otherLogin = /^(?:jdbc:oracle:\w+:\w+\/"?([^\s"@]+)"?@|(?:Bearer|Basic) (\S+)$)/;

/** Also between the URLs of a list. */
const addressSeparator = /[\s"'`<>]+|[,;|=](?=[a-z][a-z\d+.:-]{0,30}:\/\/)/i;

/** A credential that is only a reference is empty. */
function partsOfText(written: string): Inner[] {
  const text = written.replace(reference, placeholder);
  const parameters = parametersIn(text);
  const credentials = credentialsIn(text, parameters).flatMap((each) => each.split(placeholder));
  const described = parameters.filter((each) => isDescription(...each)).map(([, value]) => value);
  const known = new Set([...credentials, ...described]);
  const guesses = [...longWords(text), ...(credentials.length > 0 ? [] : punctuatedWords(text))];
  return [
    ...[...new Set(credentials)].map(credential),
    ...[...new Set(guesses)].filter((each) => !known.has(each)).map((value) => ({ value })),
  ];
}

/** The strict grammar knows the escapes of a login. The lenient readers add what it rejects. */
function credentialsIn(text: string, parameters: ReturnType<typeof parametersIn>): string[] {
  const among = (pairs: typeof parameters): string[] =>
    pairs.filter((each) => isCredential(...each)).map(([, value]) => value);
  const found = [
    connectionIn(text)?.password?.value,
    ...among(parameters),
    ...text.split(addressSeparator).map((word) => addressIn(word)?.password),
    otherLogin.exec(text)?.slice(1).join(""),
  ].flatMap((each) => (each ? [each] : []));
  if (found.length > 0) return found;
  const listed = [...text.matchAll(listedParameter)];
  return among(listed.map(([, name = "", ...values]) => [name, values.join("")])).filter(Boolean);
}

function longWords(text: string): string[] {
  return text.split(addressSeparator).flatMap((word) => {
    const { password, scheme = "", path = "", query = "" } = addressIn(word) ?? {};
    // The user and the database beside a password are no credentials, but a web path may be one.
    const rest = /^(?:http|ws)/.test(scheme) ? `${path}?${query}` : query;
    return literalValues(password === undefined ? word : rest)
      .split(/[^\w+.~=/-]|(?<!\/)\/\/|=(?=[^=])/)
      .flatMap((each) => (word.includes("://") ? each.split("/") : [each]))
      .filter((each) => looksGenerated(each) || basicPassword(each).length > 0);
  });
}

/** Generated passwords with symbols, at which `longWords` splits. */
function punctuatedWords(text: string): string[] {
  return wordsIn(text).filter((word) => {
    const bare = word.replaceAll(/[!#$*^]/g, "");
    return bare !== word && looksGenerated(bare);
  });
}

/** Of a line in which nothing else was found: a short template's text, or else its odd words. */
function besideReferences(line: string, lines: number): Inner[] {
  const text = line.replace(reference, placeholder);
  const isShort = lines === 1 && !/:\/\/|=[^=]|@tcp\(/.test(text);
  const isOdd = (word: string): boolean => !isPlainWords(word) && !/^[A-Z_]+$/.test(word);
  return (isShort ? text.split(placeholder) : wordsIn(text).filter(isOdd))
    .filter((each) => !isPathOrConstant("", each.trim()))
    .map((each) => ({ value: each.replaceAll(/^[\s:;,@/|+_.-]{1,3}|[\s:;,@/|+_.-]{1,3}$/g, "") }))
    .filter(({ value }) => value.length >= minSharedBytes && !isHostName(value));
}

/** Words that may be further credentials beside one that a parser found. They are no parts. */
export function doubtfulWords(text: string): string[] {
  if (typeof jsonIfAny(text) === "object") return [];
  const { user, database, endpoints = [] } = connectionIn(text) ?? {};
  const described = parametersIn(text).filter((each) => isDescription(...each));
  const known = new Set([
    user?.value,
    database,
    ...endpoints.map(({ host }) => host),
    ...described.flat(),
  ]);
  return wordsIn(text)
    .flatMap((word) => word.split("="))
    .filter(
      (word) => word.length >= minSharedBytes && /[a-z]/i.test(word) && /[\d!#$*^]/.test(word),
    )
    .filter(
      (word) => !known.has(word) && !isHostName(word) && !/^[a-z]+(?:-[a-z]+)+-\d$/.test(word),
    );
}

function wordsIn(text: string): string[] {
  return literalValues(text).split(/[\s"'`<>(){}|,;:@/?&]+/);
}

/** Without references, the punctuation that joins them on, and the names of parameters. */
function literalValues(text: string): string {
  return text.replace(parameterName, " ").replace(joinedPlaceholder, " ");
}
