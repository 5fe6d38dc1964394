// Authorizes and decrypts the values for a read of an environment. The read starts from a snapshot,
// which holds the records of the environment's secrets from one state of the store, without values.
// A version never changes, so the read may take many turns of the event loop and still return the
// values of that state. If a version has been removed meanwhile, this file throws
// `records_changed`, and the read takes a new snapshot.
//
// Authorizing (`mayRead`), decrypting (`open`) and auditing (`recordReads`) are separate steps,
// because the server also decrypts values for its own checks, without returning them.
import { ReadLimitError } from "./shared/delivery.ts";
import { maxSecretsRead, type Stored } from "./shared/evaluator.ts";
import type { Content } from "./shared/variables.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { folderOf, type Reference } from "../../contract/references.ts";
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
import { decryptVersion } from "./definitions.ts";

/** One read may decrypt at most this many bytes. See docs/reference/limits.md. */
const maxBytesRead = 2 * 1024 * 1024;

/** Selects a version by its ID or label. An empty object selects the current version. */
export type Version = Pick<Reference, "versionId" | "versionStage">;

export interface Opened extends Stored {
  readonly value: Content;
  readonly secret: SecretRecord;
  readonly versionId: string;
}

/** Returns undefined if the secret is deleted, or has no such version. */
export function findVersionId(secret: SecretRecord, version: Version = {}): string | undefined {
  const chosen = chooseVersion(secret, {
    versionId: version.versionId,
    label: version.versionStage,
  });
  return chosen.ok ? chosen.reply.versionId : undefined;
}

export function isDescribable(call: CallerInState, secret: SecretRecord): boolean {
  return mayDescribe(call, { named: secret.name, arn: secret.arn, secret });
}

/**
 * Remembers access decisions and decrypted values for the duration of one call. If the call checks
 * 50 environments that all include `shared/`, it decrypts the secrets of that folder only once.
 */
export class SourceCache {
  /** The caller is denied the secrets with these names, whatever the policies say. */
  readonly #alwaysDenied: ReadonlySet<string>;
  readonly #decisions = new WeakMap<SecretRecord, Map<string, boolean>>();
  readonly #values = new Map<string, Content>();
  #bytes = 0;

  constructor(alwaysDenied: ReadonlySet<string> = new Set()) {
    this.#alwaysDenied = alwaysDenied;
  }

  decideOnce(
    secret: SecretRecord,
    { versionId = "", versionStage = "" }: Version,
    decide: () => boolean,
  ): boolean {
    const known = this.#decisions.get(secret) ?? new Map<string, boolean>();
    // A policy can tell versions apart. Both parts of the key are empty for the current version.
    const key = `${versionId} ${versionStage}`;
    const isAllowed = known.get(key) ?? (!this.#alwaysDenied.has(secret.name) && decide());
    known.set(key, isAllowed);
    this.#decisions.set(secret, known);
    return isAllowed;
  }

  /** When the cache is full, further values are decrypted each time that they are needed. */
  decryptOnce(key: string, decrypt: () => Content): Content {
    const known = this.#values.get(key);
    if (known !== undefined) return known;
    const value = decrypt();
    this.#bytes += key.length + value.length;
    if (this.#bytes <= maxBytesRead) this.#values.set(key, value);
    return value;
  }
}

/** Holds the versions that one read of one environment has decrypted. */
export class Sources {
  readonly #call: OperationCall;
  /** Each key is a version's ID, a space, and the secret's name. */
  readonly #opened = new Map<string, Opened>();
  readonly #cache: SourceCache;
  #bytes = 0;

  constructor(call: OperationCall, cache = new SourceCache()) {
    this.#cache = cache;
    this.#call = call;
  }

  mayRead(secret: SecretRecord, version: Version = {}): boolean {
    return this.#cache.decideOnce(secret, version, () =>
      isMet(this.#call, toRead(this.#call, secret, version, secret.name)),
    );
  }

  /**
   * Throws a denial unless the caller may read the version. If the caller may not describe the
   * secret either, the denial names only `folder`, as in `shared/*`.
   */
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

  /**
   * Decrypts a version of a secret from the snapshot, without checking permissions. Throws
   * `ReadLimitError`, and `records_changed` if the version no longer exists.
   */
  open(captured: SecretRecord, versionId: string): Opened {
    const { name, arn } = captured;
    const known = this.#opened.get(`${versionId} ${name}`);
    if (known !== undefined) return known;
    // The secret may have been purged or replaced since the snapshot.
    const secret = this.#call.deps.group.view.secret(name);
    if (secret?.arn !== arn || !secret.versions.has(versionId)) {
      throw refuseCall("records_changed", {});
    }
    const value = this.#cache.decryptOnce(`${versionId} ${arn}`, () =>
      decryptVersion(this.#call, secret, versionId),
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

  /** Returns the version that was current in the snapshot, if `open` has decrypted it. */
  current({ name, labels }: SecretRecord): Opened | undefined {
    const versionId = labels.get(currentLabel);
    return versionId === undefined ? undefined : this.#opened.get(`${versionId} ${name}`);
  }

  /**
   * Reports every decrypted version to the call pipeline, which audits and counts the reads. Call
   * this method before you return a response that contains any part of a value.
   */
  recordReads(): void {
    const { deps, caller } = this.#call;
    const reads = Array.from(this.#opened.values(), ({ secret, versionId }) => {
      deps.accessNotes.note(secret, versionId);
      return { arn: secret.arn, versionId };
    });
    if (caller.subject) caller.subject.reads = [...(caller.subject.reads ?? []), ...reads];
  }
}

/**
 * Returns the permissions that GetSecretValue would need for a secret from a snapshot, including
 * those on its key. A denial calls the secret `named`. Throws `records_changed` if the secret has
 * been purged or replaced since the snapshot.
 */
export function toRead(
  call: CallerInState,
  captured: SecretRecord,
  version: Version,
  named: string,
): readonly Permission[] {
  const { name, arn } = captured;
  // Authorization reads the secret's resource policy from the store, not from the snapshot. Read
  // the secret's record from the store too, so that the policy and the record belong together.
  const secret = call.deps.group.view.secret(name);
  if (secret?.arn !== arn) throw refuseCall("records_changed", {});
  const versionId = findVersionId(captured, version);
  const keyRef = versionId === undefined ? undefined : secret.versions.get(versionId)?.keyRef;
  const context = {
    secretId: name,
    versionId: version.versionId,
    versionStage: version.versionStage,
  };
  return [
    own({ operation: "GetSecretValue", context }, { named, arn, secret }),
    ...toDecrypt(call, keyRef, { arn, versionId }),
  ];
}
