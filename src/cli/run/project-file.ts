// The format of holdfast.yaml. The file comes with a cloned repository, so it is untrusted: it can
// only name secrets and variables, and no error quotes it. It is checked without zod, because
// loading that would make `holdfast run` over a tenth slower.
import { TextError } from "../../base/text-file.ts";
import { lineOfField, parseYaml, yamlText } from "../../base/yaml-text.ts";
import { ResolveError } from "../../contract/references.ts";
import { isObject } from "../../base/json-object.ts";
import { isReservedInProject } from "../../features/environments/shared/guarded-names.ts";
import { folderRule } from "../../contract/environment-definition.ts";
import { folderNamed } from "../../features/environments/shared/variables.ts";
import { soleReference } from "./environment.ts";
import { isEnvironmentName, nameRule, serverIn, serverRule } from "../core/found-file.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { UnknownFormatError } from "../../base/text.ts";

/** What a project file of any version says. Every folder has its final slash. */
export interface Project {
  readonly default?: string | undefined;
  /** The file of personal overrides, as a path below the project's folder. */
  readonly overrides?: string | undefined;
  /** `run` lets an environment set these variables although they are guarded. */
  readonly allow: readonly string[];
  /** The console's address. */
  readonly server?: string | undefined;
  /** The name `dev` means the folder `dev/` in this one. Older files list their names instead. */
  readonly application?: string | undefined;
  /** The folders of each environment that the file lists. The last is the environment's own. */
  readonly listed: ReadonlyMap<string, readonly string[]>;
  /** The names that stand for flags of `run`, and for no environment. */
  readonly sources: ReadonlyMap<string, NamedSources>;
}

/** The fields mean the same as the flags --from, --from-prefix, --env and --upcase of `run`. */
export interface NamedSources {
  readonly from?: string[];
  readonly fromPrefix?: string[];
  readonly env?: Record<string, string>;
  readonly upcase?: boolean | undefined;
}

interface Version1 {
  readonly version?: 1;
  readonly default?: string;
  readonly environments: Readonly<Record<string, NamedSources>>;
}

interface Version2 extends Partial<Pick<Project, "default" | "overrides" | "allow">> {
  readonly version: 2;
  readonly environments: Readonly<Record<string, readonly string[]>>;
}

interface Version3 extends Partial<Pick<Project, "default" | "overrides" | "allow" | "server">> {
  readonly version: 3;
  readonly application: string;
}

const maxEntries = 100;
const tooMany = `must have at most ${maxEntries} entries`;
const aReference = "must be one reference such as shop/dev/db#password, without other text";
const aPrefix = "must be the start of a name, such as shop/dev/";
const aFolder = `must be a folder, such as shop/dev/; ${folderRule}`;
const aFile = "must be a file in the project's folder, such as .env.local";
const aVersion = "must be 1, 2 or 3; a later format needs a later release of Holdfast";

type Path = readonly (string | number)[];
/** Returns the checked value of the field at `path`. Throws `FieldError`. */
type Check<Value> = (value: unknown, path: Path) => Value;

class FieldError extends Error {
  readonly path: Path;

  constructor(path: Path, message: string) {
    super(message);
    this.path = path;
  }
}

function reject(path: Path, message: string): never {
  throw new FieldError(path, message);
}

function textThat(isValid: (text: string) => boolean, message: string): Check<string> {
  return (value, path) =>
    typeof value === "string" && isValid(value) ? value : reject(path, message);
}

function listOf(item: Check<string>): Check<string[]> {
  return (value, path) => {
    const list = typeof value === "string" ? [value] : value;
    if (!Array.isArray(list)) reject(path, "must be a string or a list of strings");
    if (list.length > maxEntries) reject(path, tooMany);
    return list.map((each, index) => item(each, [...path, index]));
  };
}

function mappingOf<Value>(key: Check<string>, item: Check<Value>): Check<Record<string, Value>> {
  return (value, path) => {
    if (!isObject(value)) reject(path, "must be a mapping");
    const names = Object.keys(value).filter((name) => name !== "__proto__");
    if (names.length > maxEntries) reject(path, tooMany);
    return Object.fromEntries(
      names.map((name) => [key(name, [...path, name]), item(value[name], [...path, name])]),
    );
  };
}

function onlyKeys<Shape>(
  checks: { readonly [Key in keyof Shape]-?: Check<Shape[Key]> },
  required?: keyof Shape,
): Check<Shape> {
  const keys = Object.keys(checks).join(", ");
  return (value, path) => {
    if (!isObject(value)) reject(path, `must map ${keys}`);
    const unknown = Object.keys(value).find((key) => !Object.hasOwn(checks, key));
    if (unknown !== undefined) reject([...path, unknown], `has an unknown key; expected ${keys}`);
    const fields = Object.entries<Check<unknown>>(checks)
      .filter(([key]) => key === required || value[key] !== undefined)
      .map(([key, check]) => [key, check(value[key], [...path, key])]);
    return Object.fromEntries(fields) as Shape;
  };
}

