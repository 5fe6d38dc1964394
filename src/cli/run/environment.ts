// The environment of the program that `holdfast run` starts.
import { isUtf8 } from "node:buffer";
import { HoldfastError, codeOf } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { withoutOwnCredentials } from "../../client/environment.ts";
import {
  malformed,
  nameOf,
  parseReference,
  parseTemplate,
  ResolveError,
  type Reference,
  type Template,
} from "../../contract/references.ts";
import type { Resolver } from "../../client/resolver.ts";
import { leaseService } from "../../contract/leases.ts";
import type { KeyValue } from "../core/command.ts";
import { partialListWarning } from "../core/partial-list.ts";
import { pagesOf } from "../../contract/pages.ts";

export type Variables = Readonly<Record<string, string>>;

export interface Sources {
  readonly inherited: NodeJS.ProcessEnv;
  readonly files: readonly { readonly file: string; readonly variables: Variables }[];
  readonly from: readonly string[];
  readonly prefixes: readonly string[];
  readonly explicit: readonly KeyValue[];
  readonly upcase: boolean;
  /** What a project file adds to `prefixes` and `explicit`. Each wins over those before it. */
  readonly project: Readonly<Record<"prefixes" | "names", readonly string[]>> | undefined;
  /** These win over all of the above, and a later one over an earlier one. */
  readonly overrides: Sources["files"];
  /** Literal text, which wins over `overrides`. */
  readonly values: readonly KeyValue[];
  readonly warn: (warning: string) => void;
  /** The wrapper's own tokens, under whatever name they were inherited. */
  readonly tokens: readonly string[];
}

interface Lister {
  readonly client: HoldfastClient;
  /** The names of earlier listings, which it keeps current. */
  readonly listed: Set<string>;
}

interface Variable {
  readonly name: string;
  readonly template: Template;
  /** Where it comes from, for messages. Two variables of one origin do not collide. */
  readonly origin: string;
  /** The prefix that found its secret. */
  readonly prefix?: string;
}

/** Linux's limit for one variable, and half of its usual limit for all. */
const maxBytes = { variable: 128 * 1024 - 1, all: 1024 * 1024 };
const maxListed = 1_000;

/** With one of these, permission to write a secret would be permission to run code. */
const loaderVariable = new RegExp(
  `^(?:${[
    "PATH|HOME|SHELL|ENV|BASH_ENV|BASH_FUNC_.*|SHELLOPTS|BASHOPTS|IFS|PS[0-4]|PROMPT_COMMAND|ZDOTDIR",
    "LD_(?:PRELOAD|LIBRARY_PATH|AUDIT|DEBUG.*|PROFILE.*)|DYLD_.*|GCONV_PATH|GLIBC_TUNABLES",
    "OPENSSL_(?:CONF|ENGINES|MODULES)|NODE_(?:OPTIONS|PATH)|PYTHON(?:PATH|HOME|STARTUP|WARNINGS)",
    "PERL(?:5OPT|5LIB|LIB|5DB)|RUBY(?:OPT|LIB)|PHPRC|PHP_INI_SCAN_DIR|CLASSPATH",
    "(?:JAVA_TOOL|_JAVA|JDK_JAVA)_OPTIONS|DOTNET_STARTUP_HOOKS|CORECLR_PROFILER.*",
    "GIT_(?:SSH|SSH_COMMAND|EXEC_PATH|ASKPASS|CONFIG.*)|BROWSER",
  ].join("|")})$`,
);

/** With one of these, a project file could send the user's credentials to another server. */
const connectionVariable = new RegExp(
  `^(?:${[
    "HOLDFAST_.*|XDG_CONFIG_HOME|(?:HTTPS?|ALL|GRPC|NO)_PROXY|NPM_CONFIG_.*",
    "AWS_(?:ENDPOINT_URL.*|CONFIG_FILE|SHARED_CREDENTIALS_FILE)|(?:AWS|CURL|REQUESTS)_CA_BUNDLE",
    "SSL_CERT_(?:FILE|DIR)|SSLKEYLOGFILE|NODE_(?:EXTRA_CA_CERTS|TLS_REJECT_UNAUTHORIZED)",
  ].join("|")})$`,
  "i",
);

