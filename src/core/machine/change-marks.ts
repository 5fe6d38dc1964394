// Tells a cache whether anything that it has read may have changed, without reading it again. Names
// share a fixed number of slots, so a collision reports a change that did not happen, and no change
// is ever missed. Nothing here is stored or replicated.
import { purgedTable } from "./history.ts";
import { isJournal } from "./journal.ts";
import type { RowChange } from "./state-view.ts";
import { definedFolder } from "../../contract/environment-definition.ts";
import { hasStoredValue } from "../secrets/owning-service.ts";

const slots = 65_536;
const slash = 47;

/** A region writes these for each change that it receives. No cached read depends on them. */
const progressTables: ReadonlySet<string> = new Set(["region-announcement", "region-cursor"]);

/** One step of FNV-1a. */
function mixed(hash: number, code: number): number {
  return Math.imul(hash ^ code, 16_777_619);
}

function slotOf(hash: number): number {
  return (hash ^ (hash >>> 16)) & (slots - 1);
}

function hasLaterMark(
  marks: Float64Array | undefined,
  sources: readonly string[],
  since: number,
): boolean {
  return sources.some((source) => {
    let hash = 1;
    for (let at = 0; at < source.length; at += 1) hash = mixed(hash, source.charCodeAt(at));
    return (marks?.[slotOf(hash)] ?? Infinity) > since;
  });
}

export class ChangeMarks {
  /** The mark of the last change of each name and folder. A state that no cache reads has none. */
  #changedAt: Float64Array | undefined;
  /** This table leaves out the dates of reads. Only a state that a sync watches has it. */
  #writtenAt: Float64Array | undefined;
  #replacedAt = 0;
  /** The mark of the last change that concerns more than one secret, such as that of a record. */
  allChangedAt = 0;
  #last = 0;
  /** Rises whenever the definition of any environment may have changed. */
  definitions = 0;
  /**
   * Rises whenever a further environment may have become protected, or a leased secret may have got
   * another superuser, on which the protected environments that use it then depend.
   */
  protections = 0;

  /** Take it before the first read. */
  mark(): number {
    this.#changedAt ??= new Float64Array(slots);
    return this.#last;
  }

  /** `sources` are folders with their final slash, and names of secrets, which need not exist. */
  hasChanged(sources: readonly string[], since: number): boolean {
    if (since === this.#last) return false;
    return this.allChangedAt > since || hasLaterMark(this.#changedAt, sources, since);
  }

  /** Returns a mark for `wasWritten`. */
  markWrites(): number {
    this.#writtenAt ??= new Float64Array(slots);
    return this.mark();
  }

  /** Unlike `hasChanged`, this ignores the dates of reads, and changes of access and of keys. */
  wasWritten(sources: readonly string[], since: number): boolean {
    if (since === this.#last) return false;
    return this.#replacedAt > since || hasLaterMark(this.#writtenAt, sources, since);
  }

  /** A value, an index entry and an event change only together with their secret's row. */
  note(change: RowChange): void {
    if (change.row === "secret" && definedFolder(change.name) !== undefined) {
      this.definitions += 1;
      if (change.record?.definition?.isProtected) this.protections += 1;
    }
    if (change.row === "secret" && change.record && !hasStoredValue(change.record)) {
      this.protections += 1;
    }
    if (change.row === "secret" && change.changesOnlyReadDates) {
      this.#noteName(change.name, undefined);
    } else if (change.row === "secret" || change.row === "policy") {
      this.#noteName(change.name, this.#writtenAt);
    } else if (change.row === "record") {
      const { table, id } = change.place;
      if (table === purgedTable) this.#noteName(id, this.#writtenAt);
      else if (!isJournal(table) && !progressTables.has(table)) this.noteAll();
    } else if (
      change.row === "keyring" ||
      change.row === "member" ||
      change.row === "configuration"
    ) {
      this.noteAll();
    }
  }

  /** Notes that the whole state was replaced, for example by a snapshot. */
  noteNewState(): void {
    this.definitions += 1;
    this.protections += 1;
    this.noteAll();
    this.#replacedAt = this.#last;
  }

  noteAll(): void {
    this.#last += 1;
    this.allChangedAt = this.#last;
  }

  #noteName(name: string, writtenAt: Float64Array | undefined): void {
    if (this.#changedAt === undefined) return;
    this.#last += 1;
    for (let at = 0, hash = 1; at < name.length; at += 1) {
      const code = name.charCodeAt(at);
      hash = mixed(hash, code);
      if (code !== slash && at !== name.length - 1) continue;
      this.#changedAt[slotOf(hash)] = this.#last;
      if (writtenAt !== undefined) writtenAt[slotOf(hash)] = this.#last;
    }
  }
}
