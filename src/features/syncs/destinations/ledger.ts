// The ledger is a destination's own record of what a sync has written there. It is one line of
// text, in the characters that an AWS tag allows:
//
//   holdfast-1 sync=4f0c… region=us-east-1 epoch=1 date=1767225600000 PORT:9b1e…:mjv3k2o0
//
// This is a stored format. A release that cannot parse a ledger treats it as another sync's.

/** The writer is a sync in one region, during one epoch of that region's identities. */
export interface Writer {
  readonly sync: string;
  readonly region: string;
  readonly epoch: number;
}

export interface Written {
  /** Identifies the value's versions. For AWS, which stores no digest, it is the value itself. */
  readonly digest: string;
  /** The destination's own mark of the last change, or `pending`. */
  readonly stamp: string;
}

export interface Ledger extends Writer {
  /** The environment's date of change as of the last write. It rises with each write. */
  readonly date: number;
  /** The writer has taken over, and has yet to show that it undoes nothing. */
  readonly isNew: boolean;
  readonly names: ReadonlyMap<string, Written>;
}

/** The stamp of a name whose write may or may not have taken effect. */
export const pending = "pending";

export function isSameWriter(one: Writer, other: Writer | undefined): boolean {
  return one.sync === other?.sync && one.region === other.region && one.epoch === other.epoch;
}

/** The region's name breaks a tie, as it does for the identities themselves. */
export function isLater(one: Writer, other: Writer): boolean {
  return one.epoch === other.epoch ? one.region > other.region : one.epoch > other.epoch;
}

const header =
  /^holdfast-1 sync=(\w{1,32}) region=([\w-]{1,64}) epoch=(\d{1,15}) date=(\d{1,15})( new)?(?= |$)/;

export function formatLedger({ sync, region, epoch, date, isNew, names }: Ledger): string {
  const entries = Array.from(names, ([name, { digest, stamp }]) => `${name}:${digest}:${stamp}`);
  const fields = `holdfast-1 sync=${sync} region=${region} epoch=${epoch} date=${date}`;
  return [fields, ...(isNew ? ["new"] : []), ...entries.sort()].join(" ");
}

export function parseLedger(text: string | undefined): Ledger | undefined {
  if (text === undefined) return undefined;
  const [start, sync, region, epoch, date, isNew] = header.exec(text) ?? [];
  if (start === undefined || !sync || !region) return undefined;
  const names = new Map<string, Written>();
  for (const entry of text.slice(start.length).split(" ").slice(1)) {
    const [, name, digest, stamp] = /^(\w{1,256}):(\w{1,32}):(\w{1,32})$/.exec(entry) ?? [];
    if (!name || !digest || !stamp) return undefined;
    names.set(name, { digest, stamp });
  }
  return { sync, region, epoch: Number(epoch), date: Number(date), isNew: Boolean(isNew), names };
}

/** Turns a destination's date of change into a stamp. */
export function toStamp(time: number): string {
  return Math.floor(time).toString(36);
}
