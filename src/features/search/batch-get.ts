// BatchGetSecretValue: the current values of up to twenty secrets, selected by ID or by filter. An
// error about one secret is returned in the response, alongside the values of the others.
import { describeForAws, refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { findSecret, lookUpSecret } from "../../core/services/secrets/find-secret.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { PageBudget } from "../../contract/codec.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import { openPosition, sealPosition, type Listing } from "../../core/services/page-token.ts";
import { completeFilters } from "./list-secrets.ts";
import type { SecretPosition, SortedSearch } from "./sorted-search.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { addressedCaller } from "../../core/services/regions/stand-in.ts";
import { enforce, required } from "../../core/services/requirements.ts";
import { secretRequirements } from "../../core/services/secrets/requirements.ts";
import { searchVisible } from "./search-visible.ts";
import { requireStoredValue } from "../../core/secrets/owning-service.ts";
import { readNamed } from "../../core/services/secrets/read-secret.ts";
import { errorCodes } from "../../contract/errors/batch-errors.ts";

const maxValues = 20;

/** AWS: BatchGetSecretValue. A truncated response has a token for the remaining values. */
export const batchGetSecretValue: Handler<"BatchGetSecretValue"> = async (call, request) => {
  const isSearch = (request.filters ?? []).length > 0;

  const { clock } = call.deps;
  const slices = new WorkSlices(clock, call.caller.deadlineMs);
  const selection = isSearch
    ? await searched(call, request)
    : named(call, request.secretIdList, request);
  return responseFor(call, selection, slices);
};

/** The secrets to read for a response, in order. */
interface Selection {
  readonly listing: Listing;
  readonly items: readonly SelectedItem[];
  /** The position of the page that follows all the items; absent if there is none. */
  readonly next: unknown;
}

interface SelectedItem {
  /** The ID that an error about this item reports. */
  readonly secretId: string;
  /** The position from which to resume if a page ends with this item. */
  readonly place: unknown;
  /** Looks the secret up again, in the event-loop turn that reads it; undefined if it is gone. */
  readonly find: () => Pick<SecretRecord, "tags"> | undefined;
}

type BatchRequest = RequestOf<"BatchGetSecretValue">;

/** Keeps the request's order. A token's position is the number of IDs already processed. */
function named(
  call: OperationCall,
  secretIds: readonly string[] | undefined,
  { maxResults, nextToken }: BatchRequest,
): Selection {
  if (maxResults !== undefined) throw refuseCall("batch_page_without_filters", {});
  if (secretIds === undefined) throw refuseCall("batch_selection_invalid", {});

  const listing = { operation: "BatchGetSecretValue", query: { secretIds } } as const;
  // The token was encrypted by this module, for these IDs.
  const done = (openPosition(call, listing, nextToken) ?? 0) as number;
  const items = secretIds.map((secretId, at) => ({
    secretId,
    place: at + 1,
    find: () => {
      requireReadable(call, secretId);
      return lookUpSecret(call, secretId).environment
        ? { tags: undefined }
        : findSecret(call, secretId);
    },
  }));
  return { listing, items: items.slice(done), next: undefined };
}

async function searched(call: OperationCall, request: BatchRequest): Promise<Selection> {
  const { secretIdList, filters = [], maxResults = maxValues, nextToken } = request;
  if (secretIdList !== undefined) throw refuseCall("batch_selection_invalid", {});

  const search: SortedSearch = {
    filters: completeFilters(filters),
    includePlannedDeletion: false,
    sortBy: "created-date",
    direction: "ascending",
  };
  const listing = { operation: "BatchGetSecretValue", query: { search } } as const;
  // The token was encrypted by this module, for this search.
  const after = openPosition(call, listing, nextToken) as SecretPosition | undefined;
  const { view } = call.deps.group;
  const page = await searchVisible(call, search, { after, limit: maxResults });
  const items = page.secrets.map(({ name, arn }, at) => ({
    secretId: arn,
    place: page.places[at],
    find: () => {
      requireReadable(call, arn);
      const found = view.secret(name);
      const secret = found?.arn === arn ? found : undefined;
      // A search must not create logins.
      requireStoredValue(secret);
      // Omit a secret that was scheduled for deletion after the search: it no longer matches.
      return secret?.deletion === undefined ? secret : undefined;
    },
  }));
  return { listing, items, next: page.next };
}

function requireReadable({ deps, caller }: OperationCall, secretId: string): void {
  const reader = { deps, caller: addressedCaller(deps, caller, secretId) };
  enforce(reader, required(secretRequirements, reader, "GetSecretValue", { secretId }));
}

type BatchResponse = ResponseOf<"BatchGetSecretValue">;

async function responseFor(
  call: OperationCall,
  { listing, items, next }: Selection,
  slices: WorkSlices,
): Promise<BatchResponse> {
  const secretValues: ResponseOf<"GetSecretValue">[] = [];
  const errors: BatchError[] = [];
  const room = new PageBudget("BatchGetSecretValue");
  let last: SelectedItem | undefined;
  for (const item of items) {
    if (slices.isOver()) await slices.rest();
    const entry = await read(call, item);
    if (!room.takes(entry) && last !== undefined) {
      wipe(entry);
      return { secretValues, errors, nextToken: sealPosition(call, listing, last.place) };
    }
    secretValues.push(...(entry.secretValues ?? []));
    errors.push(...(entry.errors ?? []));
    last = item;
  }
  const nextToken = next === undefined ? undefined : sealPosition(call, listing, next);
  return { secretValues, errors, nextToken };
}

/** Returns one value, one error, or neither if the secret is gone. */
async function read(call: OperationCall, { secretId, find }: SelectedItem): Promise<BatchResponse> {
  try {
    const secret = find();
    if (secret === undefined) return {};
    call.deps.callCounts.count(call.caller.principal, secret.tags);
    const choice = { versionId: undefined, label: undefined };

    return {
      secretValues: [await readNamed(call, secretId, choice)],
    };
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    const { refusal } = error;
    const errorCode = errorCodes.get(refusal.code);
    // An error that is not specific to this secret fails the whole call.
    if (errorCode === undefined) throw error;
    return { errors: [{ secretId, errorCode, message: describeForAws(refusal) }] };
  }
}

type BatchError = NonNullable<BatchResponse["errors"]>[number];

function wipe({ secretValues = [] }: BatchResponse): void {
  for (const { secretBinary } of secretValues) secretBinary?.fill(0);
}
