// What the keys from before `server restore --new-keys` reveal, and has not been changed since.
// Nothing is stored for an item, so one that returns by a rollback or from a replica is listed too.
import { hasSameBytes } from "../../base/bytes.ts";
import { optionalTime } from "../../base/ids.ts";
import { RefusedError } from "../../contract/errors/errors.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { recordsIn, type RecordTable } from "../../core/storage/codecs/record-table.ts";
import { signOnClients } from "../../core/services/access/sign-on-clients.ts";
import { requireKeyring, type ServiceDeps } from "../../core/services/deps.ts";
import { keySearch } from "../../core/services/keys/find-key.ts";
import { decryptingMaterial } from "../../core/services/keys/key-material-of.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import { openPosition, sealPosition } from "../../core/services/page-token.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { isExposedValue, valueDigests } from "../../core/services/exposure/exposed-values.ts";
import {
  keyReplacement,
  revealedUntil,
  wasRevealed,
} from "../../core/services/exposure/key-replacement.ts";
import { isPlain, versionState } from "../../core/services/exposure/version-state.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { isBootstrapToken } from "../../core/access/principal.ts";
import { kindOf } from "../../core/services/extensions.ts";
import { pendingRecordId, unrecordedValues } from "./record-stolen-values.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";

interface Exposure {
  readonly kind: string;
  readonly name: string;
  readonly principal?: string;
  readonly active?: boolean;
}

export interface ExposurePage {
  readonly exposures: readonly Exposure[];
  readonly next: string | undefined;
}

/** Examines one page. `at` is the time of the replacement. */
export type ExposureSource = (
  deps: ServiceDeps,
  at: number,
  after: string | undefined,
) => Promise<ExposurePage>;

export const maxExamined = 1_000;
/** Before every version. */
const never = -1;

function inTable<Content>(
  table: RecordTable<Content>,
  exposed: (record: Content, at: number) => readonly Exposure[],
): ExposureSource {
  return async ({ group }, at, after) => {
    const page = await group.view.records({
      table: table.name,
      prefix: "",
      after,
      limit: maxExamined,
    });
    const exposures = page.flatMap(({ content }) => exposed(table.decode(content), at));
    return { exposures, next: page[maxExamined - 1]?.id };
  };
}

export const credentialSources: readonly ExposureSource[] = [
  inTable(recordTables.accessKey, ({ id: name, principal, active, createdAt }, at) =>
    createdAt <= at ? [{ kind: "access-key", name, principal, active }] : [],
  ),
  inTable(recordTables.accessToken, (token, at) => {
    const { id: name, principal, active, createdAt } = token;
    return isBootstrapToken(token) && createdAt <= at
      ? [{ kind: "token", name, principal, active }]
      : [];
  }),
  // Another region never had this one's webhooks.
  (deps, at, after) =>
    inTable(recordTables.webhook, ({ name, createdAt }) =>
      createdAt <= at && !keyReplacement(deps.group.view)?.region
        ? [{ kind: "webhook", name }]
        : [],
    )(deps, at, after),
  async ({ group }, at) => ({
    next: undefined,
    exposures: signOnClients(recordsIn(group.view))
      .filter(({ sealedSecret, changedAt }) => sealedSecret !== undefined && changedAt <= at)
      .map(({ provider: name }) => ({ kind: "sso-client", name })),
  }),
];

const secretsByOrder: ExposureSource = async (deps, at, after) => {
  const range = { direction: "ascending", after: Number(after ?? 0), limit: maxExamined } as const;
  const page = await deps.group.view.namesByOrder(range);
  const next = page[maxExamined - 1]?.order.toString();
  return { exposures: await exposedSecrets(deps, at, page), next };
};

export async function exposedSecrets(
  deps: ServiceDeps,
  at: number,
  names: readonly { readonly name: string }[],
): Promise<readonly Exposure[]> {
  const slices = new WorkSlices(deps.clock, Infinity);
  const exposures: Exposure[] = [];
  for (const { name } of names) {
    if (slices.isOver()) await slices.rest();
    const secret = deps.group.view.secret(name, "once");
    if (secret === undefined) continue;
    // A secret that the stolen region never had is exposed only if it reuses a stolen value.
    const isRevealed = wasRevealed(deps.group.view, secret);
    const produced = isRevealed ? kindOf(deps, secret)?.exposureOf(secret) : undefined;
    if (produced !== undefined) exposures.push({ kind: produced, name });
    else if (hasStoredValue(secret)) {
      const kind = await oldValueKind(deps, isRevealed ? at : never, secret);
      if (kind !== undefined) {
        exposures.push({ kind: isPlain(deps, secret) ? "plain" : kind, name });
      }
    }
  }
  return exposures;
}

/** Whether the current version is old, has the value of one, or kept a part of the last two. */
async function oldValueKind(
  deps: ServiceDeps,
  at: number,
  secret: SecretRecord,
): Promise<"secret" | "plain" | undefined> {
  const { name, arn, labels, versions } = secret;
  const versionId = labels.get(currentLabel) ?? "";
  const current = versions.get(versionId);
  if (current === undefined) return undefined;
  if (current.createdAt <= at) return "secret";
  const old = [...versions].filter(([, { createdAt }]) => createdAt <= at);
  const sealed = deps.group.view.sealedValue(name, versionId, "once");
  if (sealed === undefined) return undefined;
  const { kind } = sealed;
  try {
    const states = old.slice(-2).map(([id]) => versionState(deps, secret, id));
    if (states.some((state) => state !== "replaced" && state !== "plain")) return "secret";
    const keyring = requireKeyring(deps.keys);
    const under = decryptingMaterial(keySearch(deps), keyring, current.keyRef);
    using value = keyring.openValueOnce({ arn, versionId, kind }, sealed, under);
    const isOld = old.some(([id, { fingerprint }]) =>
      hasSameBytes(fingerprint, keyring.fingerprint({ name, versionId: id, kind }, value)),
    );
    const isKnown = isOld || (await isExposedValue(deps, valueDigests(keyring, secret, value)));
    return isKnown ? "secret" : states.find((state) => state === "plain");
  } catch (error) {
    // The key is disabled or the node is sealed, so the value cannot be shown to differ.
    if (error instanceof RefusedError) return "secret";
    throw error;
  }
}

export const listExposures: Handler<"ListExposures"> = async (call, request) => {
  const { nextToken: token, includePlain = false } = request;
  const at = revealedUntil(call.deps);
  const listing = { operation: "ListExposures", query: "" } as const;
  // The cast is safe: only this function creates tokens for this listing.
  const [first, after] = (openPosition(call, listing, token) ?? [0]) as [number, string?];
  const gap = pendingRecordId(call.deps.group.view) && unrecordedValues;
  const response = { keysReplacedAt: optionalTime(at), exposures: [] as Exposure[], gap };
  if (at === undefined) return response;
  for (const [index, source] of [...credentialSources, secretsByOrder].entries()) {
    if (index < first) continue;
    const { exposures, next } = await source(call.deps, at, index === first ? after : undefined);
    response.exposures.push(...exposures.filter(({ kind }) => includePlain || kind !== "plain"));
    if (next !== undefined) {
      return { ...response, nextToken: sealPosition(call, listing, [index, next]) };
    }
  }
  return response;
};
