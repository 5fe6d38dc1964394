// Who reads an environment now, and may not read a source that is to be added. An environment is
// served whole or not at all, so that reader would lose all of it.
// This is the check of 0.6.0, whose servers return no effect.
import type { GetProposalResponse } from "../../../generated/public-contract.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import {
  definitionName,
  parseDefinition,
  type Definition,
} from "../../../contract/environment-definition.ts";
import { foldersIn } from "./load.ts";
import { hasVariables, isNamedByValue, variablesOf } from "./variables.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { unless, type EnvironmentClient, type Subject } from "./read-definitions.ts";

/** Of each added folder. For every one, the server evaluates the policies of all principals. */
const maxChecked = 50;

interface Readers {
  readonly names: ReadonlySet<string>;
  readonly isPartial: boolean;
}

export async function lockedOutBy(
  subject: Subject,
  wanted: Definition,
): Promise<Record<"readers" | "notes", readonly string[]>> {
  const { client, home, definition, folders } = subject;
  const had = definition ? [...definition.include, ...definition.uses] : [];
  const added = [...wanted.include, ...wanted.uses].filter((each) => !had.includes(each));
  const own =
    folders.at(-1)?.secrets.find(hasVariables)?.name ?? (definition && definitionName(home));
  if (own === undefined || added.length === 0) return { readers: [], notes: [] };
  const present = await readersOf(client, own);
  const [readers, notes] = [new Set<string>(), [] as string[]];
  for (const source of added) {
    const { names, isPartial } = await lacking(subject, present, source);
    for (const name of names) {
      readers.add(name);
      const grant = quotedCommand("access grant", name, "read", source);
      notes.push(`${name} ${isPartial ? "may be" : "is"} locked out by this without ${grant}.`);
    }
    if (isPartial) {
      notes.push(`Every reader of ${home} also needs to read ${source}. Not all could be checked.`);
    }
  }
  return { readers: [...readers], notes };
}

/** The warnings that a proposal's approver would get for making the change directly. */
export async function lockedOutByProposal(
  client: EnvironmentClient,
  { proposal, review }: GetProposalResponse,
): Promise<readonly string[]> {
  const { folder: home = "", mayDecide = false } = proposal ?? {};
  const { after } = review.find(({ name }) => name === definitionName(home)) ?? {};
  const wanted = parseDefinition(home, after?.secretString ?? "");
  if (!mayDecide || typeof wanted === "string") return [];
  const folders = foldersIn(
    await client.getEnvironment({ name: home, folders: [home], view: "secrets" }),
  );
  const [definition, variables] = [folders.at(-1)?.definition, variablesOf(folders)];
  return (await lockedOutBy({ client, home, definition, folders, variables }, wanted)).notes;
}

/** Those of the present readers who may not read some secret of the source. */
async function lacking(
  subject: Subject,
  present: Readers | undefined,
  source: string,
): Promise<Readers> {
  const names = new Set<string>();
  const secrets = present && (await unless(["access_denied"], secretsOf(subject, source)));
  if (!present || !secrets) return { names, isPartial: true };
  let isPartial = present.isPartial || secrets.length === 0 || secrets.length > maxChecked;
  for (const secret of secrets.slice(0, maxChecked)) {
    const allowed = await readersOf(subject.client, secret);
    if (allowed === undefined) return { names, isPartial: true };
    isPartial ||= allowed.isPartial;
    for (const name of present.names) if (!allowed.names.has(name)) names.add(name);
  }
  return { names, isPartial };
}

/** Without those that the environment overrides, which a reader does not need. */
async function secretsOf({ client, home, variables }: Subject, source: string): Promise<string[]> {
  if (!source.endsWith("/")) return [source];
  const request = { name: source, folders: [source], view: "secrets" };
  const { secrets = [], definition } = foldersIn(await client.getEnvironment(request)).at(-1) ?? {};
  const isNeeded = (name: string): boolean =>
    isNamedByValue(source, { name }) || variables.get(name.slice(source.length))?.prefix !== home;
  const names = secrets.filter(hasVariables).map(({ name }) => name);
  return [...names.filter(isNeeded), ...(definition?.uses ?? [])];
}

/** Undefined if the caller may not know. Checks first, because a denied call is audited. */
async function readersOf(
  client: EnvironmentClient,
  secretId: string,
): Promise<Readers | undefined> {
  const checks = [{ action: "holdfast:ListSecretAccess", resource: secretId }];
  if ((await client.checkPermissions({ checks })).allowed[0] !== true) return undefined;
  const readers = { names: new Set<string>(), isPartial: false };
  try {
    const pages = pagesOf((nextToken) => client.listSecretAccess({ secretId, nextToken }));
    for await (const { entries, isPartial = false } of pages) {
      // A principal that assumes a role reads with the rights of that role, which is listed too.
      const direct = entries.filter(({ through }) => through.length === 0);
      for (const { principal = "" } of direct) readers.names.add(principal);
      readers.isPartial ||= isPartial;
    }
    return readers;
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error;
    return undefined;
  }
}