export function controlsLoading(name: string): boolean {
  return loaderVariable.test(name);
}

export function isReservedInProject(name: string): boolean {
  return loaderVariable.test(name) || connectionVariable.test(name);
}

/** Rejects as the resolver does. */
export async function buildEnvironment(
  sources: Sources,
  lister: Lister,
  resolver: Resolver,
): Promise<Variables> {
  const overrides = new Map(
    [
      ...variablesIn(sources.overrides),
      ...sources.values.map(({ key, value }) => ({
        name: key,
        template: [value],
        origin: "--set",
      })),
    ].map((variable) => [variable.name, variable]),
  );
  const named = [...variablesIn(sources.files), ...sources.explicit.map(explicit)];
  const layers = await importedVariables(sources, lister, resolver);
  const imported = withoutCovered(layers, sources);
  const chosen = new Map<string, Variable>();
  for (const variable of named) choose(chosen, variable);
  for (const variable of imported) {
    const { name, origin } = variable;
    if (!chosen.has(name) && !overrides.has(name)) requireHarmless(variable, sources);
    // The same key may already be there with a filter.
    if (chosen.get(name)?.origin !== origin) choose(chosen, variable);
  }
  applyOverrides(chosen, overrides, layers, resolver);
  for (const entry of Object.entries(withoutOwnCredentials(sources.inherited, sources.tokens))) {
    if (!chosen.has(entry[0])) choose(chosen, embedded(entry, "the environment"));
  }
  await requireSecrets(
    sources.explicit.filter(({ key }) => !overrides.has(key)),
    resolver,
  );
  return render([...chosen.values()], resolver);
}

/** What an override replaces is never rendered, so its secret need not be readable. */
function applyOverrides(
  chosen: Map<string, Variable>,
  overrides: ReadonlyMap<string, Variable>,
  layers: readonly Variable[],
  resolver: Resolver,
): void {
  // Values may also refer to the secret of a shared folder that a later one covers.
  for (const { name, template } of [...layers, ...chosen.values()]) {
    const override = overrides.get(name);
    if (override !== undefined) resolver.override(template, override.template);
  }
  for (const [name, variable] of overrides) chosen.set(name, variable);
}

/** A project can put an application's folder over a shared one, and single variables over both. */
function withoutCovered(variables: readonly Variable[], { project }: Sources): readonly Variable[] {
  const { prefixes = [], names = [] } = project ?? {};
  const layerOf = ({ prefix = "" }: Variable): number => prefixes.indexOf(prefix);
  const top = new Map(names.map((name) => [name, Infinity]));
  for (const each of variables) {
    top.set(each.name, Math.max(layerOf(each), top.get(each.name) ?? 0));
  }
  return variables.filter((each) => layerOf(each) < 0 || layerOf(each) === top.get(each.name));
}

function variablesIn(files: Sources["files"]): Variable[] {
  return files.flatMap(({ file, variables }) =>
    Object.entries(variables).map((entry) => embedded(entry, `"${file}"`)),
  );
}

function requireHarmless({ name, origin }: Variable, { project }: Sources): void {
  const hasProject = project !== undefined;
  if (!(hasProject ? isReservedInProject(name) : loaderVariable.test(name))) return;
  const what = loaderVariable.test(name)
    ? "the code that a program loads"
    : "where a program connects";
  throw new ResolveError(
    `${origin} would set ${name}, which controls ${what}. ` +
      `To allow that, ${hasProject ? "name the --environment and " : ""}add --env '${name}=${origin}'`,
  );
}

/** The first inherited variable that refers to a secret, or tries to. */
export function inheritedReference(inherited: NodeJS.ProcessEnv): string | undefined {
  return Object.entries(withoutOwnCredentials(inherited, [])).find((entry) => {
    try {
      return embedded(entry, "").template.some((part) => typeof part !== "string");
    } catch (error) {
      if (error instanceof ResolveError) return true;
      throw error;
    }
  })?.[0];
}

