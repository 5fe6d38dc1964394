// The syntax of references to secrets. docs/reference/formats.md specifies it.
//
//   NAME   NAME#KEY                                 NAME may be an ARN
//   ./NAME   ./NAME#KEY                             in a value: a secret in the same folder
//   ARN:KEY:STAGE:VERSION                           ECS `valueFrom`
//   {{ holdfast:REFERENCE | FILTER }}               any of those, inside text
//   {{resolve:secretsmanager:ID:SecretString:KEY:STAGE:VERSION}}    CloudFormation, inside text
import { shellQuoted } from "../base/env-file.ts";
import { positionIn } from "../base/text.ts";

/** A reference is malformed or cannot be resolved. The message never quotes a value. */
export class ResolveError extends Error {
  override readonly name = "ResolveError";
}

export class MalformedReference extends ResolveError {}

export interface Reference {
  readonly secretId: string;
  /** A top-level key of a JSON object. Without it, the whole value. */
  readonly key?: string | undefined;
  readonly versionStage?: string | undefined;
  readonly versionId?: string | undefined;
  readonly filter?: Filter | undefined;
  /** It was written as `./NAME`, which means a variable: see `wrappedValue`. */
  readonly isRelative?: true;
}

/** Literal text and references, in order. */
export type Template = readonly (string | Reference)[];

