// Whether Holdfast's own rotation has made a stored password useless. Only the database knows, so
// the proof is a finished run, and a changed value proves nothing.
import { mayRead, valueOf } from "../../core/services/exposure/stored-parts.ts";
import { type SecretRecord, currentLabel, previousLabel } from "../../core/secrets/secret.ts";
import type { PastRotation } from "../../generated/record-types.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { jsonFields } from "../../base/json-object.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import type { VersionEvidence } from "../../generated/public-contract.ts";
import { builtInOf } from "./operations/change-rotation.ts";
import { utf8 } from "../../base/bytes.ts";
import { rotationTables } from "./operations/tables.ts";
import { isSameSecret } from "../../base/same-secret.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { isReplica } from "../../core/secrets/placement.ts";
import { hasMovedForOwner, objectionsTo } from "./moved-database.ts";
import type { Finding } from "./functions/rotation-function.ts";

export type Retirement = Pick<VersionEvidence, "isRetired" | "isRetirable" | "hasMoved" | "why">;

const databaseFunction = /-(?:single-user|alternating-users)$/;
/** This function leaves the replaced password valid beside the new one. */
const keepingFunction = /^(?:redis|valkey)-single-user$/;

const movedUnseen =
  "A variable takes its password, but connects to another address. An administrator who may read values sees which.";

interface StoredLogin {
  readonly password: string;
  /** Every other field but the further addresses, in a canonical order. */
  readonly account: string;
  /** The server and its further addresses. */
  readonly addresses: readonly string[];
}

/** Judges the versions of one secret for one caller, and decrypts each at most once. */
export class RetiredLogins {
  readonly #call: OperationCall;
  readonly #secret: SecretRecord;
  readonly #logins = new Map<string, StoredLogin | undefined>();
  #objections: Promise<readonly Finding[]> | undefined;
  #hasMoved: Promise<boolean> | undefined;

  constructor(call: OperationCall, secret: SecretRecord) {
    this.#call = call;
    this.#secret = secret;
  }

