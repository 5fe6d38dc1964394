// Collects what this region knows about one version of a secret that a thief, or a person who has
// left the organization, has seen. An incident report has a checklist with a row for each such
// secret, and derives the row's state from this evidence.
//
// Evidence says `isRetired` only if Holdfast has ended the credential itself: it has rotated the
// database password, or the value is one of its own tokens, and both the token and its role
// sessions have expired. An overwritten Stripe key only gets `isCurrent: false`, which leaves its
// row open.
//
// Only a caller who may read the version learns about the tokens and references in its value.
import { outcomeOf, environmentAround, proposalTables } from "../proposals/api.ts";
import { mayRead, valueOf, type OpenedValue } from "../../core/services/exposure/stored-parts.ts";
import { type SecretRecord, currentLabel } from "../../core/secrets/secret.ts";
import { referencesIn } from "../environments/api.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { autoMark, markIn } from "../../contract/sensitive.ts";
import { findVersionMark } from "../../core/services/secrets/version-marks.ts";
import { concernsDefinition, isMarkedAsDefinition } from "../../contract/environment-definition.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { absoluteId, folderOf } from "../../contract/references.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { readToken } from "../../core/crypto/credential-text.ts";
import { RetiredLogins, setupVersionPrefix } from "../rotation/api.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { parseLeaseVersion } from "../../contract/leases.ts";
import { suggestsCredential } from "../../contract/obvious-settings.ts";
import type { Change } from "../../core/services/secrets/batch-steps.ts";
import type { StoredProposal } from "../../generated/record-types.ts";
import { readProposedValues } from "./proposed-values.ts";
import { sessionsEndedAt } from "./ended-sessions.ts";
import { maxSessionChainMs } from "./shared/role-sessions.ts";

export type Evidence = NonNullable<
  NonNullable<ResponseOf<"CompareVersions">["versions"]>[number]["evidence"]
>;

const soleReference = /^\{\{[ \t]*holdfast:[^{}]*\}\}$/;

/** Collects the evidence for one call. The caller must be allowed to describe each secret. */
export class EvidenceReader {
  readonly #call: OperationCall;
  /** Consecutive versions of one secret reuse the logins that were decrypted for the first. */
  #lastJudged: { readonly secret: SecretRecord; readonly logins: RetiredLogins } | undefined;
  #proposals: Promise<ReadonlyMap<string, StoredProposal>> | undefined;

  constructor(call: OperationCall) {
    this.#call = call;
  }

