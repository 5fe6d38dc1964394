// ListSecrets and ListSecretVersionIds, and the validation of filters.
import { without } from "../../base/objects.ts";
import { PageBudget } from "../../contract/codec.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { RequestOf, ResponseOf } from "../../contract/operations.ts";
import { keyArn } from "../../core/keys/key-name.ts";
import { keyIdOf } from "../../core/secrets/data-keys.ts";
import { describeSecret } from "../../core/secrets/queries/describe-secret.ts";
import {
  listSecretVersionIds as listVersions,
  type VersionCursor,
} from "../../core/secrets/queries/list-secret-version-ids.ts";
import type { SecretFilter } from "../../core/secrets/queries/list-secrets.ts";
import type { SecretRecord, VersionId } from "../../core/secrets/secret.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import type { SecretPosition, SortedSearch } from "./sorted-search.ts";
import { findSecret } from "../../core/services/secrets/find-secret.ts";
import { replicationView } from "../../core/services/secrets/replication.ts";
import {
  describedMembers,
  dayToTime,
  stagesByVersion,
} from "../../core/services/secrets/secret-view.ts";
import { searchVisible } from "./search-visible.ts";

const standardPageSize = 100;

/** The name of the default key in ListSecretVersionIds. */
const defaultKeyView = "DefaultEncryptionKey";

/** AWS: ListSecrets. A page may be empty and still have a token, from which the search resumes. */
export const listSecrets: Handler<"ListSecrets"> = async (call, request) => {
  const search = searchOf(request);

  const listing = { operation: "ListSecrets", query: search } as const;
  const after = openPosition(call, listing, request.nextToken);
  const { accessNotes } = call.deps;
  const { secrets, places, next } = await searchVisible(call, search, {
    // The token was encrypted by this function, for this search.
    after: after as SecretPosition | undefined,
    limit: request.maxResults ?? standardPageSize,
  });
  const secretList = fitting(secrets.map((secret) => listed(accessNotes.shown(secret))));
  const goesOnAt = secretList.length < secrets.length ? places[secretList.length - 1] : next;
  return {
    secretList,
    nextToken: goesOnAt === undefined ? undefined : sealPosition(call, listing, goesOnAt),
  };
};

/** AWS: ListSecretVersionIds. Works on a secret marked for deletion. */
export const listSecretVersionIds: Handler<"ListSecretVersionIds"> = async (call, request) => {
  const found = findSecret(call, request.secretId);
  const secret = call.deps.accessNotes.shown(found);
  const includeDeprecated = request.includeDeprecated ?? false;
  const listing = {
    operation: "ListSecretVersionIds",
    query: [secret.arn, includeDeprecated],
  } as const;
  const { versions, next } = listVersions(secret, {
    includeDeprecated,
    // The token was encrypted by this function, for this secret.
    after: openPosition(call, listing, request.nextToken) as VersionCursor | undefined,
    limit: request.maxResults ?? standardPageSize,
  });
  return {
    arn: secret.arn,
    name: secret.name,
    versions: versions.map(({ versionId, createdAt, accessedDay, labels }) => ({
      versionId,
      versionStages: labels,
      lastAccessedDate: dayToTime(accessedDay),
      createdDate: createdAt,
      kmsKeyIds: [keyViewOf(call, secret, versionId)],
    })),
    nextToken: next === undefined ? undefined : sealPosition(call, listing, next),
  };
};

/** A version that has no value yet shows the secret's chosen key, which will encrypt it. */
function keyViewOf(
  { keyring, deps }: OperationCall,
  { versions, kmsKeyId }: SecretRecord,
  versionId: VersionId,
): string {
  const keyRef = versions.get(versionId)?.keyRef;
  if (keyRef === undefined) return kmsKeyId ?? defaultKeyView;
  const keyId = keyIdOf(keyRef);
  return keyId === keyring.defaultKeyId ? defaultKeyView : keyArn(deps.identity, keyId);
}

/** The leading entries that fit within the response size limit. */
function fitting(entries: readonly ListedSecret[]): readonly ListedSecret[] {
  const room = new PageBudget("ListSecrets");
  const tooMany = entries.findIndex((entry) => !room.takes({ secretList: [entry] }));
  return tooMany === -1 ? entries : entries.slice(0, tooMany);
}

function searchOf(request: RequestOf<"ListSecrets">): SortedSearch {
  return {
    filters: completeFilters(request.filters ?? []),
    includePlannedDeletion: request.includePlannedDeletion ?? false,
    ...(request.includeDefinitions === true && { includeDefinitions: true }),
    sortBy: request.sortBy ?? "created-date",
    direction: request.sortOrder === "desc" ? "descending" : "ascending",
  };
}

type ListedSecret = NonNullable<ResponseOf<"ListSecrets">["secretList"]>[number];

export function listed(secret: SecretRecord): ListedSecret {
  const description = describeSecret(secret);
  return {
    ...describedMembers(description),
    secretVersionsToStages: stagesByVersion(description),
    ...without(replicationView(secret), "replicationStatus"),
  };
}

type RequestFilter = NonNullable<RequestOf<"ListSecrets">["filters"]>[number];

/** The model makes both fields optional; AWS rejects a filter that lacks either. */
export function completeFilters(filters: readonly RequestFilter[]): readonly SecretFilter[] {
  return filters.map(({ key, values }) => {
    if (key === undefined) throw refuseCall("invalid_filter", { reason: "Invalid filter key" });
    if (values === undefined) {
      throw refuseCall("invalid_filter", { reason: `Invalid filter values for key: ${key}` });
    }
    return { key, values };
  });
}
