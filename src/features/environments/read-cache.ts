// Holds snapshots and encrypted responses, each for as long as its sources are unchanged.
import { Deserializer, Serializer } from "node:v8";
import { LruCache } from "../../base/lru-cache.ts";
import { Plaintext } from "../../base/plaintext.ts";
import { CacheCipher } from "../../core/crypto/cache-cipher.ts";
import type { RequestSubject } from "../../core/services/authorization/caller.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { Snapshot } from "./snapshot.ts";

/** Listed in docs/reference/limits.md. */
export const maxCacheBytes = 32 * 1024 * 1024;

/** An entry is valid while none of its sources has changed since its mark. */
export interface Validity {
  readonly mark: number;
  readonly sources: readonly string[];
}

interface Content {
  readonly snapshot?: Snapshot;
  /** The condition keys that the last read with these policies consulted. */
  readonly conditionKeys?: readonly string[];
  readonly encrypted?: Uint8Array;
  readonly reads?: RequestSubject["reads"];
}

type Entry = Validity & Content & { readonly bytes: number };

export class ReadCache {
  readonly #entries = new LruCache<string, Entry>(maxCacheBytes, {
    weightOf: ({ bytes }) => bytes,
    onForgotten: ({ bytes }) => void (this.bytes -= bytes),
  });
  #cipher: CacheCipher | undefined;
  bytes = 0;
  hits = 0;
  misses = 0;

  get({ deps }: OperationCall, key: string): Entry | undefined {
    const entry = this.#entries.get(key);
    const { view } = deps.group;
    if (entry && view.isIndexComplete() && !view.changes.hasChanged(entry.sources, entry.mark)) {
      return entry;
    }
    this.#entries.delete(key);
    return undefined;
  }

  set(call: OperationCall, key: string, { mark, sources }: Validity, content: Content): void {
    this.#cipherOf(call);
    const bytes = 2 * (key.length + sources.join().length) + sizeOf(content);
    if (bytes > maxCacheBytes / 4) return;
    this.bytes += bytes;
    this.#entries.set(key, { mark, sources, bytes, ...content });
  }

  encrypt(call: OperationCall, response: object): Uint8Array {
    const serializer = new Serializer();
    serializer.writeHeader();
    serializer.writeValue(response);
    using plaintext = Plaintext.take(serializer.releaseBuffer());
    return this.#cipherOf(call).encrypt(plaintext);
  }

  /** Unlike `deserialize`, this copies binary values out of the plaintext, which is wiped. */
  decrypt(call: OperationCall, encrypted: Uint8Array): unknown {
    using plaintext = this.#cipherOf(call).decrypt(encrypted);
    const deserializer = new Deserializer(plaintext.reveal());
    deserializer.readHeader();
    return deserializer.readValue();
  }

  /** Throws `node_locked`. Sealing the node wipes the key and every entry. */
  #cipherOf({ keyring, deps }: OperationCall): CacheCipher {
    if (this.#cipher === undefined) keyring.attach(this);
    return (this.#cipher ??= new CacheCipher(deps.entropy));
  }

  [Symbol.dispose](): void {
    this.#cipher?.[Symbol.dispose]();
    this.#cipher = undefined;
    this.#entries.clear();
  }
}

/** An estimate. A snapshot counts its records, which the store's own cache may have dropped. */
function sizeOf({ snapshot, conditionKeys = [], encrypted, reads = [] }: Content): number {
  const { folders = [], used = new Map<string, undefined>(), inner = [] } = snapshot ?? {};
  let bytes = 500 + conditionKeys.join().length + (encrypted?.length ?? 0);
  for (const { arn } of reads) bytes += 200 + 2 * arn.length;
  for (const secret of [
    ...folders.flatMap((each) => [each.definedBy, ...each.members]),
    ...used.values(),
    ...inner,
  ]) {
    const { arn = "", description = "", versions, tags = [] } = secret ?? {};
    bytes +=
      1_000 + 2 * (arn.length + description.length) + 400 * ((versions?.size ?? 0) + tags.length);
  }
  return bytes;
}
