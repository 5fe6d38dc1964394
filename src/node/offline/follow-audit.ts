// Shows what is written to audit trails while it is written, until somebody has seen enough.
import { readdirSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { filesOfNode, parseTrailFileName, trailFileName } from "../../audit/trail-files.ts";
import type { FollowAuditOrder } from "../../contract/local/offline-order.ts";
import { printOut } from "../../base/terminal.ts";
import { eventsIn, lineOf, newest, type FoundEvent } from "./search-audit.ts";
import { findTrails } from "./trail-files.ts";

const lookMs = 250;
/** Read at a time: a trail may have grown by much while nobody looked. */
const readBytes = 1_048_576;
const newline = 0x0a;

/** Resolves when nobody looks any more. */
export async function followAudit(
  { paths, limit }: FollowAuditOrder,
  form: "json" | "text",
): Promise<undefined> {
  let isEnded = false;
  const end = (): void => {
    isEnded = true;
  };
  process.once("SIGINT", end);
  // Such as `| head`, which has seen enough.
  process.stdout.on("error", end);
  // Nor is anybody there to see it when the command line was killed.
  const parent = process.ppid;
  await follow({ paths, limit, isEnded: () => isEnded || process.ppid !== parent }, (event) => {
    void printOut(`${form === "json" ? JSON.stringify(event) : lineOf(event)}\n`);
  });
}

interface Following extends Pick<FollowAuditOrder, "paths" | "limit"> {
  readonly isEnded: () => boolean;
}

/** Throws `OfflineRefusal` where there is no trail. */
export async function follow(
  { paths, limit, isEnded }: Following,
  show: (event: FoundEvent) => void,
): Promise<void> {
  const trails = findTrails(paths).map((found) => new GrowingTrail(found.folder, found.nodeId));
  let before: readonly FoundEvent[] = [];
  for (const trail of trails) {
    for await (const event of trail.added()) before = newest([...before, event], limit);
  }
  before.forEach(show);
  while (!isEnded()) {
    for (const trail of trails) for await (const event of trail.added()) show(event);
    await pause(lookMs);
  }
}

/** The trail of one node, and how far it was read. */
class GrowingTrail {
  readonly #folder: string;
  readonly #nodeId: string;
  /** Of the file that is read; 0 before the first. */
  #number = 0;
  #offset = 0;

  /** Begins with the last two files: what is older is for a search. */
  constructor(folder: string, nodeId: string) {
    this.#folder = folder;
    this.#nodeId = nodeId;
    this.#number = this.#numbers().at(-3) ?? 0;
    this.#offset = Infinity;
  }

  /** What was written since the last time. */
  async *added(): AsyncGenerator<FoundEvent> {
    for (;;) {
      // Seen before the last look into the file that is before it: nothing comes after that.
      const next = this.#next();
      if (this.#offset < Infinity) yield* this.#rest();
      if (next === undefined) return;
      this.#number = next;
      this.#offset = 0;
    }
  }

  /** The number of the file after the one that is read. */
  #next(): number | undefined {
    return this.#numbers().find((number) => number > this.#number);
  }

  #numbers(): readonly number[] {
    const names = filesOfNode(this.#nodeId, readdirSync(this.#folder));
    return names.map((name) => parseTrailFileName(name)?.number ?? 0);
  }

  async *#rest(): AsyncGenerator<FoundEvent> {
    const name = trailFileName({ nodeId: this.#nodeId, number: this.#number });
    const file = await open(join(this.#folder, name));
    try {
      const bytes = new Uint8Array(readBytes);
      for (;;) {
        const { bytesRead } = await file.read(bytes, 0, readBytes, this.#offset);
        const whole = bytes.subarray(0, bytes.lastIndexOf(newline, bytesRead - 1) + 1);
        if (bytesRead === 0 || whole.length === 0) return;
        this.#offset += whole.length;
        yield* eventsIn(whole);
      }
    } finally {
      await file.close();
    }
  }
}