/** What `--env` reads in `text`, if that is one reference and no more. Throws `ResolveError`. */
export function soleReference(text: string): Reference | undefined {
  const [first, ...rest] = explicit({ key: "", value: text }).template;
  return rest.length === 0 && typeof first === "object" ? first : undefined;
}

/** Docker's `--env` takes a value, and here that reads as the name of a secret. */
async function requireSecrets(flags: readonly KeyValue[], resolver: Resolver): Promise<void> {
  for (const { name, template } of flags.map(explicit)) {
    await resolver.render(template).catch((error: unknown) => {
      if (!(error instanceof HoldfastError) || error.code !== "secret_not_found") throw error;
      const advice = `--env takes a reference, not a value: give ${name} a plain value with --set.`;
      throw new HoldfastError(`${error.message} ${advice}`, error, { cause: error });
    });
  }
}

function choose(chosen: Map<string, Variable>, variable: Variable): void {
  const { name, origin } = variable;
  const other = chosen.get(name)?.origin ?? origin;
  if (other !== origin) {
    throw new ResolveError(
      `Both ${other} and ${origin} would set ${name}. Give each its own name with --env`,
    );
  }
  chosen.set(name, variable);
}

async function render(variables: readonly Variable[], resolver: Resolver): Promise<Variables> {
  for (const { template } of variables) resolver.prefetch(template);
  const entries: [string, string][] = [];
  let total = 0;
  for (const { name, template, origin } of variables) {
    const value = await resolver.render(template);
    const size = Buffer.byteLength(`${name}=`) + value.length;
    total += size;
    const failure = (reason: string): ResolveError =>
      new ResolveError(`Cannot set ${name} from ${origin}: ${reason}`);
    if (!isUtf8(value) || value.includes(0)) {
      const filtered = `--env '${name}={{ holdfast:REFERENCE | base64 }}'`;
      throw failure(`the value is binary. Use ${filtered}, or a file`);
    }
    if (size > maxBytes.variable) throw failure(`it is longer than ${maxBytes.variable} bytes`);
    if (total > maxBytes.all) throw failure(`the environment exceeds ${maxBytes.all} bytes`);
    entries.push([name, value.toString()]);
  }
  return Object.fromEntries(entries);
}

function explicit({ key: name, value }: KeyValue): Variable {
  const place = `--env ${name}`;
  const template = value.includes("{{") ? parseTemplate(value, place) : [referenceIn(value, place)];
  const [first = ""] = template;
  const isOne = template.length === 1 && typeof first !== "string";
  return { name, template, origin: isOne ? nameOf(first) : place };
}

