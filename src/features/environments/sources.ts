// Authorizes and decrypts the versions that a snapshot names. A version never changes, so this may
// take many turns of the event loop and still read one state.
import { maxSecretsRead, type Stored } from "./shared/evaluator.ts";
import type { Content } from "./shared/variables.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { folderOf, ResolveError, type Reference } from "../../contract/references.ts";
import { chooseVersion } from "../../core/secrets/queries/get-secret-value.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import type { Resource } from "../../core/services/authorization/resource.ts";
import { toDecrypt } from "../../core/services/keys/key-use.ts";
import { mayDescribe } from "../../core/services/listing/visible-secrets.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import {
  enforce,
  isMet,
  own,
  type Permission,
  type CallerInState,
} from "../../core/services/requirements.ts";
import { decrypted } from "./definitions.ts";

/** The most bytes of stored values that one read may decrypt. See docs/reference/limits.md. */
const maxBytesRead = 2 * 1024 * 1024;

export type Version = Pick<Reference, "versionId" | "versionStage">;

export interface Opened extends Stored {
  readonly value: Content;
  readonly secret: SecretRecord;
  readonly versionId: string;
}

/** Undefined if the secret is deleted, or has no such version. */
export function versionIdOf(secret: SecretRecord, version: Version = {}): string | undefined {
  const chosen = chooseVersion(secret, {
    versionId: version.versionId,
    label: version.versionStage,
  });
  return chosen.ok ? chosen.reply.versionId : undefined;
}

export function isDescribable(call: OperationCall, secret: SecretRecord): boolean {
  return mayDescribe(call, { named: secret.name, arn: secret.arn, secret });
}

/** A limit on what one call reads, as opposed to a problem of one variable. */
export class ReadLimitError extends ResolveError {}

/** The decisions and values that the resolutions of one call share. */
export class SourceCache {
  /** The secrets that count as unreadable, whatever the policies say. */
  readonly #closed: ReadonlySet<string>;
  readonly #decisions = new WeakMap<SecretRecord, Map<string, boolean>>();
  readonly #values = new Map<string, Content>();
  #bytes = 0;

  constructor(closed: ReadonlySet<string> = new Set()) {
    this.#closed = closed;
  }

  decision(
    secret: SecretRecord,
    { versionId = "", versionStage = "" }: Version,
    decide: () => boolean,
  ): boolean {
    const [known, key] = [
      this.#decisions.get(secret) ?? new Map<string, boolean>(),
      `${versionId} ${versionStage}`,
    ];
    const isAllowed = known.get(key) ?? (!this.#closed.has(secret.name) && decide());
    this.#decisions.set(secret, known.set(key, isAllowed));
    return isAllowed;
  }

  value(key: string, decrypt: () => Content): Content {
    const known = this.#values.get(key);
    if (known !== undefined) return known;
    const value = decrypt();
    this.#bytes += key.length + value.length;
    if (this.#bytes <= maxBytesRead) this.#values.set(key, value);
    return value;
  }
}

export class Sources {
  readonly #call: OperationCall;
  /** By version ID and name. */
  readonly #opened = new Map<string, Opened>();
  readonly #cache: SourceCache;
  #bytes = 0;

  constructor(call: OperationCall, cache = new SourceCache()) {
    this.#cache = cache;
    this.#call = call;
  }

  mayRead(secret: SecretRecord, version: Version = {}): boolean {
    return this.#cache.decision(secret, version, () =>
      isMet(this.#call, toRead(this.#call, secret, version, secret.name)),
    );
  }

  /** Throws the denial. It names only `folder` if the caller may not know of the secret. */
  requireReadable(
    secret: SecretRecord,
    version: Version = {},
    folder = folderOf(secret.name),
    readFor?: Resource["readFor"],
  ): void {
    if (this.mayRead(secret, version)) return;
    const named = isDescribable(this.#call, secret) ? secret.name : `${folder}*`;
    for (const { resource, ...permission } of toRead(this.#call, secret, version, named)) {
      enforce(this.#call, [{ ...permission, resource: resource && { ...resource, readFor } }]);
    }
  }

  /** Does not authorize. Throws `ReadLimitError`, and `records_changed` if the version is gone. */
  open(captured: SecretRecord, versionId: string): Opened {
    const { name, arn } = captured;
    const known = this.#opened.get(`${versionId} ${name}`);
    if (known !== undefined) return known;
    // The version's data key may have been rewrapped since the snapshot.
    const secret = this.#call.deps.group.view.secret(name);
    if (secret?.arn !== arn || !secret.versions.has(versionId)) {
      throw refuseCall("records_changed", {});
    }
    const value = this.#cache.value(`${versionId} ${arn}`, () =>
      decrypted(this.#call, secret, versionId),
    );
    this.#bytes += Buffer.byteLength(value);
    if (this.#opened.size >= maxSecretsRead || this.#bytes > maxBytesRead) {
      throw new ReadLimitError(
        `It needs more than ${maxSecretsRead} secrets, or more than ${maxBytesRead} bytes of them`,
      );
    }
    const opened = { name, value, secret, versionId };
    this.#opened.set(`${versionId} ${name}`, opened);
    return opened;
  }

  /** The version that was current in the snapshot, if it has been read. */
  current({ name, labels }: SecretRecord): Opened | undefined {
    return this.#opened.get(`${labels.get(currentLabel) ?? ""} ${name}`);
  }

  /** Call it before anything that was read leaves: the pipeline audits and counts these reads. */
  record(): void {
    const { deps, caller } = this.#call;
    const reads = Array.from(this.#opened.values(), ({ secret, versionId }) => {
      deps.accessNotes.note(secret, versionId);
      return { arn: secret.arn, versionId };
    });
    if (caller.subject) caller.subject.reads = [...(caller.subject.reads ?? []), ...reads];
  }
}

export function toRead(
  call: CallerInState,
  captured: SecretRecord,
  version: Version,
  named: string,
): readonly Permission[] {
  const { name, arn } = captured;
  // The resource policy is read from the present state, so the record must be of that state too.
  const secret = call.deps.group.view.secret(name);
  if (secret?.arn !== arn) throw refuseCall("records_changed", {});
  const versionId = versionIdOf(captured, version);
  const context = {
    secretId: name,
    versionId: version.versionId,
    versionStage: version.versionStage,
  };
  return [
    own({ operation: "GetSecretValue", context }, { named, arn, secret }),
    ...toDecrypt(call, secret.versions.get(versionId ?? "")?.keyRef, { arn, versionId }),
  ];
}
