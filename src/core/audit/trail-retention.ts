// Applies retention-plan.ts to a node's audit directory.
import { assert } from "../../base/assert.ts";
import type { AuditTrail, Removal } from "./audit-trail.ts";
import { readLink, recordLines } from "./chain.ts";
import {
  planRetention,
  type AuditDisk,
  type RetentionLimits,
  type StoredFile,
} from "./retention-plan.ts";
import { filesOfNode, parseTrailFileName } from "./trail-files.ts";
import type { TrailFolder } from "./trail-writer.ts";

export interface TrailRetentionDeps {
  readonly folder: TrailFolder;
  readonly nodeId: string;
  readonly limits: RetentionLimits;
  readonly measureDisk: () => Promise<AuditDisk>;
  readonly onRemoved: (files: readonly string[]) => void;
}

type Trail = Pick<AuditTrail, "isWritable" | "limitFileBytes" | "recordRemoval">;

/** It holds the removal that made room for a start, until that is in the log. */
const unrecordedFile = "unrecorded-removal.json";

export class TrailRetention {
  readonly #deps: TrailRetentionDeps;
  readonly #destinations: (() => number)[] = [];
  /** The sizes of the closed files, by name. They no longer change. */
  #sizes = new Map<string, number>();
  /** A removal that is recorded, but that has failed. It is repeated without another record. */
  #unfinished: Removal | undefined;
  #oldest: { readonly file: string; readonly at: number } | undefined;
  #foreignBytes = 0;

  constructor(deps: TrailRetentionDeps) {
    this.#deps = deps;
  }

  /** Registers an archive or a collector. `firstAwaited` returns the oldest file that it needs. */
  spareFor(firstAwaited: () => number): void {
    this.#destinations.push(firstAwaited);
  }

  /** The time of the oldest record, in epoch milliseconds. Undefined until `apply` has read it. */
  get coveredSince(): number | undefined {
    return this.#oldest?.at;
  }

  /**
   * The size of other node IDs' files in the directory, as after a machine has joined again. They
   * are never deleted here: they may be the only copy of a removed node's log, or belong to a
   * running node that shares the directory.
   */
  get foreignBytes(): number {
    return this.#foreignBytes;
  }

  /** Rejects with a system error if the directory cannot be read, or a file cannot be deleted. */
  async apply(trail: Trail): Promise<void> {
    const { limits, measureDisk } = this.#deps;
    if (this.#unfinished !== undefined) await this.#remove(this.#unfinished);
    await this.#recordSavedRemoval(trail);
    const files = await this.#listFiles();
    const firstAwaited = Math.min(...this.#destinations.map((awaited) => awaited()));
    const disk = await measureDisk();
    const { fileBytes, surplus } = planRetention({ files, limits, disk, firstAwaited });
    trail.limitFileBytes(fileBytes);
    const kept = files.slice(surplus.length);
    if (surplus.length > 0) {
      const removal = await this.#describeRemoval(surplus, kept);
      await trail.recordRemoval(removal);
      await this.#remove(removal);
    }
    await this.#noteOldest(kept);
    this.#foreignBytes = await this.#measureForeignFiles();
  }

  /**
   * The database cannot open on a full disk, and the log opens only after the database. So this
   * deletes the files that the log needs to continue. It deletes no others, because no destination
   * has said yet which ones it awaits.
   *
   * The start may still fail, and files that are missing without a record look like tampering. So
   * the removal is saved in the space that it has freed, and the next `apply` records it.
   */
  async makeRoomToStart(): Promise<void> {
    const files = await this.#listFiles();
    const limits = { ...this.#deps.limits, keptBytes: Infinity };
    const disk = await this.#deps.measureDisk();
    const { surplus } = planRetention({ files, limits, disk, firstAwaited: 0 });
    if (surplus.length === 0) return;
    const earlier = await this.#readUnrecorded();
    const removal = await this.#describeRemoval(surplus, files.slice(surplus.length));
    await this.#remove(removal);
    await this.#saveUnrecorded({
      ...removal,
      files: [...(earlier?.files ?? []), ...removal.files],
    });
  }

  async #recordSavedRemoval(trail: Trail): Promise<void> {
    const removal = await this.#readUnrecorded();
    if (removal === undefined || !trail.isWritable) return;
    await trail.recordRemoval(removal);
    await this.#deps.folder.remove(unrecordedFile);
  }

  async #saveUnrecorded(removal: Removal): Promise<void> {
    const file = await this.#deps.folder.open(unrecordedFile, 0);
    try {
      await file.append(Buffer.from(JSON.stringify(removal)));
    } finally {
      await file.close();
    }
  }

  async #readUnrecorded(): Promise<Removal | undefined> {
    const { folder } = this.#deps;
    if (!(await folder.names()).includes(unrecordedFile)) return undefined;
    const text = Buffer.from(await folder.read(unrecordedFile)).toString();
    try {
      return JSON.parse(text) as Removal;
    } catch {
      // A crash cut the file short. The log then shows the missing files as unexplained.
      await folder.remove(unrecordedFile);
      return undefined;
    }
  }

  async #listFiles(): Promise<StoredFile[]> {
    const { folder, nodeId } = this.#deps;
    const files: StoredFile[] = [];
    for (const name of filesOfNode(nodeId, await folder.names())) {
      const parsed = parseTrailFileName(name);
      assert(parsed !== undefined, "an audit file has a number");
      const bytes = this.#sizes.get(name) ?? (await folder.sizeOf(name));
      files.push({ name, number: parsed.number, bytes });
    }
    this.#sizes = new Map(files.slice(0, -1).map(({ name, bytes }) => [name, bytes]));
    return files;
  }

  async #measureForeignFiles(): Promise<number> {
    const { folder, nodeId } = this.#deps;
    let bytes = 0;
    for (const name of await folder.names()) {
      const owner = parseTrailFileName(name)?.nodeId;
      if (owner === undefined || owner === nodeId) continue;
      // The operator or the file's own node may remove it at any moment.
      bytes += await folder.sizeOf(name).catch(() => 0);
    }
    return bytes;
  }

  async #describeRemoval(
    surplus: readonly StoredFile[],
    kept: readonly StoredFile[],
  ): Promise<Removal> {
    const files = surplus.map(({ name }) => name);
    const first = await this.#findFirstRecord(kept);
    if (first === undefined) return { files };
    const { chainId, seq, prev } = first.link;
    return { files, firstKept: { chainId, seq, prev } };
  }

  async #remove(removal: Removal): Promise<void> {
    this.#unfinished = removal;
    for (const name of removal.files) await this.#deps.folder.remove(name);
    this.#unfinished = undefined;
    this.#deps.onRemoved(removal.files);
  }

  async #noteOldest(files: readonly StoredFile[]): Promise<void> {
    const file = files[0]?.name;
    if (file === undefined || file === this.#oldest?.file) return;
    const first = await this.#findFirstRecord(files);
    if (first === undefined) return;
    const { eventTime } = JSON.parse(first.text) as { readonly eventTime: string };
    this.#oldest = { file, at: Date.parse(eventTime) };
  }

  /** A crash can leave a file that is empty, or that has only a part of a record. */
  async #findFirstRecord(files: readonly StoredFile[]) {
    for (const { name } of files) {
      const [line] = recordLines(await this.#deps.folder.readFirstLine(name));
      const link = line?.isEnded === true ? readLink(line.text) : undefined;
      if (line !== undefined && link !== undefined) return { text: line.text, link };
    }
    return undefined;
  }
}
