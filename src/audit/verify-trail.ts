// Walks the files of one node's trail from the first record to the last, and names the first that
// is not as it was written: changed, cut, taken out, moved or put in. What a crash tore is whole up
// to there if the node said so when it went on.
//
// Whoever can write to the files can also make a chain anew that holds together. Only the heads
// that the region has committed tell that it is another: see `CommittedHead` and `RecalledHead`.
import {
  emptyChain,
  follows,
  readLink,
  type ChainedRecord,
  type ChainHead,
  recordLines,
  type RecordLine,
} from "./chain.ts";
import {
  recalledHeads,
  type RecalledHead,
  isRightlySigned,
  isSignature,
  type IsSigned,
} from "./trail-signature.ts";

export interface TrailText {
  readonly name: string;
  read(): Promise<Uint8Array>;
}

/** How far a node's chain had come, by the word of its region. */
export interface CommittedHead extends ChainHead {
  readonly nodeId: string;
}

export interface VerifiedTrail {
  readonly records: number;
  readonly first: ChainHead | undefined;
  readonly last: ChainHead | undefined;
  /** The last record that a signature covers; 0 when none does, or nobody could look. */
  readonly signedSeq: number;
  /** The first thing that is wrong. What is after it has not been looked at. */
  readonly problem: TrailProblem | undefined;
}

export interface TrailProblem {
  /** Absent when a whole file, or the end of the trail, is missing. */
  readonly file?: string;
  /** The first line is 1. */
  readonly line?: number;
  readonly sentence: string;
}

export interface VerifyOptions {
  /** All files there are, the oldest first. */
  readonly files: readonly TrailText[];
  /** `part`: what was before the first file is somewhere else. `older`: and what came after. */
  readonly extent: "whole" | "part" | "older";
  readonly heads?: readonly CommittedHead[];
  /** Absent where the region's public key is not known: signatures count for nothing then. */
  readonly isSigned?: IsSigned | undefined;
}

export async function verifyTrail(options: VerifyOptions): Promise<VerifiedTrail> {
  const recalled: RecalledHead[] = [];
  for (const file of options.files) recalled.push(...recalledHeads(await file.read()));
  const walk = new TrailWalk(options, recalled);
  for (const [at, file] of options.files.entries()) {
    await walk.file(file, options.files.slice(at + 1));
    if (walk.problem !== undefined) break;
  }
  return walk.end();
}

class TrailWalk {
  readonly #options: VerifyOptions;
  /** What the region has ever been seen to have committed, by the number of the record. */
  readonly #committed = new Map<number, readonly ChainHead[]>();
  /** Of the starts at which the files held less than that. */
  readonly #cuts: readonly RecalledHead[];
  #records = 0;
  #first: ChainedRecord | undefined;
  #last: ChainHead | undefined;
  #signedSeq = 0;
  /** Whether the trail itself says that what was before its first record was removed. */
  #isBeginningKnown = false;
  problem: TrailProblem | undefined;

  constructor(options: VerifyOptions, recalled: readonly RecalledHead[]) {
    this.#options = options;
    this.#cuts = recalled.filter(({ foundSeq, seq }) => foundSeq < seq);
    for (const head of [...(options.heads ?? []), ...recalled]) {
      this.#committed.set(head.seq, [...(this.#committed.get(head.seq) ?? []), head]);
    }
  }

  async file(file: TrailText, later: readonly TrailText[]): Promise<void> {
    let line = 0;
    for (const each of recordLines(await file.read())) {
      line += 1;
      const cut = this.#cutHere();
      const sentence = cut ?? this.#record(each);
      if (sentence === undefined) continue;
      // No crash tears what the region has committed: that was on the disk.
      if (cut === undefined && (await isKnownTorn(later, file.name, each.start))) return;
      this.problem = { file: file.name, line, sentence };
      return;
    }
  }

  end(): VerifiedTrail {
    return {
      records: this.#records,
      first: this.#first,
      last: this.#last,
      signedSeq: this.#signedSeq,
      problem: this.problem ?? this.#missingBeginning() ?? this.#missingEnd(),
    };
  }

