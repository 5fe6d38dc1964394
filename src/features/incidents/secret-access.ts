// ListSecretAccess: tries the call as every kind of caller that the region can authenticate.
import { levelFor, rankOf } from "../../core/access/grant-policy.ts";
import { includesSecret, prefixText } from "../../core/access/grant-scope.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { operations, type RequestOf } from "../../contract/operations.ts";
import type { GrantHolder } from "../../generated/record-types.ts";
import { keyIdOf } from "../../core/secrets/data-keys.ts";
import { isHolder } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { keyRefsOf } from "../../core/secrets/versions.ts";
import { allOf, allShares } from "../../core/services/all-records.ts";
import {
  byAddress,
  holderNamed,
  rulesFor,
} from "../../core/services/authorization/grant-holders.ts";
import { personNamed } from "../../core/services/authorization/persons.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { environmentNeeds } from "../../core/services/dispatch/requirements.ts";
import { operationOf, simulatedRequest } from "../../core/services/dispatch/simulated-request.ts";
import { entityId } from "../../core/services/entity-names.ts";
import { chosenKey } from "../../core/services/keys/key-use.ts";
import type { Handler, OperationCall } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { asItself } from "../../core/services/prediction/callers.ts";
import { findSecret, lookUpSecret } from "../../core/services/secrets/find-secret.ts";
import { AccessPaths, type AccessPath, type Candidate, type WantedCall } from "./access-paths.ts";
import { outsiders } from "./outside-callers.ts";
import { allRegions } from "../../core/services/prediction/who.ts";
import { identityHomeId, recordTables } from "../../core/storage/codecs/record-tables.ts";
import { keyArn } from "../../core/keys/key-name.ts";
import { needKey } from "../../core/services/keys/change-key.ts";
import { keySearch } from "../../core/services/keys/find-key.ts";
import { keyAskedAbout, keyOperation } from "./key-question.ts";
import { invalid } from "../../contract/errors/invalid.ts";
import { sightOf } from "../../core/services/prediction/known-callers.ts";
import { mayOnFolder } from "../../core/services/access/folder-resource.ts";
import { toSyncKey } from "../../core/services/access/sync-records.ts";

const maxPage = { entries: 1_000, ms: 1_000 };

export const listSecretAccess: Handler<"ListSecretAccess"> = async (call, request) => {
  const { deps } = call;
  const { view } = deps.group;
  const keyId = keyAskedAbout(deps, request);
  const { name, arn, secret, action, wanted, keyPolicy } =
    keyId === undefined ? await questionOf(call, request) : keyQuestionOf(call, keyId, request);
  const listing = { operation: "ListSecretAccess", query: [arn, action] } as const;
  const after = (openPosition(call, listing, request.nextToken) ?? "") as string;
  const all = (await allOf(view, recordTables.principal)).map(([each]) => each);
  const sight = sightOf(call, name, all);
  const principals = all.filter(sight.sees);
  const paths = new AccessPaths(call, wanted);
  const roles = principals.filter(({ trustPolicy }) => trustPolicy !== undefined);
  const sources = [...(wanted.environment?.secrets ?? [])].flatMap(
    (each) => view.secret(each) ?? [],
  );
  const policies = [
    ...[secret ?? [], sources].flat().flatMap((each) => policiesOf(call, each)),
    keyPolicy,
    ...roles.map((each) => each.trustPolicy),
  ];
  await paths.followRoles(roles, policies.join());

  const { seesHolders } = sight;
  const left = principals
    .map((each): Candidate => [entityId(each), () => paths.of(asItself(deps, each))])
    .concat(seesHolders ? await outsiders(deps, principals) : [])
    .filter(([each]) => each > after)
    .sort(([one], [other]) => (one < other ? -1 : 1));
  const entries = after === "" && seesHolders ? await breakGlass(deps, name, action, sources) : [];
  const endMs = deps.clock.monotonicMs() + maxPage.ms;
  let nextToken: string | undefined;
  for (const [principal, find] of left) {
    const found = distinct(
      (await find(paths)).map((path) => (sight.isRedacted ? redacted(path) : path)),
    );
    const named = found.length > 0 ? nameProgram(call, principal) : {};
    entries.push(...found.map((path) => ({ principal, ...named, ...path })));
    if (entries.length < maxPage.entries && deps.clock.monotonicMs() < endMs) continue;
    nextToken = sealPosition(call, listing, principal);
    break;
  }
  const sharing = deps.access.known.records.get(recordTables.identityHome, identityHomeId)?.regions;
  const regions = (await allRegions(call)).filter(
    (each, at) => at === 0 || (secret ? isHolder(secret, each) : sharing?.includes(each)),
  );
  const isPartial = principals.length < all.length || !seesHolders;
  return { entries, nextToken, regions, isPartial, name, ...(keyId && { action }) };
};

/** The user of a service token or a sync has only a digest for a name. */
function nameProgram(call: OperationCall, principal: string) {
  const { known } = call.deps.access;
  const token = known.principal(principal)?.record.serviceToken;
  if (token === undefined) return {};
  const name = `${token.name} of ${token.folder}`;
  if (token.kind !== "sync") return { serviceToken: name };
  if (!mayOnFolder(call, "ListSyncs", token.folder)) return { sync: name };
  const sync = known.records.get(recordTables.sync, toSyncKey(token));
  return { sync: name, syncDestination: sync?.destination };
}

interface Question {
  /** Names the secret, the environment or the key in a way that every region understands. */
  readonly name: string;
  readonly arn: string;
  readonly action: string;
  readonly wanted: WantedCall;
  readonly secret?: SecretRecord;
  readonly keyPolicy?: string;
}

