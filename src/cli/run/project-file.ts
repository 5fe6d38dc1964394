// The format of holdfast.yaml. The file comes with a cloned repository, so it is untrusted: it can
// only name secrets, and no error quotes it.
import * as z from "zod";
import { TextError } from "../../base/text-file.ts";
import { lineOfField, parseYaml, yamlText } from "../../base/yaml-text.ts";
import { ResolveError } from "../../contract/references.ts";
import { isObject } from "../../base/json-object.ts";
import { isReservedInProject } from "../../contract/environment/guarded-names.ts";
import { folderNamed } from "../../contract/environment/variables.ts";
import { soleReference } from "./environment.ts";
import {
  isEnvironmentName,
  maxEntries,
  serverIn,
  type ApplicationProject,
  type FolderProject,
} from "../core/plain-project.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const tooMany = `must have at most ${maxEntries} entries`;
const aName = "must have up to 64 letters, digits and _ . - and start with a letter or digit";
const aReference = "must be one reference such as shop/dev/db#password, without other text";
const aPrefix = "must be the start of a name, such as shop/dev/";
const aFolder = "must be a folder, such as shop/dev/";
const aServer = "must be a line such as server: https://secrets.example.com";
const aFile = "must be a file in the project's folder, such as .env.local";

const environmentName = z.string(aName).refine(isEnvironmentName, aName);
const reference = z.string(aReference).refine(isReference, aReference);
const variableName = z
  .string()
  .regex(/^[A-Za-z_]\w{0,255}$/, "is not the name of a variable")
  .refine(
    (name) => !isReservedInProject(name),
    "is a variable that controls which code a program loads or where it connects; " +
      "only --env, --set or --overrides can set it",
  );

function listOf(item: z.ZodType<string>): z.ZodType<string[]> {
  return z.preprocess(
    (value) => (typeof value === "string" ? [value] : value),
    z.array(item, "must be a string or a list of strings").max(maxEntries, tooMany),
  );
}

function mappingOf<Value>(
  key: z.ZodType<string, string>,
  value: z.ZodType<Value>,
): z.ZodType<Record<string, Value>> {
  return z
    .record(key, value, "must be a mapping")
    .refine((mapping) => Object.keys(mapping).length <= maxEntries, tooMany);
}

function onlyKeys<Shape extends z.ZodRawShape>(shape: Shape): z.ZodObject<Shape, z.core.$strict> {
  const keys = Object.keys(shape).join(", ");
  return z.strictObject(shape, {
    error: ({ code }) =>
      code === "unrecognized_keys" ? `has an unknown key; expected ${keys}` : `must map ${keys}`,
  });
}

const environment = onlyKeys({
  from: listOf(reference.refine((text) => !text.includes("{{"), aReference)).optional(),
  fromPrefix: listOf(z.string(aPrefix).regex(/^(?!!)[\w/+=.@!-]{1,512}$/, aPrefix)).optional(),
  env: mappingOf(variableName, reference).optional(),
  upcase: z.boolean("must be true or false").optional(),
}).refine(
  ({ from = [], fromPrefix = [], env = {} }) =>
    from.length + fromPrefix.length + Object.keys(env).length > 0,
  "names no secret; add from, fromPrefix or env",
);

const oneFolder = z.string(aFolder).transform(folderNamed).pipe(z.string(aFolder));
const folders = listOf(oneFolder).refine((list) => list.length > 0, aFolder);

const olderProject = onlyKeys({
  version: z
    .literal([1, "1"], "must be 1, 2 or 3; a later format needs a later release of Holdfast")
    .optional(),
  default: environmentName.optional(),
  environments: mappingOf(environmentName, environment),
});

const folderProject = onlyKeys({
  version: z.unknown().transform(() => 2 as const),
  default: environmentName.optional(),
  overrides: z
    .string(aFile)
    .regex(/^(?!(?:.*\/)?\.\.(?:\/|$))[\w.-][\w./-]{0,255}$/, aFile)
    .optional(),
  environments: mappingOf(environmentName, folders),
});

const applicationProject = onlyKeys({
  version: z.unknown().transform(() => 3 as const),
  application: oneFolder,
  default: environmentName.optional(),
  overrides: folderProject.shape.overrides,
  server: z.string(aServer).optional(),
});

