// ListFolder and ListDeletedSecrets. Both scan an index, so a page's cost depends on what it
// returns: the scan skips the rest of a folder after its first secret, however many it holds.
import { PageBudget } from "../../contract/codec.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import type { IndexPlace } from "../../machine/state-view.ts";
import type { IndexLookup } from "../../secrets/queries/index-entries.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { Handler, OperationCall } from "../operation-call.ts";
import { openPosition, sealPosition } from "../page-token.ts";
import { usualSearchLimits } from "../search/search-secrets.ts";
import { WorkSlices } from "../search/work-slices.ts";
import { listableBy } from "../regions/stand-in.ts";
import { listed } from "./list-secrets.ts";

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
  const isListable = listableBy(call);
  const cursor = { after: openPosition(call, listing, nextToken) as IndexPlace | undefined };
  let passed = 0;
  for await (const { term, order, name } of entriesAfter(call, lookup, cursor)) {
    if (slices.isOver()) await slices.rest();
    const secret = name.startsWith(prefix) ? group.view.secret(name, "once") : undefined;
    const step: Step = secret && isListable(secret) ? visit(secret) : {};
    if (step === "full") return sealPosition(call, listing, cursor.after);
    cursor.after = { term: step.skipTo ?? term, order };
    if (++passed === usualSearchLimits.passed) return sealPosition(call, listing, cursor.after);
  }
  return undefined;
}

/** The reader advances `cursor` to each entry, or beyond it to skip others. */
async function* entriesAfter(
  { deps: { group } }: OperationCall,
  lookup: IndexLookup,
  cursor: { readonly after: IndexPlace | undefined },
): AsyncGenerator<IndexPlace & { readonly name: string }> {
  for (;;) {
    const range = { ...lookup, direction: "ascending", after: cursor.after } as const;
    const entries = await group.view.indexed({ ...range, limit: stride });
    if (!group.view.isIndexComplete()) throw refuseCall("index_rebuilding", {});
    for (const entry of entries) if (entry.term >= (cursor.after?.term ?? "")) yield entry;
    if (entries.length < stride) return;
  }
}

export const listFolder: Handler<"ListFolder"> = async (call, request) => {
  const { prefix = "", maxResults = defaultPageSize } = request;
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
    const entry = listed(call.deps.accessNotes.shown(secret));
    if (!room.takes({ secretList: [entry] })) return "full";
    secretList.push(entry);
    return {};
  };
  const lookup = { index: "name", prefix } as const;
  const nextToken = await walkPage(call, request, { operation: "ListFolder", lookup, visit });
  return { folders, secretList, nextToken };
};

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
