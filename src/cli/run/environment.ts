// The environment of the program that `holdfast run` starts.
import { isUtf8 } from "node:buffer";
import { HoldfastError } from "../../client/call-errors.ts";
import { withoutOwnCredentials } from "../../client/environment.ts";
import {
  controlsLoading,
  isGuardedInEnvironment,
  isReservedInProject,
  describeWhatItControls,
} from "../../features/environments/shared/guarded-names.ts";
import {
  inFolder,
  malformed,
  nameOf,
  parseReference,
  parseTemplate,
  ResolveError,
  type Reference,
  type Template,
} from "../../contract/references.ts";
import { Delivery } from "../../features/environments/shared/delivery.ts";
import {
  maxEnvironmentBytes,
  type Variable as StoredVariable,
} from "../../features/environments/shared/variables.ts";
import type { Resolver } from "../../client/resolver.ts";
import type { KeyValue } from "../core/command.ts";
import { overrideVariable, referenceTo } from "../../features/environments/shared/binding.ts";
import {
  environmentVariables,
  keyVariables,
  noVariables,
  type ListingDeps,
} from "./listed-variables.ts";
import type { Listing } from "./listing.ts";
import { applicableOverrides } from "./personal-overrides.ts";
import type { Environment } from "./project.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export type Variables = Readonly<Record<string, string>>;

export interface EnvFile {
  readonly file: string;
  readonly variables: Variables;
}

export interface Sources {
  readonly inherited: NodeJS.ProcessEnv;
  /** Without it, `inherited` is text, because a stranger may have written some of it. */
  readonly resolveInherited?: true | undefined;
  /** Every other source but `inherited` wins over its variables. */
  readonly environment: Environment | undefined;
  /** The project's overrides of that environment. */
  readonly local: readonly EnvFile[];
  readonly files: readonly EnvFile[];
  readonly from: readonly string[];
  readonly prefixes: readonly string[];
  readonly explicit: readonly KeyValue[];
  readonly upcase: boolean;
  /** What a file of version 1 adds to `prefixes` and `explicit`. A later entry wins. */
  readonly project: Readonly<Record<"prefixes" | "names", readonly string[]>> | undefined;
  /** These win over all of the above, and a later one over an earlier one. */
  readonly overrides: readonly EnvFile[];
  /** Literal text, which wins over `overrides`. */
  readonly values: readonly KeyValue[];
  /** These variables go to files, which can hold any bytes, so they are rendered in base64. */
  readonly asFiles?: readonly string[];
  readonly warn: (warning: string) => void;
  /** The wrapper's own tokens, under whatever name they were inherited. */
  readonly tokens: readonly string[];
}

interface Variable {
  readonly name: string;
  readonly template: Template;
  /** Where it comes from, for messages. Two variables of one origin do not collide. */
  readonly origin: string;
  /** The prefix that found its secret. */
  readonly prefix?: string;
  /** Only a variable that comes from the Holdfast environment has a stored form. */
  readonly stored?: StoredVariable;
}