export const textFilters = {
  json: (text: string): string => JSON.stringify(text),
  shell: shellQuoted,
  // RFC 3986 reserves five characters that encodeURIComponent leaves.
  url: (text: string): string =>
    encodeURIComponent(text).replace(
      /[!'()*]/g,
      (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
    ),
};

export type Filter = keyof typeof textFilters | "base64";

const secretId = /^(?:arn:[\w-]+:secretsmanager:[\w-]*:\d*:secret:)?[\w/+=.@!-]{1,519}$/;
const arnFields = 7;
const maxReferenceLength = 2_048;
const opening = /\{\{(!*)[ \t]*(holdfast|resolve:secretsmanager):/g;
/** How deep references may be nested in values. */
export const maxDepth = 8;

/** `NAME`, `NAME#KEY` or ECS's form. Throws `ResolveError`. */
export function parseReference(text: string): Reference {
  const hash = text.indexOf("#");
  if (hash > 0 && secretId.test(text.slice(0, hash))) {
    if (hash === text.length - 1) throw new ResolveError('expected a key after "#"');
    return { secretId: text.slice(0, hash), key: text.slice(hash + 1) };
  }
  const [id, fields] = splitFields(text);
  if (fields.length > 0 && (fields.length !== 3 || !id.startsWith("arn:"))) {
    throw new ResolveError("expected NAME, NAME#KEY, or ARN:KEY:STAGE:VERSION with all 3 colons");
  }
  return referenceTo(id, fields);
}

/** What follows `resolve:secretsmanager:`. */
function parseCloudFormation(text: string): Reference {
  const [id, [type = "", ...fields]] = splitFields(text);
  if ((type !== "" && type !== "SecretString") || fields.length > 3) {
    throw new ResolveError("expected ID:SecretString:KEY:STAGE:VERSION, or the beginning of that");
  }
  return referenceTo(id, fields);
}

function splitFields(text: string): readonly [id: string, fields: readonly string[]] {
  const fields = text.split(":");
  const id = fields.splice(0, text.startsWith("arn:") ? arnFields : 1).join(":");
  return [id, fields];
}

function referenceTo(id: string, fields: readonly string[]): Reference {
  if (!secretId.test(id)) throw new ResolveError("expected a secret's name or ARN");
  const [key, versionStage, versionId] = fields.map((field) => (field === "" ? undefined : field));
  return { secretId: id, key, versionStage, versionId };
}

/** `source` names the text in errors. Other uses of braces are literal. Throws `ResolveError`. */
export function parseTemplate(text: string, source: string): Template {
  return templatePieces(text, source).map(({ part }) => part);
}

interface TemplatePiece {
  readonly part: string | Reference;
  readonly written: string;
}

/** The parts of `parseTemplate`, each with the text that it was parsed from. */
export function templatePieces(text: string, source: string): readonly TemplatePiece[] {
  const pieces: TemplatePiece[] = [];
  const addText = (part: string, written = part): void => {
    if (part !== "") pieces.push({ part, written });
  };
  let end = 0;
  for (const { 0: opened, 1: escape, 2: scheme, index } of text.matchAll(opening)) {
    if (index < end) continue;
    addText(text.slice(end, index));
    if (escape !== "") {
      addText("{{", "{{!");
      end = index + "{{!".length;
      continue;
    }
    const start = index + opened.length;
    const [, inner] = /^([^\n]*?)\}\}/.exec(text.slice(start, start + maxReferenceLength)) ?? [];
    try {
      if (inner === undefined) throw new ResolveError('expected "}}" on the same line');
      const part = scheme === "holdfast" ? parseFiltered(inner) : parseCloudFormation(inner.trim());
      end = start + inner.length + "}}".length;
      pieces.push({ part, written: text.slice(index, end) });
    } catch (error) {
      throw malformed(`${source} at ${positionIn(text, index)}`, error);
    }
  }
  addText(text.slice(end));
  return pieces;
}

/** False if the text certainly renders as itself. JSON may spell a brace as an escape. */
export function mayRefer(text: string): boolean {
  return text.includes("{{") || text.includes("\\u");
}

/** The template that renders as `text`. */
export function literal(text: string): string {
  return text.replace(opening, (opened) => `{{!${opened.slice(2)}`);
}

const namedReference =
  /(\{\{[ \t]*(?:holdfast|resolve:secretsmanager):[ \t]*)([\w/+=.@!-]+)(?:#([^\n|}]*[^\s|}]))?/g;

/** Replaces each `NAME` or `NAME#KEY` for which `replace` returns another. The rest stays. */
export function withReferences(
  text: string,
  replace: (reference: Reference) => string | undefined,
): string {
  return text.replace(namedReference, (all, head: string, id: string, key?: string) => {
    const replaced = replace({ secretId: id, key });
    return replaced === undefined ? all : head + replaced;
  });
}

export function withAbsoluteReferences(text: string, folder: string): string {
  return withReferences(text, ({ secretId: id, key }) =>
    nameOf({ secretId: absoluteId(id, folder), key }),
  );
}

/** The template as it reads in a secret of `folder`. */
export function inFolder(template: Template, folder: string): Template {
  return template.map((part) =>
    typeof part === "string" || !part.secretId.startsWith("./")
      ? part
      : { ...part, secretId: absoluteId(part.secretId, folder), isRelative: true },
  );
}

export function absoluteId(id: string, folder: string): string {
  return id.startsWith("./") ? folder + id.slice(2) : id;
}

/** Up to and including the last slash. */
export function folderOf(name: string): string {
  return name.slice(0, name.lastIndexOf("/") + 1);
}

function parseFiltered(text: string): Reference {
  const [reference = "", filter, ...more] = text.split("|").map((part) => part.trim());
  if (filter === undefined) return parseReference(reference);
  if (more.length > 0 || !(filter === "base64" || Object.hasOwn(textFilters, filter))) {
    throw new ResolveError("expected one filter: base64, json, shell or url");
  }
  return { ...parseReference(reference), filter: filter as Filter };
}

/** Adds the location to a syntax error. Returns any other error unchanged. */
export function malformed(place: string, error: unknown): unknown {
  if (!(error instanceof ResolveError)) return error;
  return new MalformedReference(`Malformed reference in ${place}: ${error.message}`);
}

/** For messages, and as an identity: two references with one name have one value. */
export function nameOf({ secretId: id, key, versionStage, versionId }: Reference): string {
  const version = [versionStage, versionId].filter((part) => part !== undefined).join(", ");
  return `${id}${key === undefined ? "" : `#${key}`}${version === "" ? "" : ` (${version})`}`;
}