  /** Only the primary region has the record of its runs, so a replica gives no result. */
  async of(versionId: string): Promise<Retirement> {
    const [call, secret] = [this.#call, this.#secret];
    if (secret.rotation === undefined || isReplica(secret)) return {};
    const ids = [...secret.versions.keys()];
    if (!ids.every((id) => mayRead(call, secret, id))) {
      return (await (this.#hasMoved ??= hasMovedForOwner(call, secret)))
        ? { why: movedUnseen, hasMoved: true }
        : { why: "the proof of a rotation needs values that you may not read" };
    }
    const seen = this.#loginIn(versionId);
    if (seen === undefined) return { why: "only the rotation of a database login proves anything" };
    const later = ids.slice(ids.indexOf(versionId) + 1);
    const [objection] = await (this.#objections ??= objectionsTo(call, secret));
    if (objection) return { why: objection.sentence, hasMoved: objection.verdict === "fails" };
    const runs = this.#runsAfter(seen, later);
    const remnant = runs[0] && this.#remnantOf(runs[0], seen);
    if (remnant !== undefined) return { why: remnant };
    const why = this.#doubt(runs, seen, later);
    return why === undefined ? { isRetired: true } : { why, isRetirable: this.#isRetirable(seen) };
  }

  /** The finished rotations of the same login, the newest first. */
  #runsAfter(seen: StoredLogin, later: readonly string[]): readonly PastRotation[] {
    const { view } = this.#call.deps.group;
    const { rotations = [] } =
      readRecord(view, rotationTables.rotationHistory, this.#secret.arn) ?? {};
    return rotations.filter(
      ({ builtin = "", finishedVersionId: id = "" }) =>
        databaseFunction.test(builtin) &&
        later.includes(id) &&
        this.#loginIn(id)?.account === seen.account &&
        !this.#hasPassword(id, seen),
    );
  }

  /** Where the password may still work, because the run did not reach it. */
  #remnantOf(
    { notes, finishedVersionId = "" }: PastRotation,
    seen: StoredLogin,
  ): string | undefined {
    const { reason } = notes.find((each) => each.outcome === "done" && each.reason) ?? {};
    if (reason !== undefined) return `the old password may have outlived its rotation. ${reason}`;
    const { addresses: reached = [] } = this.#loginIn(finishedVersionId) ?? {};
    const isLeft = [...this.#secret.versions.keys()]
      .flatMap((id) => (this.#hasPassword(id, seen) ? (this.#loginIn(id)?.addresses ?? []) : []))
      .some((address) => !reached.includes(address));
    return isLeft
      ? "the password was also valid at an address that its rotation did not reach"
      : undefined;
  }

  #doubt(
    runs: readonly PastRotation[],
    seen: StoredLogin,
    later: readonly string[],
  ): string | undefined {
    const [last] = runs;
    if (last === undefined) {
      return "this region has no record of a rotation of the same login since";
    }
    const isSecond = runs.some((each) => each.finishedVersionId === last.replacedVersionId);
    if (keepingFunction.test(last.builtin ?? "") && !isSecond) {
      return "Redis accepts a password until the second of two consecutive rotations";
    }
    return this.#doubtAfter(last, seen, later);
  }

  #doubtAfter(
    { finishedVersionId: id = "", startedAt }: PastRotation,
    seen: StoredLogin,
    later: readonly string[],
  ): string | undefined {
    const [{ view }, secret] = [this.#call.deps.group, this.#secret];
    const currents = historyOf(view, secret)
      .entries.flatMap(({ labels = [] }) => labels)
      .flatMap(([label, , to]) => (label === currentLabel ? to : []));
    const since = [later, currents].flatMap((ids) => ids.slice(ids.indexOf(id) + 1));
    if (since.some((each) => !this.#loginIn(each) || this.#hasPassword(each, seen))) {
      return "a value that was stored or made current after the rotation may have the password";
    }
    const { epoch: written = 1 } = secret.versions.get(id)?.written ?? {};
    const marks = secret.placement ? [...secret.placement.lineage, secret.placement] : [];
    const hasFailedOver = marks.some(
      ({ epoch, home, grantedBy }) => epoch > written && home === grantedBy,
    );
    const isRestored = view.forgottenTimes().some(({ until }) => until > startedAt);
    return hasFailedOver || isRestored
      ? "a failover or a restore followed the rotation"
      : undefined;
  }

  /** With alternating users, the other user's login is the previous one. */
  #isRetirable(seen: StoredLogin): boolean {
    const [{ deps }, { labels, rotation }] = [this.#call, this.#secret];
    return (
      databaseFunction.test(builtInOf(deps, rotation) ?? "") &&
      [currentLabel, previousLabel].some(
        (label) => this.#loginIn(labels.get(label) ?? "")?.account === seen.account,
      )
    );
  }

  #hasPassword(versionId: string, seen: StoredLogin): boolean {
    const { password = "" } = this.#loginIn(versionId) ?? {};
    return isSameSecret(utf8(password), utf8(seen.password));
  }

  #loginIn(versionId: string): StoredLogin | undefined {
    if (!this.#logins.has(versionId)) {
      this.#logins.set(versionId, loginOf(valueOf(this.#call.deps, this.#secret, versionId)?.text));
    }
    return this.#logins.get(versionId);
  }
}

function loginOf(text = ""): StoredLogin | undefined {
  if (jsonFields(text) === undefined) return undefined;
  const { password, sameServer = [], ...others } = JSON.parse(text) as Record<string, unknown>;
  const fields = Object.keys(others)
    .sort()
    .map((key) => [key, others[key]]);
  if (typeof password !== "string") return undefined;
  const addresses = [`${String(others["host"])}:${String(others["port"])}`, sameServer].flat();
  return { password, account: JSON.stringify(fields), addresses: addresses.map(String) };
}
