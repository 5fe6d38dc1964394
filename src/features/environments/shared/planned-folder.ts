// Holds a folder's secrets both as they were listed and as a plan would leave them.
//
// The planner in changes.ts edits this in-memory copy, and `toChanges` turns the difference into a
// batch. The batch has one change for each edited secret. For example, setting DB_HOST and removing
// DB_PORT gives a single update of the JSON secret `shop/dev/db`.
import { assert } from "../../../base/assert.ts";
import { withField } from "../../../base/json-object.ts";
import { plainTag } from "../../../contract/sensitive.ts";
import type { SecretChange } from "../../../generated/public-contract.ts";
import { isSameValue, type Value } from "../../../contract/secret-value.ts";
import type { Protection } from "./changes.ts";
import {
  hasVariables,
  maxSecretsInFolder,
  type Content,
  type Folder,
  type FolderSecret,
} from "./variables.ts";
import { without } from "../../../base/objects.ts";

export class PlannedFolder {
  readonly prefix: string;
  readonly definition: Folder["definition"];
  readonly #before: ReadonlyMap<string, FolderSecret>;
  /** A secret that the plan has not edited is the same object here as in `#before`. */
  readonly #after: Map<string, FolderSecret>;
  readonly #metadata = new Map<string, Protection>();
  /**
   * Counts the secrets in `#after` that set variables. The folder's limit applies only to those.
   */
  #count: number;

  constructor({ prefix, secrets, definition }: Folder) {
    this.prefix = prefix;
    this.definition = definition;
    this.#before = new Map(secrets.map((secret) => [secret.name, secret]));
    this.#after = new Map(this.#before);
    this.#count = secrets.filter(hasVariables).length;
  }

  get isFull(): boolean {
    return this.#count >= maxSecretsInFolder;
  }

  wasListed(name: string): boolean {
    return this.#before.has(name);
  }

  has(name: string): boolean {
    return this.#after.has(name);
  }

  /** Returns the planned state of a secret. A secret that does not exist yet has only a name. */
  get(name: string): FolderSecret {
    return this.#after.get(name) ?? { name, mark: undefined };
  }

  put(secret: FolderSecret): void {
    if (hasVariables(this.get(secret.name))) this.#count -= 1;
    if (hasVariables(secret)) this.#count += 1;
    this.#after.set(secret.name, secret);
  }

  /** Removes one key of a JSON secret, or deletes the whole secret if `key` is undefined. */
  remove(name: string, key: string | undefined): void {
    const secret = this.get(name);
    if (key !== undefined && typeof secret.value === "string") {
      this.put({ ...secret, value: withField(secret.value, key, undefined), isDeleted: false });
    } else {
      this.put({ ...secret, value: undefined, isDeleted: true });
    }
  }

  /** Adds metadata to the change of a secret. The caller must also `put` that secret. */
  setMetadata(name: string, metadata: Protection): void {
    this.#metadata.set(name, metadata);
  }

  /**
   * Works like `setMetadata`, except that an absent `kmsKeyId` selects the default encryption key.
   */
  setProtection(name: string, protection: Protection): void {
    // A change without `kmsKeyId` leaves an existing or restored secret on its present encryption
    // key. To move such a secret to the default key, the change must pass the empty string.
    const defaultKey = this.#before.get(name)?.kmsKeyId === undefined ? undefined : "";
    this.setMetadata(name, { ...protection, kmsKeyId: protection.kmsKeyId ?? defaultKey });
  }

  /**
   * Returns the encryption keys of the listed secrets, with the most common key first. An undefined
   * entry stands for the default key.
   */
  keysByFrequency(): (string | undefined)[] {
    const counts = new Map<string | undefined, number>();
    for (const { kmsKeyId } of [...this.#before.values()].filter(hasVariables)) {
      counts.set(kmsKeyId, (counts.get(kmsKeyId) ?? 0) + 1);
    }
    const sorted = [...counts].sort(([, one], [, other]) => other - one);
    return sorted.map(([kmsKeyId]) => kmsKeyId);
  }

  toFolder(): Folder {
    return { prefix: this.prefix, definition: this.definition, secrets: [...this.#after.values()] };
  }

  toChanges(): SecretChange[] {
    const edited = [...this.#after.values()].filter((each) => each !== this.#before.get(each.name));
    return edited.map((after) => {
      const change = changeBetween(this.#before.get(after.name), after);
      const metadata = this.#metadata.get(after.name);
      if (metadata === undefined) return change;
      const tags = [...(metadata.tags ?? []), ...(change.tags ?? [])];
      const removed = [...(metadata.removeTagKeys ?? []), ...(change.removeTagKeys ?? [])];
      // A new secret has no tag to lose.
      const removeTagKeys = change.action === "update" ? removed : undefined;
      return {
        ...change,
        ...without(metadata, "removeTagKeys"),
        tags,
        ...(removeTagKeys && { removeTagKeys }),
      };
    });
  }
}

function changeBetween(before: FolderSecret | undefined, after: FolderSecret): SecretChange {
  const { name, value, mark, kmsKeyId } = after;
  // As `expectedVersionId`, the empty string requires that the secret has no current version.
  const expectedVersionId = before?.versionId ?? "";
  if (after.isDeleted === true) return { name, action: "delete", expectedVersionId };
  const hasNewMark = mark !== undefined && mark !== before?.mark;
  const tags = hasNewMark ? [{ key: plainTag, value: mark }] : [];
  // Only the metadata of a secret that was not read can change.
  if (value === undefined) {
    assert(before !== undefined, "a new secret has a value");
    return { name, action: "update", expectedVersionId, ...(hasNewMark && { tags }) };
  }

  const version = storedValue(value);
  if (before === undefined) return { name, action: "create", versions: [version], tags, kmsKeyId };

  const keepsValue = before.value !== undefined && isSameValue(storedValue(before.value), version);
  const losesMark = mark === undefined && before.mark !== undefined;
  return {
    name,
    action: "update",
    expectedVersionId,
    restore: before.isDeleted === true || undefined,
    versions: keepsValue ? [] : [version],
    tags,
    removeTagKeys: losesMark ? [plainTag] : [],
  };
}

export function storedValue(content: Content): Value {
  return typeof content === "string" ? { secretString: content } : { secretBinary: content };
}
