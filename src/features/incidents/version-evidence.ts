// What this region knows about a version that a leaver or a thief has, for its row of a checklist.
import { outcomeOf, environmentAround, proposalTables } from "../proposals/api.ts";
import { mayRead, valueOf, type OpenedValue } from "../../core/services/exposure/stored-parts.ts";
import { type SecretRecord, currentLabel } from "../../core/secrets/secret.ts";
import { referencesIn } from "../environments/api.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import { plainTag, autoMark, markIn } from "../../contract/sensitive.ts";
import { concernsDefinition, isMarkedAsDefinition } from "../../contract/environment-definition.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { absoluteId, folderOf } from "../../contract/references.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { readToken } from "../../core/crypto/credential-text.ts";
import { RetiredLogins, setupVersionPrefix } from "../rotation/api.ts";
import { contentsOf } from "../../core/services/all-records.ts";
import { parseLeaseVersion } from "../../contract/leases.ts";

export type Evidence = NonNullable<
  NonNullable<ResponseOf<"CompareVersions">["versions"]>[number]["evidence"]
>;

/** Collects the evidence for one call. The caller must be allowed to describe each secret. */
export class EvidenceReader {
  readonly #call: OperationCall;
  #logins: readonly [SecretRecord, RetiredLogins] | undefined;
  #proposed: Promise<ReadonlySet<string>> | undefined;

  constructor(call: OperationCall) {
    this.#call = call;
  }

  async of(name: string, versionId: string, secret: SecretRecord | undefined): Promise<Evidence> {
    const environment = environmentAround(this.#call, name);
    if (secret && !hasStoredValue(secret) && parseLeaseVersion(versionId)) {
      return { environment, kind: "lease" };
    }
    if (secret?.versions.has(versionId)) {
      return { environment, ...(await this.#ofStored(secret, versionId)) };
    }
    if (concernsDefinition(name)) return { kind: "definition" };
    const proposed = await (this.#proposed ??= pendingVersions(this.#call));
    return { environment, isProposed: proposed.has(`${name} ${versionId}`) };
  }

  async #ofStored(secret: SecretRecord, versionId: string): Promise<Evidence> {
    const call = this.#call;
    const isCurrent = secret.labels.get(currentLabel) === versionId;
    const value = valueOf(call.deps, secret, versionId);
    if (value === undefined) return { isCurrent, why: "its key cannot be used" };
    if (isMarkedAsDefinition(secret) && value.parts.length === 0) return { kind: "definition" };
    const ofText = mayRead(call, secret, versionId) && {
      ...tokensIn(call, value),
      logins: loginsBehind(call, secret, versionId, value),
    };
    if (isSetting(call, secret, versionId, value)) return { kind: "setting", ...ofText };
    if (this.#logins?.[0] !== secret) this.#logins = [secret, new RetiredLogins(call, secret)];
    const retirement = await this.#logins[1].of(versionId);
    if (retirement.isRetired && hasOtherSecret(value)) {
      return {
        isCurrent,
        ...ofText,
        why: "its password was rotated, but it has another sensitive field",
      };
    }
    return { isCurrent, ...retirement, ...ofText };
  }
}

/** The value is a login, of which a rotation has retired only the password. */
function hasOtherSecret({ text = "", parts }: OpenedValue): boolean {
  const { password } = JSON.parse(text) as { password: string };
  return parts.some(
    ({ kind, field, value }) =>
      kind === "sensitive" && field !== undefined && !password.includes(value),
  );
}

/** A mark describes the value that was current when it was made, and no earlier one. */
function isSetting(
  { deps }: OperationCall,
  secret: SecretRecord,
  versionId: string,
  { parts }: OpenedValue,
): boolean {
  const mark = markIn(secret.tags);
  if (parts.some(({ kind }) => kind !== "plain")) return false;
  if (mark === undefined) return parts.length > 0;
  if (mark === autoMark || secret.labels.get(currentLabel) === versionId) return true;
  const { entries } = historyOf(deps.group.view, secret);
  const replaced = entries.findLastIndex(({ labels }) =>
    labels?.some(([label, from]) => label === currentLabel && from === versionId),
  );
  return replaced > entries.findLastIndex(({ tagKeys }) => tagKeys?.includes(plainTag));
}

/** A disabled token can be enabled again, so it counts as working. */
function tokensIn({ deps: { group, clock } }: OperationCall, { text = "" }: OpenedValue): Evidence {
  const recordOf = (id: string) => readRecord(group.view, recordTables.accessToken, id);
  const isWorking = (word: string): boolean => {
    const record = word.startsWith("hft_") ? recordOf(readToken(word)?.id ?? "") : undefined;
    return record !== undefined && (record.expiresAt ?? Infinity) > clock.now();
  };
  if (text.split(/\W+/).some(isWorking)) return { hasWorkingToken: true };
  const id = readToken(text.trim())?.id;
  if (id === undefined) return {};
  return recordOf(id) === undefined ? { absentTokenId: id } : { isRetired: true };
}

/** Set-up may have rewritten one key of a secret whose other keys are credentials too. */
function loginsBehind(
  { deps: { group } }: OperationCall,
  { name }: SecretRecord,
  versionId: string,
  { text = "", parts }: OpenedValue,
): readonly string[] {
  if (!versionId.startsWith(setupVersionPrefix) || parts.some(({ kind }) => kind === "sensitive")) {
    return [];
  }
  const names = referencesIn(text).map(({ secretId }) => absoluteId(secretId, folderOf(name)));
  return [...new Set(names)].filter((each) => group.view.secret(each, "once")?.rotation);
}

async function pendingVersions({
  deps: { group, clock },
}: OperationCall): Promise<ReadonlySet<string>> {
  const pending = new Set<string>();
  for await (const [proposal] of contentsOf(group.view, proposalTables.proposal)) {
    if (outcomeOf(group.view, proposal, clock.now()).status !== "pending") continue;
    for (const { name } of proposal.targets) pending.add(`${name} ${proposal.versionId}`);
  }
  return pending;
}