  #cutHere(): string | undefined {
    const cut = this.#cuts.find(({ foundSeq }) => foundSeq === this.#last?.seq);
    if (cut === undefined) return undefined;
    const records = `records ${cut.foundSeq + 1} to ${cut.seq}, which the region had committed,`;
    return `${records} were removed or modified before the node restarted`;
  }

  /** Says what is wrong with it. */
  #record({ text, isEnded }: RecordLine): string | undefined {
    if (!isEnded) {
      return "the file ends in the middle of a record: it was truncated, or the node crashed";
    }
    const record = readLink(text);
    if (record === undefined) {
      return `the record after ${this.#place()} was modified or is malformed`;
    }
    const misfit = this.#misfit(record) ?? this.#wrongSignature(record, text);
    if (misfit !== undefined) return misfit;
    this.#records += 1;
    this.#first ??= record;
    this.#last = record;
    if (isRemoval(text)) this.#isBeginningKnown ||= tellsOfBeginning(text, this.#first);
    return undefined;
  }

  /** Why a record that is whole does not belong there. */
  #misfit(record: ChainedRecord): string | undefined {
    const { chainId, seq, hash } = record;
    if (this.#last !== undefined && !follows(record, this.#last)) {
      if (chainId !== this.#last.chainId) return `record ${seq} belongs to another chain`;
      return `record ${seq} does not follow ${this.#place()}: records are missing, moved or replaced`;
    }
    const committed = this.#committed.get(seq) ?? [];
    if (committed.every((head) => head.chainId !== chainId || head.hash === hash)) return undefined;
    return `record ${seq} is not the one that the region committed: it was replaced`;
  }

  #wrongSignature(record: ChainedRecord, text: string): string | undefined {
    const { isSigned } = this.#options;
    if (isSigned === undefined || !isSignature(text)) return undefined;
    const { seq } = record;
    if (!isRightlySigned(record, text, isSigned)) {
      return `record ${seq} has an invalid signature: the records before it were replaced`;
    }
    this.#signedSeq = seq - 1;
    return undefined;
  }

  #place(): string {
    return this.#last === undefined ? "the beginning" : `record ${this.#last.seq}`;
  }

  #missingBeginning(): TrailProblem | undefined {
    if (this.#options.extent !== "whole" || this.#isBeginningKnown) return undefined;
    const first = this.#first;
    if (first === undefined || follows(first, emptyChain(first.chainId))) return undefined;
    return {
      sentence: `the records before ${first.seq} are missing, and no retention record accounts for them`,
    };
  }

  #missingEnd(): TrailProblem | undefined {
    const { heads = [], extent } = this.#options;
    if (extent === "older") return undefined;
    const ahead = heads.find(({ chainId, seq }) => {
      return chainId !== this.#last?.chainId || seq > this.#last.seq;
    });
    if (ahead === undefined) return undefined;
    const { chainId, seq } = ahead;
    if (chainId !== this.#last?.chainId) {
      return {
        sentence: `the region committed ${seq} records of a chain that is missing: ${chainId}`,
      };
    }
    return {
      sentence: `the region committed ${seq} records, but the audit log ends after record ${this.#last.seq}`,
    };
  }
}

// A quotation mark inside a text has a backslash before it: no request can write these.
function isRemoval(text: string): boolean {
  return text.includes('"eventName":"RemoveAuditFiles"');
}

interface TrailEvent {
  readonly eventName: string;
  readonly additionalEventData?: {
    readonly torn?: readonly { readonly file: string; readonly wholeBytes: number }[];
    readonly firstKept?: { readonly seq: number; readonly prev: string };
  };
}

function tellsOfBeginning(text: string, first: ChainedRecord): boolean {
  const { firstKept } = (JSON.parse(text) as TrailEvent).additionalEventData ?? {};
  return firstKept?.seq === first.seq && firstKept.prev === first.prev;
}

/**
 * Whether the node itself found, when it went on, that the file is whole up to there and no more.
 */
async function isKnownTorn(
  later: readonly TrailText[],
  file: string,
  wholeBytes: number,
): Promise<boolean> {
  for (const next of later) {
    const [line] = recordLines(await next.read());
    // A crash may tear several files, one after the other.
    if (line === undefined || readLink(line.text) === undefined) continue;
    const { eventName, additionalEventData } = JSON.parse(line.text) as TrailEvent;
    if (eventName !== "ContinueAuditTrail") return false;
    const { torn = [] } = additionalEventData ?? {};
    return torn.some((each) => each.file === file && each.wholeBytes === wholeBytes);
  }
  return false;
}