/** The versions that list their environments. */
export type ListingProject = z.infer<typeof olderProject> | FolderProject;
export type Project = ListingProject | ApplicationProject;
export type ProjectEnvironment = z.infer<typeof environment>;

function schemaFor(content: unknown, text: string): z.ZodType<Project> {
  const has = (version: number): boolean =>
    isObject(content) && [version, String(version)].includes(content["version"] as string);
  if (has(3)) {
    const issue = { path: ["server"], error: aServer };
    return applicationProject.refine(({ server }) => server === serverIn(text), issue);
  }
  const project: z.ZodType<ListingProject> = has(2) ? folderProject : olderProject;
  return project
    .refine(({ environments }) => Object.keys(environments).length > 0, {
      path: ["environments"],
      error: "is empty",
    })
    .refine(
      (file) => file.default === undefined || Object.hasOwn(file.environments, file.default),
      { path: ["default"], error: "must be one of the environments" },
    );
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
  const { content } = parseYaml(text);
  const { data: parsed, error } = schemaFor(content, text).safeParse(content);
  if (parsed !== undefined) return parsed;
  // A misspelled key also causes a missing one.
  const unknown = error.issues.find((each) => each.code === "unrecognized_keys");
  const issue = unknown ?? error.issues[0];
  const line = lineOfField(text, [...(issue?.path ?? []), ...(unknown?.keys.slice(0, 1) ?? [])]);
  const whole = issue?.path.length === 0 ? "it" : `"${String(issue?.path[0])}"`;
  throw new TextError(`${line === undefined ? whole : `line ${line}`} ${messageOf(issue)}`);
}

function messageOf(issue: z.core.$ZodIssue | undefined): string {
  return (issue?.code === "invalid_key" ? issue.issues[0] : issue)?.message ?? "is invalid";
}

function parseSource(source: string): { readonly name: string; readonly id: string } {
  const [, given, id = ""] = /^(?:([\w.-]+)=)?(.*)$/s.exec(source) ?? [];
  return { name: given ?? /([^/*]*)\/?\*?$/.exec(id)?.[1] ?? "", id };
}

/** The file for `[ENVIRONMENT=]SECRET` arguments; the first is the default. Throws `TextError`. */
export function projectText(sources: readonly string[], upcase: true | undefined): string {
  const environments = new Map<string, ProjectEnvironment>();
  for (const source of sources) {
    const { name, id } = parseSource(source);
    const key = /[/*]$/.test(id) ? "fromPrefix" : "from";
    const before = environments.get(name);
    const added = { ...before, [key]: [...(before?.[key] ?? []), id.replace(/\*$/, "")], upcase };
    if (!environmentName.safeParse(name).success || !environment.safeParse(added).success) {
      throw new TextError(`"${source}" is not [ENVIRONMENT=]SECRET, such as dev=shop/dev/`);
    }
    environments.set(name, added);
  }
  if (environments.size > maxEntries) throw new TextError(`the environments ${tooMany}`);
  const [first] = environments.keys();
  const content = { version: 1, default: first, environments: Object.fromEntries(environments) };
  return `# The secrets that ${quotedCommand("run")} gives to this project's programs. Commit this file.\n${yamlText(content)}`;
}

/** The file of version 2 that names each environment after its folder. Throws `TextError`. */
export function folderProjectText(list: readonly string[], chosen: string | undefined): string {
  const entries = list.map((folder) => [parseSource(folder).name, folder] as const);
  const environments = Object.fromEntries(entries);
  const content = { version: 2, default: chosen, overrides: ".env.local", environments };
  const text = `# Commit this file, but not .env.local. An environment may have several folders: [shared/, own/].\n${yamlText(content)}`;
  parseProject(text);
  return text;
}

/** Throws `TextError`. */
export function applicationProjectText(project: Omit<ApplicationProject, "version">): string {
  const { application, overrides, server } = project;
  const content = { version: 3, application, default: project.default, overrides, server };
  const text = `# Commit this file, but not your overrides. ${quotedCommand("env list")} shows the environments.\n${yamlText(content)}`;
  parseProject(text);
  return text;
}
