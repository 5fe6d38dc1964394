// The ledger at Vercel. Every variable there enters the builds, so each copy's comment has the
// ledger's header and that copy's digest, which change together with its value:
//
//   Written by the Holdfast sync web of shop/: holdfast-1 sync=4f0c… copy:9b1e…:pending (4f0c…)
//
// Writing a stamp into a comment would change that stamp, so the region remembers the stamps. After
// a failover they are all pending, and the new writer writes each copy once.
//
// Below feature level 20 the ledger is also the variable HOLDFAST_SYNC. While that exists, the
// ledger in the comments is ignored.
import { ledgerName, type Observation, type Target } from "./destination.ts";
import {
  formatLedger,
  isLater,
  isSameWriter,
  parseLedger,
  pending,
  type Ledger,
  type Writer,
} from "./ledger.ts";

interface Row {
  readonly key: string;
  readonly type: string;
  readonly stamp: string;
  readonly value?: string | undefined;
  readonly comment?: string | undefined;
}

/** Stands for the name in a comment's ledger, because a comment has at most 500 characters. */
const copy = "copy";
/** No version has this digest. */
const unknown = "0";

export function formatComment({ title, writer }: Target, ledger?: Ledger, name = ""): string {
  const digest = ledger?.names.get(name)?.digest ?? unknown;
  const names = new Map([[copy, { digest, stamp: pending }]]);
  const record = ledger ? `: ${formatLedger({ ...ledger, names })}` : "";
  return `Written by the Holdfast ${title.slice(0, 250)}${record} (${writer.sync})`;
}

export function parseComment(comment = ""): Ledger | undefined {
  return parseLedger(/: (holdfast-1 [^(]*) \(\w+\)$/.exec(comment)?.[1]);
}

/** A variable without the sync's ID in its comment is foreign. */
export function isMarked({ comment }: Pick<Row, "comment">, { sync }: Writer): boolean {
  return comment?.endsWith(`(${sync})`) === true;
}

export function readLedger(
  target: Target,
  rows: readonly Row[],
  remembered: Ledger | undefined,
): Pick<Observation, "text" | "ledger"> {
  const variable = rows.find(({ key }) => key === ledgerName);
  const copies = rows.filter((row) => row !== variable);
  const own = copies.filter((row) => isMarked(row, target.writer) && !isOverruled(row, target));
  // A missing copy stays in the ledger, so that its deletion counts as an edit.
  const foreign = new Set(copies.filter((row) => !own.includes(row)).map(({ key }) => key));
  // A team's policy can make the variable sensitive, and so unreadable.
  const isReadable = variable?.type === "plain";
  const stored = isReadable ? parseLedger(variable.value) : joinComments(target, own, remembered);
  const names = new Map([...(stored?.names ?? [])].filter(([name]) => !foreign.has(name)));
  const ledger = stored && { ...stored, names };
  const text = isReadable ? String(variable.value) : ledger && formatLedger(ledger);
  // The suffix makes the pass call `saveLedger`, which deletes HOLDFAST_SYNC.
  const isLeftOver = text !== undefined && variable !== undefined && !target.keepsLedgerVariable;
  return { text: isLeftOver ? `${text} ${ledgerName}` : text, ledger };
}

/** An owner has adopted this copy from a later writer, whose region no longer exists. */
function isOverruled({ key, stamp, comment }: Row, { writer, adopted }: Target): boolean {
  const record = parseComment(comment);
  return record !== undefined && isLater(record, writer) && adopted.get(key) === stamp;
}

function joinComments(
  { writer }: Target,
  rows: readonly Row[],
  remembered: Ledger | undefined,
): Ledger | undefined {
  const names = new Map(isSameWriter(writer, remembered) ? remembered?.names : []);
  let last: Ledger | undefined;
  let date = 0;
  for (const { key, comment } of rows) {
    const record = parseComment(comment);
    const digest = record?.names.get(copy)?.digest ?? unknown;
    if (names.get(key)?.digest !== digest) names.set(key, { digest, stamp: pending });
    if (record === undefined) continue;
    if (!last || (isSameWriter(record, last) ? record.date > last.date : isLater(record, last))) {
      last = record;
    }
    date = Math.max(date, record.date);
  }
  return last ? { ...last, date, names } : remembered && { ...remembered, names };
}
