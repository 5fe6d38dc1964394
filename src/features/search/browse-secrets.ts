// ListFolder and ListDeletedSecrets. Both scan an index, so a page's cost depends on what it
// returns: the scan skips the rest of a folder after its first secret, however many it holds.
import { PageBudget } from "../../contract/codec.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import type { IndexPlace } from "../../core/machine/state-view.ts";
import type { IndexLookup } from "../../core/secrets/queries/index-entries.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { usualSearchLimits } from "./search-secrets.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { listed } from "./list-secrets.ts";
import {
  listableBy,
  isLimited,
  mayDescribe,
  ownedBy,
  ownPrefixes,
  partialNotice,
} from "../../core/services/listing/visible-secrets.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { requestableFolder, rulesId } from "../../core/services/authorization/grant-holders.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { overlaps } from "../../core/access/grant-scope.ts";
import { isDefinition } from "../../core/secrets/commands/accept-definition.ts";

/** Small, because the rest of a read is wasted when its first entry is in a folder. */
const stride = 32;
/** Sorts after every character of a name. */
const pastNames = "~";

/** What a page does with a secret: end before it, or continue after it or after a later term. */
type Step = "full" | { readonly skipTo?: string };

interface Walk {
  readonly operation: "ListFolder" | "ListDeletedSecrets";
  readonly lookup: IndexLookup;
  readonly visit: (secret: SecretRecord) => Step;
}

const defaultPageSize = 100;

/** Returns the token of the next page. */
async function walkPage(
  call: OperationCall,
  { prefix = "", nextToken }: RequestOf<Walk["operation"]>,
  { operation, lookup, visit }: Walk,
): Promise<string | undefined> {
  const { group, clock } = call.deps;
  const listing = { operation, query: prefix };
  const slices = new WorkSlices(clock, call.caller.deadlineMs);
  const { isListable, lookups, maxPassed } = await scopeOf(call, lookup);
  const stepAt = (name: string): Step | undefined => {
    const secret = name.startsWith(prefix) ? group.view.secret(name, "once") : undefined;
    return secret && isListable(secret) ? visit(secret) : undefined;
  };

  const cursor = { after: openPosition(call, listing, nextToken) as IndexPlace | undefined };
  // A limited caller's token depends only on what it was shown.
  let resumeAfter = cursor.after;
  let left = maxPassed;
  for await (const { term, order, name } of entriesAfter(call, lookups, cursor)) {
    if (slices.isOver()) await slices.rest();
    const step = stepAt(name);
    if (step === "full") return sealPosition(call, listing, resumeAfter);
    cursor.after = { term: step?.skipTo ?? term, order };
    if (step !== undefined) resumeAfter = cursor.after;
    if (--left === 0) return sealPosition(call, listing, cursor.after);
  }
  return undefined;
}

interface WalkScope {
  readonly isListable: (secret: SecretRecord) => boolean;
  readonly lookups: readonly IndexLookup[];
  /** How many entries a page may pass before it ends early. */
  readonly maxPassed: number;
}

async function scopeOf(call: OperationCall, lookup: IndexLookup): Promise<WalkScope> {
  return isLimited(call)
    ? { isListable: ownedBy(call), lookups: await narrowed(call, lookup), maxPassed: Infinity }
    : {
        isListable: listableBy(call),
        lookups: [lookup],
        maxPassed: usualSearchLimits.maxSecretsVisited,
      };
}

/** The parts of a lookup of names that can have a limited caller's secrets, in order. */
async function narrowed(call: OperationCall, lookup: IndexLookup): Promise<readonly IndexLookup[]> {
  if (lookup.index !== "name") return [lookup];
  return (await ownPrefixes(call))
    .filter((own) => overlaps(own, lookup.prefix))
    .map((own) => (own.length > lookup.prefix.length ? { ...lookup, prefix: own } : lookup));
}

/** The reader advances `cursor` to each entry, or beyond it to skip others. */
async function* entriesAfter(
  { deps: { group } }: OperationCall,
  lookups: readonly IndexLookup[],
  cursor: { readonly after: IndexPlace | undefined },
): AsyncGenerator<IndexPlace & { readonly name: string }> {
  for (const lookup of lookups) {
    for (let isFull = true; isFull;) {
      const range = { ...lookup, direction: "ascending", after: cursor.after } as const;
      const entries = await group.view.indexed({ ...range, limit: stride });
      if (!group.view.isIndexComplete()) throw refuseCall("index_rebuilding", {});
      yield* notSkipped(entries, cursor);
      isFull = entries.length === stride;
    }
  }
}

