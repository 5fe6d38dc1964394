// Caches what is computed from records. An entry knows the revision of each record that it was made
// from, so a change rebuilds only the entries that read the changed record.
import { LruCache } from "../../../base/lru-cache.ts";
import type { RecordPlace } from "../../machine/record-place.ts";
import type { StateView } from "../../machine/state-view.ts";

/** Reading through it makes the record a source of the entry that is being computed. */
export type TrackedView = Pick<StateView, "record">;

interface Source extends RecordPlace {
  /** 0 if the record did not exist. */
  readonly revision: number;
}

interface Entry<Value> {
  readonly value: Value;
  readonly sources: readonly Source[];
  /** The region's record revision when the sources were last found unchanged. */
  validAt: number;
}

export type Cached<Value> = (key: string, compute: (view: TrackedView) => Value) => Value;

export class RecordCache {
  readonly #view: () => Pick<StateView, "record" | "counters">;
  /** The sources of the entry that is being computed. It inherits those of the entries it uses. */
  #sources: Source[] | undefined;

  constructor(view: () => Pick<StateView, "record" | "counters">) {
    this.#view = view;
  }

  /** A cache for one kind of value. Journal records have no revision, and must not be read. */
  section<Value>(limit: number): Cached<Value> {
    const entries = new LruCache<string, Entry<Value>>(limit);
    return (key, compute) => {
      const revision = this.#view().counters().recordRevision ?? 0;
      let entry = entries.get(key);
      if (entry === undefined || !this.#isValid(entry, revision)) {
        entry = this.#compute(compute, revision);
        entries.set(key, entry);
      }
      this.#sources?.push(...entry.sources);
      return entry.value;
    };
  }

  #isValid(entry: Entry<unknown>, revision: number): boolean {
    if (entry.validAt === revision) return true;
    const view = this.#view();
    if (entry.sources.some((each) => (view.record(each)?.revision ?? 0) !== each.revision)) {
      return false;
    }
    entry.validAt = revision;
    return true;
  }

  #compute<Value>(compute: (view: TrackedView) => Value, validAt: number): Entry<Value> {
    const [outer, sources]: [Source[] | undefined, Source[]] = [this.#sources, []];
    const record: TrackedView["record"] = ({ table, id }) => {
      const found = this.#view().record({ table, id });
      sources.push({ table, id, revision: found?.revision ?? 0 });
      return found;
    };
    this.#sources = sources;
    try {
      return { value: compute({ record }), sources, validAt };
    } finally {
      this.#sources = outer;
    }
  }
}