function keyQuestionOf(
  { deps }: OperationCall,
  keyId: string,
  query: RequestOf<"ListSecretAccess">,
): Question {
  const { id, aliases, policy } = needKey(keySearch(deps), keyId);
  const operation = keyOperation(query.action);
  const { action } = operations[operation];
  const { request } = simulatedRequest(deps, operation, { action, resource: id });
  const arn = keyArn(deps.identity, id);
  const wanted = {
    operation,
    request,
    detour: operation === "Decrypt" ? reEncrypting(id) : undefined,
  };
  return { name: aliases[0] ?? id, arn, action, wanted, keyPolicy: policy };
}

/** A caller who may move a ciphertext to another key can decrypt it there. */
function reEncrypting(sourceKeyId: string): WantedCall["detour"] {
  const condition =
    "if they use kms:ReEncryptFrom to move the data to a key that they can decrypt with";
  return { operation: "ReEncrypt", request: { sourceKeyId }, condition };
}

/** For an environment, `secret` is its definition. */
async function questionOf(
  call: OperationCall,
  query: RequestOf<"ListSecretAccess">,
): Promise<Question> {
  const folder = lookUpSecret(call, query.secretId).environment?.name;
  const secret = findSecret(call, folder === undefined ? query.secretId : definitionName(folder));
  const name = folder ?? secret.name;
  const named = secretOperation(query.action);
  const { action } = operations[named];
  const findsReaders = folder !== undefined && query.action === undefined;
  const operation = findsReaders ? "GetEnvironment" : named;
  const { request } = simulatedRequest(call.deps, operation, { action, resource: name });
  const needs = await environmentNeeds(call, operation, request);
  const read = folder === undefined ? [name] : [...(needs?.secrets ?? [])];
  const isEssential = (each: string): boolean =>
    each.startsWith(name) && call.deps.group.view.secret(each)?.hasResourcePolicy !== true;
  const wanted: WantedCall = {
    operation,
    request,
    essential: named === "GetSecretValue" ? read.find(isEssential) : undefined,
    environment: needs && { ...needs, name, findsReaders },
  };
  return { name, arn: secret.arn, secret, action, wanted };
}

function secretOperation(action = "GetSecretValue") {
  const operation = operationOf(action.includes(":") ? action : `holdfast:${action}`);
  if (operation !== undefined && operations[operation].on === "secret") return operation;
  throw invalid("action", "be an action on one secret, such as secretsmanager:PutSecretValue");
}

function policiesOf(call: OperationCall, secret: SecretRecord): readonly (string | undefined)[] {
  const keys = [secret.kmsKeyId, ...keyRefsOf(secret.versions).map(keyIdOf)];
  const ofKeys = keys.map((each) => chosenKey(call, each)?.policy);
  return [call.deps.group.view.resourcePolicy(secret.name), ...ofKeys];
}

function redacted({ through, reasons, conditions }: AccessPath): AccessPath {
  return {
    through,
    reasons: [...new Set(reasons.map((each) => (each.startsWith("policy ") ? "a policy" : each)))],
    conditions: conditions.length === 0 ? [] : ["under a condition"],
  };
}

function distinct(paths: readonly AccessPath[]): readonly AccessPath[] {
  return [...new Map(paths.map((path) => [JSON.stringify(path), path])).values()];
}

/**
 * These holders can give themselves a grant without an approval, on the name or on a folder that it
 * is shared with. `sources` are the secrets that an environment needs.
 */
async function breakGlass(
  deps: ServiceDeps,
  name: string,
  action: string,
  sources: readonly SecretRecord[],
): Promise<(AccessPath & { readonly principal: string })[]> {
  const level = levelFor(action);
  if (level === undefined) return [];
  const { known } = deps.access;
  const now = deps.clock.now();
  const shares = await allShares(deps.group.view, now);
  const folders = shares.flatMap((each) =>
    includesSecret(each.prefix, name) &&
    rankOf(each.level) >= rankOf(level) &&
    !name.startsWith(each.readersOf)
      ? each.readersOf
      : [],
  );
  const found = [name, ...folders].map((path) => rulesFor(known.records, path, level));
  const isActive = (holder: GrantHolder): boolean => {
    if (holderNamed(known.records, holder.name)?.id !== holder.id) return holder.id === "*";
    const person = personNamed(known.records, holder.name);
    return !(person
      ? known.isPersonDisabled(person.grantee ?? { issuer: person.issuer, subject: person.name })
      : known.principal(holder.name)?.record.disabled);
  };
  return [...new Map(found.map(({ prefix, rules }) => [prefix, rules]))].flatMap(
    ([prefix, rules]) => {
      const derived = known
        .derivedBy({ level, prefix }, now)
        .filter((each) => each.level === level);
      const opens = (secret: string): boolean =>
        [{ prefix }, ...derived].some((each) => includesSecret(each.prefix, secret));
      if (!opens(name)) return [];
      const shared = includesSecret(prefix, name) ? "" : " and a share";
      const rest = sources.every((each) => opens(each.name))
        ? []
        : ["if they may read its sources"];
      return rules.flatMap((rule) =>
        rule.breakGlass.filter(isActive).map((holder) => ({
          principal: byAddress(known.records, holder.name),
          through: [],
          reasons: [`approval rule ${rule.level} ${prefixText(prefix)}${shared}`],
          conditions: ["if they break the glass", ...rest],
        })),
      );
    },
  );
}