/** Lazy, because the cursor moves while the entries are read. */
function* notSkipped<Entry extends IndexPlace>(
  entries: readonly Entry[],
  cursor: { readonly after: IndexPlace | undefined },
): Generator<Entry> {
  for (const entry of entries) if (entry.term >= (cursor.after?.term ?? "")) yield entry;
}

/**
 * Whether a secret's own policy hides it from a caller whose policies cover the whole prefix. Such
 * a caller learns that there is one, and not its name: else its list would pass for complete.
 */
async function hasDenyingSecret(call: OperationCall, prefix: string): Promise<boolean> {
  if (!isLimited(call)) return false;
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const cursor: { after: IndexPlace | undefined } = { after: undefined };
  for await (const { name, ...place } of entriesAfter(call, [{ index: "name", prefix }], cursor)) {
    if (slices.isOver()) await slices.rest();
    cursor.after = place;
    const secret = name.startsWith(prefix) ? call.deps.group.view.secret(name, "once") : undefined;
    if (!secret?.hasResourcePolicy) continue;
    if (!mayDescribe(call, { named: name, arn: secret.arn, secret })) return true;
  }
  return false;
}

export const listFolder: Handler<"ListFolder"> = async (call, request) => {
  const { prefix = "", maxResults = defaultPageSize } = request;
  const notice = partialNotice(call, prefix);
  if (maxResults === 0) {
    return !notice.isPartial && (await hasDenyingSecret(call, prefix))
      ? { isPartial: true }
      : notice;
  }
  const room = new PageBudget("ListFolder");
  const folders: string[] = [];
  const secretList: ReturnType<typeof listed>[] = [];
  const visit = (secret: SecretRecord): Step => {
    if (secret.deletion !== undefined) return {};
    if (folders.length + secretList.length === maxResults) return "full";
    const folder = secret.name.slice(0, secret.name.indexOf("/", prefix.length) + 1);
    if (folder !== "") {
      if (!room.takes({ folders: [folder] })) return "full";
      folders.push(folder);
      return { skipTo: folder + pastNames };
    }
    if (isDefinition(secret)) return {};
    const entry = listed(call.deps.accessNotes.shown(secret));
    if (!room.takes({ secretList: [entry] })) return "full";
    secretList.push(entry);
    return {};
  };
  const lookup = { index: "name", prefix } as const;
  const nextToken = await walkPage(call, request, { operation: "ListFolder", lookup, visit });
  const isFirst = notice.isPartial === true && request.nextToken === undefined;
  const requestableFolders = isFirst ? await requestableBelow(call, prefix) : [];
  return { folders, secretList, nextToken, ...notice, requestableFolders };
};

const maxRequestable = 500;

/** Only rules decide it, so it reveals nothing about secrets. */
async function requestableBelow(
  { deps, caller }: OperationCall,
  prefix: string,
): Promise<string[]> {
  const found: string[] = [];
  const id = rulesId(prefix);
  for await (const [rule] of contentsOf(deps.group.view, recordTables.approvalRules, id, id)) {
    const wanted = { name: rule.prefix, level: "list" };
    const isBelow = rule.prefix !== prefix && rule.prefix.endsWith("/");
    if (isBelow && requestableFolder(deps.access.known.records, caller.principal, wanted)) {
      found.push(rule.prefix);
    }
    if (found.length === maxRequestable) break;
  }
  return found;
}

type DeletedSecret = NonNullable<ResponseOf<"ListDeletedSecrets">["deletedSecrets"]>[number];

export const listDeletedSecrets: Handler<"ListDeletedSecrets"> = async (call, request) => {
  const deletedSecrets: DeletedSecret[] = [];
  const visit = ({ name, arn, deletion }: SecretRecord): Step => {
    if (deletion === undefined) return {};
    if (deletedSecrets.length === (request.maxResults ?? defaultPageSize)) return "full";
    const { requestedAt: deletedDate, scheduledFor: deletionDate } = deletion;
    deletedSecrets.push({ name, arn, deletedDate, deletionDate });
    return {};
  };
  const walk: Walk = {
    operation: "ListDeletedSecrets",
    lookup: { index: "deletion", prefix: "" },
    visit,
  };
  return { deletedSecrets, nextToken: await walkPage(call, request, walk) };
};