function variableName(value: unknown, path: Path): string {
  const name = String(value);
  if (!/^[A-Za-z_]\w{0,255}$/.test(name)) reject(path, "is not the name of a variable");
  if (!isReservedInProject(name)) return name;
  return reject(
    path,
    "is a variable that controls which code a program loads or where it connects; " +
      "only --env, --set or --overrides can set it",
  );
}

const environmentFields = onlyKeys<NamedSources>({
  from: listOf(textThat((text) => isReference(text) && !text.includes("{{"), aReference)),
  fromPrefix: listOf(textThat((text) => /^(?!!)[\w/+=.@!-]{1,512}$/.test(text), aPrefix)),
  env: mappingOf(variableName, textThat(isReference, aReference)),
  upcase: (value, path) =>
    typeof value === "boolean" ? value : reject(path, "must be true or false"),
});

function environment(value: unknown, path: Path): NamedSources {
  const fields = environmentFields(value, path);
  const { from = [], fromPrefix = [], env = {} } = fields;
  if (from.length + fromPrefix.length + Object.keys(env).length > 0) return fields;
  return reject(path, "names no secret; add from, fromPrefix or env");
}

function oneFolder(value: unknown, path: Path): string {
  return (typeof value === "string" ? folderNamed(value) : undefined) ?? reject(path, aFolder);
}

function folders(value: unknown, path: Path): string[] {
  const list = listOf(oneFolder)(value, path);
  if (list.length === 0) reject(path, aFolder);
  return list.filter((folder, at) => list.lastIndexOf(folder) === at);
}

const environmentName = textThat(isEnvironmentName, nameRule);
const overridesFile = textThat(
  (text) => /^(?!(?:.*\/)?\.\.(?:\/|$))[\w.-][\w./-]{0,255}$/.test(text),
  aFile,
);

const allowedNames = listOf(
  textThat((text) => /^[\w.-]{1,256}$/.test(text), "must be the name of a variable"),
);

const version1 = onlyKeys<Version1>(
  {
    version: (value, path) => (value === 1 || value === "1" ? 1 : reject(path, aVersion)),
    default: environmentName,
    environments: mappingOf(environmentName, environment),
  },
  "environments",
);

const version2 = onlyKeys<Version2>(
  {
    version: () => 2,
    default: environmentName,
    overrides: overridesFile,
    allow: allowedNames,
    environments: mappingOf(environmentName, folders),
  },
  "environments",
);

const version3 = onlyKeys<Version3>(
  {
    version: () => 3,
    application: oneFolder,
    default: environmentName,
    overrides: overridesFile,
    allow: allowedNames,
    server: textThat((text) => URL.canParse(text), serverRule),
  },
  "application",
);

function checkedProject(content: unknown, text: string): Project {
  const has = (version: number): boolean =>
    isObject(content) && [version, String(version)].includes(content["version"] as string);
  // A later format may have other keys, so the version is checked before them.
  if (isObject(content) && Number(content["version"]) > 3) {
    throw new UnknownFormatError(describeFault(text, new FieldError(["version"], aVersion)));
  }
  const empty = { allow: [], listed: new Map(), sources: new Map() };
  if (has(3)) {
    const { version: _version, ...fields } = version3(content, []);
    if (fields.server !== serverIn(text)) reject(["server"], serverRule);
    return { ...empty, ...fields };
  }
  if (has(2)) {
    const file = version2(content, []);
    const { overrides, allow = [], environments } = file;
    const listed = new Map(Object.entries(environments));
    return { ...empty, default: defaultOf(file), overrides, allow, listed };
  }
  const file = version1(content, []);
  return {
    ...empty,
    default: defaultOf(file),
    sources: new Map(Object.entries(file.environments)),
  };
}

function defaultOf(file: Version1 | Version2): string | undefined {
  const names = Object.keys(file.environments);
  if (names.length === 0) reject(["environments"], "is empty");
  if (file.default === undefined) return names.length === 1 ? names[0] : undefined;
  if (!names.includes(file.default)) reject(["default"], "must be one of the environments");
  return file.default;
}

function isReference(text: string): boolean {
  try {
    return soleReference(text) !== undefined;
  } catch (error) {
    if (error instanceof ResolveError) return false;
    throw error;
  }
}

/** Throws `TextError`. */
export function parseProject(text: string): Project {
  try {
    return checkedProject(parseYaml(text).content, text);
  } catch (error) {
    if (!(error instanceof FieldError)) throw error;
    throw new TextError(describeFault(text, error));
  }
}

function describeFault(text: string, { path, message }: FieldError): string {
  const line = lineOfField(text, path);
  const whole = path.length === 0 ? "it" : `"${String(path[0])}"`;
  return `${line === undefined ? whole : `line ${line}`} ${message}`;
}

/** Throws `TextError`. */
export function projectText(project: Omit<Version3, "version">): string {
  const { application, overrides, server } = project;
  const allow = project.allow?.length ? project.allow : undefined;
  const content = { version: 3, application, default: project.default, overrides, allow, server };
  const text = `# Commit this file, but not your overrides. ${quotedCommand("env list")} shows the environments.\n${yamlText(content)}`;
  parseProject(text);
  return text;
}
