// Verifies one node's audit files from first record to last, and reports the first record that was
// modified, truncated, removed, moved or inserted. A tail torn by a crash is accepted if the node
// recorded the tear when it restarted.
//
// An attacker with write access to the files can rebuild a self-consistent chain. The heads that
// the region has committed expose that: see `CommittedHead` and `RecalledHead`.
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

/** The head of a node's chain, as committed by its region. */
export interface CommittedHead extends ChainHead {
  readonly nodeId: string;
}

export interface VerifiedTrail {
  readonly records: number;
  readonly first: ChainHead | undefined;
  readonly last: ChainHead | undefined;
  /** The last record that a signature covers; 0 if there is none, or none was checked. */
  readonly signedSeq: number;
  /** The first problem found. Later records were not verified. */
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
  /** All available files, oldest first. */
  readonly files: readonly TrailText[];
  /** `part`: earlier files are stored separately. `archived`: later ones are. `older`: both. */
  readonly extent: "whole" | "part" | "archived" | "older";
  readonly heads?: readonly CommittedHead[];
  /** Absent if the region's public key is unknown. Signatures are then not checked. */
  readonly isSigned?: IsSigned | undefined;
}

export async function verifyTrail(options: VerifyOptions): Promise<VerifiedTrail> {
  const recalled: RecalledHead[] = [];
  for (const file of options.files) recalled.push(...recalledHeads(await file.read()));
  const walk = new TrailWalk(options, recalled);
  for (const [at, file] of options.files.entries()) {
    await walk.file(file, () => options.files.slice(at + 1));
    if (walk.problem !== undefined) break;
  }
  return walk.end();
}

class TrailWalk {
  readonly #options: VerifyOptions;
  /** Every head that the region is known to have committed, by sequence number. */
  readonly #committed = new Map<number, readonly ChainHead[]>();
  /** The recalled heads of restarts at which the files ended before the committed head. */
  readonly #cuts: readonly RecalledHead[];
  #records = 0;
  #first: ChainedRecord | undefined;
  #last: ChainHead | undefined;
  #signedSeq = 0;
  /** Whether a retention record accounts for the records before the first one. */
  #isBeginningKnown = false;
  problem: TrailProblem | undefined;

  constructor(options: VerifyOptions, recalled: readonly RecalledHead[]) {
    this.#options = options;
    this.#cuts = recalled.filter(({ foundSeq, seq }) => foundSeq < seq);
    for (const head of [...(options.heads ?? []), ...recalled]) {
      this.#committed.set(head.seq, [...(this.#committed.get(head.seq) ?? []), head]);
    }
  }

  async file(file: TrailText, later: () => readonly TrailText[]): Promise<void> {
    let line = 0;
    for (const each of recordLines(await file.read())) {
      line += 1;
      const cut = this.#cutHere();
      const sentence = cut ?? this.#record(each);
      if (sentence === undefined) continue;
      // A crash cannot explain the loss of committed records: they were already durable.
      if (cut === undefined && (await intactBytes(later(), file.name)) === each.start) return;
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

  /** Verifies the next line. Returns the problem, or undefined if the record is accepted. */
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

  /** Why an intact record does not belong at this position of the chain, if it does not. */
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
    const { extent } = this.#options;
    if (extent === "part" || extent === "older" || this.#isBeginningKnown) return undefined;
    const first = this.#first;
    if (first === undefined || follows(first, emptyChain(first.chainId))) return undefined;
    return {
      sentence: `the records before ${first.seq} are missing, and no retention record accounts for them`,
    };
  }

  #missingEnd(): TrailProblem | undefined {
    const { heads = [], extent } = this.#options;
    if (extent === "older" || extent === "archived") return undefined;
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

// Quotation marks are escaped inside JSON strings, so a request cannot forge this marker.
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

/** The intact length of a torn file, if the node recorded one at a restart. */
export async function intactBytes(
  later: readonly TrailText[],
  file: string,
): Promise<number | undefined> {
  for (const next of later) {
    const [line] = recordLines(await next.read());
    // A crash may tear several files, one after the other.
    if (line === undefined || readLink(line.text) === undefined) continue;
    const { eventName, additionalEventData } = JSON.parse(line.text) as TrailEvent;
    if (eventName !== "ContinueAuditTrail") return undefined;
    const { torn = [] } = additionalEventData ?? {};
    return torn.find((each) => each.file === file)?.wholeBytes;
  }
  return undefined;
}