/** A variable that has a value of its own, which may be a reference or contain some. */
function embedded([name, value]: readonly [string, string], origin: string): Variable {
  const place = `${name} in ${origin}`;
  const arn = /^arn:[\w-]+:secretsmanager:[\w-]+:\d+:secret:[\w/+=.@!-]+([:#].*)?$/.exec(value);
  // A program that reads the secret itself expects the ARN in a variable such as DB_SECRET_ARN.
  const isReference = arn !== null && (arn[1] !== undefined || !/(?:^|_)(?:ARN|ID)$/i.test(name));
  const template = isReference ? [referenceIn(value, place)] : parseTemplate(value, place);
  return { name, template, origin };
}

function referenceIn(text: string, place: string): Reference {
  try {
    return parseReference(text);
  } catch (error) {
    throw malformed(place, error);
  }
}

async function importedVariables(
  { from, prefixes, upcase, warn, project }: Sources,
  lister: Lister,
  resolver: Resolver,
): Promise<readonly Variable[]> {
  const secrets = from.map((text) => ({ reference: referenceIn(text, "--from"), prefix: "" }));
  for (const prefix of prefixes) {
    const risk = riskOfPartial(prefix, project);
    const names = await namesWithPrefix({ ...lister, warn, risk }, prefix, resolver);

    secrets.push(...names.map((secretId) => ({ reference: { secretId }, prefix })));
  }
  // A named key is read only if its variable is rendered.
  resolver.prefetch(
    secrets.map(({ reference }) => reference).filter(({ key }) => key === undefined),
  );
  const variables: Variable[] = [];
  const add = (word: string, reference: Reference, prefix: string): void => {
    const name = word.replace(/\W/gu, "_").replace(/^(?=\d|$)/, "_");
    const origin = nameOf(reference);
    variables.push({
      name: upcase ? name.toUpperCase() : name,
      template: [reference],
      origin,
      prefix,
    });
  };
  for (const { reference, prefix } of secrets) {
    const keys = reference.key === undefined ? await resolver.keysOf(reference) : [reference.key];
    for (const key of keys ?? []) add(key, { ...reference, key }, prefix);
    if (keys !== undefined) continue;
    const { name = "", secretString = "" } = await resolver.read(reference);
    if (/^\s*\{\s*["']/.test(secretString)) {
      warn(
        `${name} looks like a JSON object but is not valid JSON, so all of it goes into one variable.`,
      );
    }
    add(wordFor(name, prefix), reference, prefix);
  }
  return variables;
}

function riskOfPartial(prefix: string, project: Sources["project"]): string {
  if (project?.prefixes.slice(1).includes(prefix) !== true) return "";
  return " The program may get an earlier folder's value in place of one that you cannot see.";
}

/** `api-key` becomes `API-KEY`, but `TF_VAR_region` was written as a variable and stays. */
function wordFor(name: string, prefix: string): string {
  const rest = prefix === "" ? "" : name.slice(prefix.length).replace(/^[/._-]/, "");
  const word = rest === "" ? name.slice(name.lastIndexOf("/") + 1) : rest;
  return /[A-Z]/.test(word) ? word : word.toUpperCase();
}

/** Another region lists only its replicas, so a name is dropped only if a read finds it gone. */
async function namesWithPrefix(
  { client, listed, warn, risk }: Lister & Pick<Sources, "warn"> & { readonly risk: string },
  prefix: string,
  resolver: Resolver,
): Promise<string[]> {
  const isFirst = ![...listed].some((name) => name.startsWith(prefix));

  const found = new Set(await listedNames(client, prefix, warn));
  for (const secretId of [...listed].filter(
    (name) => name.startsWith(prefix) && !found.has(name),
  )) {
    await resolver.read({ secretId }).catch((error: unknown) => {
      if (!/^(?:secret_deleted|(?:secret|label|version)_not_found)$/.test(codeOf(error))) {
        throw error;
      }
      listed.delete(secretId);
    });
  }
  for (const name of found) listed.add(name);
  const names = [...listed].filter((name) => name.startsWith(prefix));
  const partial =
    isFirst || names.length === 0 ? await partialListWarning(client, prefix) : undefined;
  if (names.length === 0) {
    throw new ResolveError(partial ?? `No secret with a value has the prefix "${prefix}"`);
  }
  if (partial !== undefined) warn(partial + risk);
  return names.sort();
}

async function listedNames(
  client: HoldfastClient,
  prefix: string,
  warn: Sources["warn"],
): Promise<string[]> {
  const names: string[] = [];
  const filters = [{ key: "name", values: [prefix] }];
  for await (const page of pagesOf((nextToken) =>
    client.listSecrets({ filters, nextToken, maxResults: 100 }),
  )) {
    for (const { name = "", secretVersionsToStages, owningService } of page.secretList) {
      const hasValue = Object.values(secretVersionsToStages).flat().includes("AWSCURRENT");
      if (!hasValue || !name.startsWith(prefix)) continue;
      // Reading a leased secret creates a database user, and limits how long the program can run.
      if (owningService === leaseService) {
        warn(`A prefix does not include the leased secret ${name}. Only --from or --env reads it.`);
      } else names.push(name);
    }
    if (names.length > maxListed) {
      throw new ResolveError(`More than ${maxListed} secrets have the prefix "${prefix}"`);
    }
  }
  return names;
}