  async read(name: string, versionId: string, secret: SecretRecord | undefined): Promise<Evidence> {
    const environment = environmentAround(this.#call, name);
    // A writer can choose any version ID, so the form of the ID alone does not prove a lease.
    if (secret && !hasStoredValue(secret) && parseLeaseVersion(versionId)) {
      return { environment, kind: "lease" };
    }
    if (secret?.versions.has(versionId)) {
      return { environment, ...(await this.#readStored(secret, versionId)) };
    }
    if (concernsDefinition(name)) return { kind: "definition" };
    this.#proposals ??= listProposals(this.#call);
    const proposal = (await this.#proposals).get(versionId);
    if (proposal === undefined) return { environment, isProposed: false };
    return { environment, ...examineProposal(this.#call, proposal, name) };
  }

  async #readStored(secret: SecretRecord, versionId: string): Promise<Evidence> {
    const call = this.#call;
    const isCurrent = secret.labels.get(currentLabel) === versionId;
    const value = valueOf(call.deps, secret, versionId);
    if (value === undefined) return { isCurrent, why: "its key cannot be used" };
    // `parts` lists the pieces of a value that could be credentials. A valid definition of an
    // environment holds only names, so it has no parts. The secret's tag alone is not enough,
    // because a version from before the secret became a definition may hold a credential.
    if (isMarkedAsDefinition(secret) && value.parts.length === 0) return { kind: "definition" };
    const fromText = mayRead(call, secret, versionId) && {
      ...examineTokens(call, value),
      logins: findReferencedLogins(call, secret, versionId, value),
    };
    // A variable that is only a reference holds a name too. Its target has a row if it was read.
    const isName = soleReference.test(value.text ?? "") && value.parts.length === 0;
    if (isName && fromText && fromText.logins.length === 0) return { kind: "definition" };
    if (isSetting(call, secret, versionId, value)) {
      return { kind: "setting", why: explainSetting(secret), ...fromText };
    }
    if (this.#lastJudged?.secret !== secret) {
      this.#lastJudged = { secret, logins: new RetiredLogins(call, secret) };
    }
    const retirement = await this.#lastJudged.logins.judge(versionId);
    if (retirement.isRetired && hasSecondCredential(value)) {
      return {
        isCurrent,
        ...fromText,
        why: "its password was rotated, but it has another sensitive field",
      };
    }
    return { isCurrent, ...retirement, ...fromText };
  }
}

/**
 * Returns whether a login has a second credential, such as a field `api_key`, which a rotation of
 * its password does not retire.
 */
function hasSecondCredential({ text, parts }: OpenedValue): boolean {
  if (text === undefined) return true;
  // The caller passes only a retired database login, which is always JSON with a password.
  const { password } = JSON.parse(text) as { password: string };
  return parts.some(
    ({ kind, field, value }) =>
      kind === "sensitive" && field !== undefined && !password.includes(value),
  );
}

/** Returns whether the version is a setting, which means that no part of it is sensitive. */
function isSetting(
  { deps }: OperationCall,
  secret: SecretRecord,
  versionId: string,
  { parts }: OpenedValue,
): boolean {
  const mark = markIn(secret.tags);
  if (parts.some(({ kind }) => kind !== "plain")) return false;
  if (mark === undefined) return parts.length > 0;
  return mark === autoMark || findVersionMark(deps.group.view, secret, versionId) === mark;
}

/** Without a mark, only an empty value counts as a setting. */
export function explainSetting({ tags }: SecretRecord): string {
  return markIn(tags) === undefined ? "empty" : "marked as plain";
}

/**
 * Looks for Holdfast's own tokens in a value. A working token is reported wherever it appears, as
 * in `Bearer hft_...`. An expired or unknown token is reported only if it is the whole value,
 * because any other text could be a credential that still works.
 */
function examineTokens({ deps }: OperationCall, { text }: OpenedValue): Evidence {
  const { group, clock } = deps;
  if (text === undefined) return {};
  const findRecord = (id: string) => readRecord(group.view, recordTables.accessToken, id);
  const isWorking = (word: string): boolean => {
    const token = word.startsWith("hft_") ? readToken(word) : undefined;
    const record = token && findRecord(token.id);
    // A disabled token can be enabled again, so it counts as working.
    return record !== undefined && (record.expiresAt ?? Infinity) > clock.now();
  };
  if (text.split(/\W+/).some(isWorking)) return { hasWorkingToken: true };
  const id = readToken(text.trim())?.id;
  if (id === undefined) return {};
  const expired = findRecord(id);
  if (expired === undefined) return { absentTokenId: id };
  const { principal, expiresAt = Infinity } = expired;
  const oldestWorking = Math.max(clock.now() - maxSessionChainMs, sessionsEndedAt(deps, principal));
  return expiresAt > oldestWorking ? { sessionOwner: principal } : { isRetired: true };
}

/**
 * Rotation set-up replaces a password with a reference such as `{{holdfast:./LOGIN#password}}`. For
 * a version that set-up wrote, this returns the rotated secrets that the version refers to. The
 * version's row then closes together with their rows.
 */
function findReferencedLogins(
  { deps: { group } }: OperationCall,
  { name }: SecretRecord,
  versionId: string,
  { text, parts }: OpenedValue,
): readonly string[] {
  if (!versionId.startsWith(setupVersionPrefix) || text === undefined) return [];
  // Set-up may have rewritten one key of a JSON secret whose other keys are credentials too.
  if (parts.some(({ kind }) => kind === "sensitive")) return [];
  const names = referencesIn(text).map(({ secretId }) => absoluteId(secretId, folderOf(name)));
  return [...new Set(names)].filter((each) => group.view.secret(each, "once")?.rotation);
}

/** Returns the proposals of which the region has a record, by the ID of their versions. */
async function listProposals({
  deps,
}: OperationCall): Promise<ReadonlyMap<string, StoredProposal>> {
  const byVersion = new Map<string, StoredProposal>();
  for await (const [proposal] of contentsOf(deps.group.view, proposalTables.proposal)) {
    byVersion.set(proposal.versionId, proposal);
  }
  return byVersion;
}

/**
 * A proposed value is a setting if the proposal adds the mark `auto`, which clients do only for a
 * value that looks like one, such as `PORT=8080`. While the proposal is pending, the value is
 * checked too. Closing it erases the value, and then only the name is left to check.
 *
 * A mark that the secret already has is no evidence, because it was chosen for another value.
 */
function examineProposal(call: OperationCall, proposal: StoredProposal, name: string): Evidence {
  const target = proposal.targets.find((each) => each.name === name);
  if (target === undefined) return { isProposed: false };
  const { group, clock } = call.deps;
  const isProposed = outcomeOf(group.view, proposal, clock.now()).status === "pending";
  const { tags } = JSON.parse(target.outline) as Change;
  if (markIn(tags) !== autoMark) return { isProposed };
  const isPlain = isProposed
    ? readProposedValues(call, proposal)
        .find((each) => each.name === name)
        ?.parts?.every(({ kind }) => kind === "plain")
    : !suggestsCredential(name.slice(folderOf(name).length));
  return isPlain ? { kind: "setting", why: "proposed as a setting" } : { isProposed };
}
