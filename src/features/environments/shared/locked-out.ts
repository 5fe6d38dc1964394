// Finds the readers that a new source would lock out of an environment. A source is a folder under
// `include`, or a secret under `uses`, in the environment's definition.
//
// The server returns an environment whole or not at all. If `shop/prod/` starts to include
// `shared/`, a role that may not read `shared/` therefore loses all of `shop/prod/`.
//
// Current servers report lock-outs in the effect of a dry run. Servers of 0.6.0 return no effect,
// so the command line falls back on this file, which compares the readers that ListSecretAccess
// returns. If the comparison is incomplete, the warnings say so.
import type { GetProposalResponse } from "../../../generated/public-contract.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import {
  definitionName,
  parseDefinition,
  type Definition,
} from "../../../contract/environment-definition.ts";
import { foldersIn } from "./load.ts";
import { hasVariables, isNamedByValue, lastFolder, variablesOf } from "./variables.ts";
import { pagesOf } from "../../../contract/pages.ts";
import {
  ignoreErrorCodes,
  type EnvironmentClient,
  type DefinitionSubject,
} from "./read-definitions.ts";

/**
 * The client checks at most this many secrets of each added folder, because the server evaluates
 * the policies of all principals for every secret.
 */
const maxCheckedSecrets = 50;

interface Readers {
  readonly names: ReadonlySet<string>;
  /** This is true if some principals or secrets could not be checked. */
  readonly isPartial: boolean;
}

/** Returns the readers that the definition `wanted` would lock out, and the warnings to print. */
export async function lockedOutBy(
  subject: DefinitionSubject,
  wanted: Definition,
): Promise<Record<"readers" | "notes", readonly string[]>> {
  const { client, home, definition, folders } = subject;
  const oldSources = definition ? [...definition.include, ...definition.uses] : [];
  const added = [...wanted.include, ...wanted.uses].filter((each) => !oldSources.includes(each));
  // The readers of one secret of the environment stand for the readers of the whole environment.
  const firstSecret = folders.at(-1)?.secrets.find(hasVariables);
  const sample = firstSecret?.name ?? (definition && definitionName(home));
  if (sample === undefined || added.length === 0) return { readers: [], notes: [] };
  const present = await listReaders(client, sample);
  const readers = new Set<string>();
  const notes: string[] = [];
  for (const source of added) {
    const { names, isPartial } = await findReadersWithoutAccess(subject, present, source);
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

/**
 * Returns the lock-out warnings for a proposal that changes a definition. Only a caller who may
 * decide on the proposal gets them.
 */
export async function lockedOutByProposal(
  client: EnvironmentClient,
  { proposal, review }: GetProposalResponse,
): Promise<readonly string[]> {
  if (proposal?.folder === undefined || proposal.mayDecide !== true) return [];
  const home = proposal.folder;
  const proposedText = review.find(({ name }) => name === definitionName(home))?.after
    ?.secretString;
  if (proposedText === undefined) return [];
  const wanted = parseDefinition(home, proposedText);
  if (typeof wanted === "string") return [];
  const folders = foldersIn(
    await client.getEnvironment({ name: home, folders: [home], view: "secrets" }),
  );
  const definition = folders.at(-1)?.definition;
  const variables = variablesOf(folders);
  const { notes } = await lockedOutBy({ client, home, definition, folders, variables }, wanted);
  return notes;
}

/** Returns the present readers who lack access to at least one needed secret of the source. */
async function findReadersWithoutAccess(
  subject: DefinitionSubject,
  present: Readers | undefined,
  source: string,
): Promise<Readers> {
  const names = new Set<string>();
  if (present === undefined) return { names, isPartial: true };
  const secrets = await ignoreErrorCodes(["access_denied"], listNeededSecrets(subject, source));
  if (secrets === undefined) return { names, isPartial: true };
  let isPartial = present.isPartial || secrets.length === 0 || secrets.length > maxCheckedSecrets;
  for (const secret of secrets.slice(0, maxCheckedSecrets)) {
    const allowed = await listReaders(subject.client, secret);
    if (allowed === undefined) return { names, isPartial: true };
    isPartial ||= allowed.isPartial;
    for (const name of present.names) if (!allowed.names.has(name)) names.add(name);
  }
  return { names, isPartial };
}

/**
 * Lists the secrets that a reader needs once the source is added. A reader does not need
 * `shared/PORT` if the environment has its own PORT. A secret such as `shared/db` is always needed,
 * because only its value says which variables it sets.
 */
async function listNeededSecrets(
  { client, home, variables }: DefinitionSubject,
  source: string,
): Promise<string[]> {
  if (!source.endsWith("/")) return [source];
  const request = { name: source, folders: [source], view: "secrets" };
  const folders = foldersIn(await client.getEnvironment(request));
  const { secrets, definition } = lastFolder(folders);
  const isNeeded = (name: string): boolean =>
    isNamedByValue(source, { name }) || variables.get(name.slice(source.length))?.prefix !== home;
  const names = secrets.filter(hasVariables).map(({ name }) => name);
  return [...names.filter(isNeeded), ...(definition?.uses ?? [])];
}

/**
 * Lists the readers of a secret. Returns undefined if the caller may not list them, or if the
 * listing fails.
 */
async function listReaders(
  client: EnvironmentClient,
  secretId: string,
): Promise<Readers | undefined> {
  // Check the permission first, because a denied call is audited and could raise an alarm.
  const checks = [{ action: "holdfast:ListSecretAccess", resource: secretId }];
  const { allowed } = await client.checkPermissions({ checks });
  if (allowed[0] !== true) return undefined;
  const readers = { names: new Set<string>(), isPartial: false };
  try {
    const pages = pagesOf((nextToken) => client.listSecretAccess({ secretId, nextToken }));
    for await (const { entries, isPartial = false } of pages) {
      // Skip principals that read only by assuming a role, because the role has its own entry.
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