/** Rejects as the resolver does. */
export async function buildEnvironment(
  sources: Sources,
  listing: Listing,
  resolver: Resolver,
): Promise<Variables> {
  const reader = { listing, resolver, warn: sources.warn };
  const { environment } = sources;
  const home = environment?.folders.at(-1);
  const anchored = (variable: Variable): Variable =>
    home === undefined ? variable : { ...variable, template: inFolder(variable.template, home) };
  const named = [...variablesIn(sources.files), ...sources.explicit.map(explicit)].map(anchored);
  const layers = await importedVariables(sources, reader);
  const imported = withoutCovered(layers, sources);
  const overrides = new Map(
    [
      ...variablesIn(sources.overrides),
      ...sources.values.map(({ key, value }) => ({
        name: key,
        template: [value],
        origin: "--set",
      })),
    ].map((variable) => [variable.name, anchored(variable)]),
  );
  const chosen = new Map<string, Variable>();
  for (const variable of named) choose(chosen, variable);
  for (const variable of imported) {
    const { name, origin } = variable;
    if (!chosen.has(name) && !overrides.has(name)) requireHarmless(variable, sources);
    // The same key may already be there with a filter.
    if (chosen.get(name)?.origin !== origin) choose(chosen, variable);
  }
  const overridden = [...chosen.keys(), ...overrides.keys()];
  const needs = { overridden, personal: variablesIn(sources.local).map(({ name }) => name) };
  const stored = environment
    ? await environmentVariables({ ...environment, needs }, reader)
    : new Map<string, StoredVariable>();
  // Overrides alone do not make an empty environment one that a program can start with.
  if (stored.size + chosen.size === 0) requireInheritedSource(sources);
  for (const variable of personalVariables(sources, listing, new Set(overridden))) {
    overrides.set(variable.name, anchored(variable));
  }
  for (const variable of stored.values()) {
    const { name } = variable;
    const own = chosen.get(name) ?? overrides.get(name);
    if (own !== undefined && !overrides.has(name)) overrides.set(name, own);
    if (own === undefined) chosen.set(name, harmless(variable, sources));
    else overrideVariable(variable, overrides.get(name)?.template ?? [], resolver);
  }
  applyOverrides(chosen, overrides, layers, resolver);
  for (const variable of inheritedVariables(sources, chosen)) chosen.set(variable.name, variable);
  await requireSecrets(
    named
      .slice(named.length - sources.explicit.length)
      .filter((each) => chosen.get(each.name) === each),
    resolver,
  );
  return render([...chosen.values()], resolver, sources);
}

function harmless(stored: StoredVariable, { environment }: Sources): Variable {
  const { name } = stored;
  const reference = referenceTo(stored);
  const origin = nameOf(reference);
  const allowed = environment?.project?.allow;
  if (!isGuardedInEnvironment(name) || allowed?.includes(name) === true) {
    return { name, template: [reference], origin, stored };
  }
  const inProject = allowed ? `list it under "allow" in the project file, or ` : "";
  const removal = quotedCommand("unset", name, { environment: environment?.name });
  throw new ResolveError(
    `${origin} would set ${name}, which controls ${describeWhatItControls(name)}. ` +
      `To allow that, ${inProject}add --env '${name}=${origin}'; or remove it with ${removal}`,
  );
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

function requireInheritedSource({ resolveInherited, inherited, environment }: Sources): void {
  if (resolveInherited && inheritedReferences(inherited).length > 0) return;
  throw noVariables(environment);
}

/** `taken` are the variables that an option has set, which wins over the project's file. */
function personalVariables(
  { local, warn }: Sources,
  { folders }: Listing,
  taken: ReadonlySet<string>,
): Variable[] {
  const files = applicableOverrides(local, folders, warn);
  for (const { file, variables } of files) {
    const names = Object.keys(variables).join(", ");
    if (names !== "") warn(`"${file}" overrides ${names}.`);
  }
  return variablesIn(files).filter(({ name }) => !taken.has(name));
}

function variablesIn(files: readonly EnvFile[]): Variable[] {
  return files.flatMap(({ file, variables }) =>
    Object.entries(variables).map((entry) => embedded(entry, `"${file}"`)),
  );
}

function requireHarmless({ name, origin }: Variable, { project }: Sources): void {
  const isFromProject = project !== undefined;
  if (!(isFromProject ? isReservedInProject(name) : controlsLoading(name))) return;
  throw new ResolveError(
    `${origin} would set ${name}, which controls ${describeWhatItControls(name)}. ` +
      `To allow that, ${isFromProject ? "name the --environment and " : ""}add --env '${name}=${origin}'`,
  );
}

/** Returns the inherited variables that no source has set. */
function inheritedVariables(sources: Sources, chosen: ReadonlyMap<string, unknown>): Variable[] {
  const origin = "the environment";
  const all = Object.entries(withoutOwnCredentials(sources.inherited, sources.tokens));
  const entries = all.filter(([name]) => !chosen.has(name));
  if (sources.resolveInherited) return entries.map((entry) => embedded(entry, origin));
  const names = inheritedReferences(Object.fromEntries(entries));
  if (names.length > 0) {
    sources.warn(
      `Not resolving what looks like a reference in ${names.join(", ")}. If you trust every inherited variable, add --resolve-inherited.`,
    );
  }
  return entries.map(([name, value]) => ({ name, template: [value], origin }));
}

/** The names of the inherited variables that --resolve-inherited is for. */
export function inheritedReferences(inherited: NodeJS.ProcessEnv): string[] {
  const entries = Object.entries(withoutOwnCredentials(inherited, []));
  return entries.filter(looksLikeReference).map(([name]) => name);
}

/** Whether the variable refers to a secret, or tries to. */
function looksLikeReference(entry: readonly [string, string]): boolean {
  try {
    return embedded(entry, "").template.some((part) => typeof part !== "string");
  } catch (error) {
    if (error instanceof ResolveError) return true;
    throw error;
  }
}

/** What `--env` reads in `text`, if that is one reference and no more. Throws `ResolveError`. */
export function soleReference(text: string): Reference | undefined {
  const [first, ...rest] = explicit({ key: "", value: text }).template;
  return rest.length === 0 && typeof first === "object" ? first : undefined;
}

/** Docker's `--env` takes a value, and here that reads as the name of a secret. */
async function requireSecrets(flags: readonly Variable[], resolver: Resolver): Promise<void> {
  for (const { name, template } of flags) {
    await resolver.render(template).catch((error: unknown) => {
      if (!(error instanceof HoldfastError) || error.code !== "secret_not_found") throw error;
      const advice = `--env takes a reference. If you meant a plain value for ${name}, give it with --set.`;
      throw new HoldfastError(`${error.message} ${advice}`, error, { cause: error });
    });
  }
}

function choose(chosen: Map<string, Variable>, variable: Variable): void {
  const { name, origin, prefix = "" } = variable;
  const other = chosen.get(name) ?? variable;
  if (other.origin !== origin) {
    const remedy =
      prefix !== "" && prefix === other.prefix
        ? `In an environment, a key gets its secret's name in front: use -e ${prefix} or ${quotedCommand("setup")}`
        : `Take only the keys that you need, each under its own name with --env, or let one environment include the other: see ${quotedCommand("setup")}`;
    throw new ResolveError(`Both ${other.origin} and ${origin} would set ${name}. ${remedy}`);
  }
  chosen.set(name, variable);
}

async function render(
  variables: readonly Variable[],
  resolver: Resolver,
  { asFiles = [] }: Sources,
): Promise<Variables> {
  const missing = asFiles.find((name) => !variables.some((each) => each.name === name));
  if (missing !== undefined) throw new ResolveError(`There is no variable ${missing} for --file`);
  for (const { template } of variables) resolver.prefetch(template);
  const entries: [string, string][] = [];
  let total = 0;
  const delivery = new Delivery();
  for (const { name, template, origin, stored } of variables) {
    const content = await resolver.resolve(template);
    const value = Buffer.from(stored ? delivery.add(stored, content) : content);
    if (asFiles.includes(name)) {
      entries.push([name, value.toString("base64")]);
      continue;
    }
    const size = Buffer.byteLength(`${name}=`) + value.length;
    total += size;
    const failure = (reason: string): ResolveError =>
      new ResolveError(`Cannot set ${name} from ${origin}: ${reason}`);
    if (!isUtf8(value) || value.includes(0)) {
      const filtered = `--env '${name}={{ holdfast:REFERENCE | base64 }}'`;
      throw failure(`the value is binary. Use ${filtered}, or a file with --file ${name}`);
    }
    if (size > maxEnvironmentBytes.variable) {
      throw failure(`it is longer than ${maxEnvironmentBytes.variable} bytes`);
    }
    if (total > maxEnvironmentBytes.all) {
      throw failure(`the environment exceeds ${maxEnvironmentBytes.all} bytes`);
    }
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
export function embedded([name, value]: readonly [string, string], origin: string): Variable {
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
  { from, prefixes, upcase }: Sources,
  reader: ListingDeps,
): Promise<readonly Variable[]> {
  const named = from.map((text) => referenceIn(text, "--from"));
  return (await keyVariables(named, prefixes, reader)).map(({ name, reference, prefix }) => ({
    name: upcase ? name.toUpperCase() : name,
    template: [reference],
    origin: nameOf(reference),
    prefix,
  }));
}
