// The words for a change of an environment, in the command line, the console and a CSV file.
import { csvText } from "../../../contract/csv.ts";
import { definedFolder } from "../../../contract/environment-definition.ts";
import type { ChangedItem, EnvironmentChange } from "../../../generated/public-contract.ts";

interface Wording {
  /** This is the environment's own folder. A change in any other names its folder. */
  readonly home: string;
  readonly arrow: "->" | "→";
}

interface Facts {
  readonly name: string;
  readonly item: ChangedItem;
  /** This is the setting's old and new value, as far as they are shown. */
  readonly values: string;
  readonly year: number;
}

const withValues = (text: string, { values }: Facts): string =>
  values === "" ? text : `${text} (${values})`;

const sentences: Readonly<Partial<Record<string, (facts: Facts) => string>>> = {
  added: (facts) => withValues(`${facts.name} added`, facts),
  changed: (facts) =>
    facts.item.before !== undefined && facts.item.after !== undefined
      ? `${facts.name}: ${facts.values}`
      : withValues(`${facts.name} changed`, facts),
  rewritten: ({ name }) => `${name} written again unchanged`,
  rotated: ({ name }) => `${name} rotated`,
  removed: ({ name }) => `${name} removed`,
  renamed: ({ name, item }) => `${item.renamedFrom} renamed to ${name}`,
  restored: (facts) => withValues(`${facts.name} restored`, facts),
  overridden: (facts) => withValues(`${facts.name} overridden`, facts),
  inherited: (facts) => withValues(`${facts.name} inherited again`, facts),
  followed: ({ name, item }) => `${name} changed with ${baseName(item)}`,
  expiry: ({ name, item, year }) => `${name} expires on ${formatDay(String(item.after), year)}`,
  expiry_removed: ({ name }) => `${name} no longer expires`,
  expiry_changed: ({ name }) => `the expiry date of ${name} changed`,
  marked: ({ name }) => `${name} marked as a setting`,
  unmarked: ({ name }) => `${name} no longer marked as a setting`,
  mark_changed: ({ name }) => `${name} marked or unmarked as a setting`,
  description: ({ name }) => `the note on ${name} changed`,
  key: ({ name }) => `the encryption key of ${name} changed`,
  defined: () => "environment defined",
  undefined: () => "definition deleted",
  redefined: () => "definition changed",
  include_added: ({ item }) => `now includes ${item.after}`,
  include_removed: ({ item }) => `no longer includes ${item.after}`,
  uses_added: ({ item }) => `now uses ${item.after}`,
  uses_removed: ({ item }) => `no longer uses ${item.after}`,
  allow_added: ({ item }) => `now allows ${item.after}`,
  allow_removed: ({ item }) => `no longer allows ${item.after}`,
  protected: () => "protection turned on",
  unprotected: () => "protection turned off",
  reviewed: () => "review required",
  unreviewed: () => "review ended or shortened",
};

function baseName({ secret = "", folder = "" }: ChangedItem): string {
  return definedFolder(secret) === undefined ? secret.slice(folder.length) : "the definition";
}

/** A tag can hold any text, which then stays as it is. */
function formatDay(text: string, year: number): string {
  const date = new Date(text);
  if (Number.isNaN(date.getTime())) return text;
  const parts = { day: "numeric", month: "long", timeZone: "UTC" } as const;
  const hasYear = date.getUTCFullYear() !== year;
  return date.toLocaleDateString("en-GB", hasYear ? { ...parts, year: "numeric" } : parts);
}

function formatValues({ before, after }: ChangedItem, arrow: string): string {
  const show = (value: string): string => (value === "" ? '""' : value);
  if (after === undefined) return "";
  return before === undefined ? `now ${show(after)}` : `${show(before)} ${arrow} ${show(after)}`;
}

export function describeItems(change: EnvironmentChange, { home, arrow }: Wording): string[] {
  const year = new Date(change.date ?? 0).getUTCFullYear();
  const formerNames = new Set(change.items.flatMap(({ renamedFrom }) => renamedFrom ?? []));
  const texts = change.items.flatMap((item) => {
    const { variable: name = baseName(item), folder, renamedFrom } = item;
    const action = renamedFrom === undefined ? String(item.action) : "renamed";
    if (action === "removed" && formerNames.has(name)) return [];
    const facts = { name, item, values: formatValues(item, arrow), year };
    const text = sentences[action]?.(facts) ?? `the ${action} of ${name} changed`;
    return folder === home ? text : `${text} in ${folder}`;
  });
  return change.isEmergency ? [...texts, "in an emergency, without a review"] : texts;
}

/** A node is the author of the steps of a rotation. */
export function nameAuthor({ principal, person, personName }: EnvironmentChange): string {
  const caller = principal?.replace(/^arn:aws:\w+::\d+:/, "").replace(/^node\/.*/, "Holdfast");
  return personName ?? person ?? caller ?? "unknown";
}

export function formatHistoryCsv(changes: readonly EnvironmentChange[], home: string): string {
  const rows = changes.map((change) => [
    home,
    change.changeId,
    new Date(change.date ?? 0).toISOString(),
    nameAuthor(change),
    change.proposedBy,
    describeItems(change, { home, arrow: "->" }).join("\n"),
  ]);
  return csvText([["Environment", "Change", "When", "Who", "ProposedBy", "What"], ...rows]);
}

export function describeEndOfRecords(completeSince: number): string {
  return `The records of some of its secrets end at ${new Date(completeSince).toISOString()}, so earlier changes may be missing.`;
}

/** What a list shows in place of a past value, by `PastVariable.missing`. */
export const missingNotes: Readonly<Partial<Record<string, string>>> = {
  deleted: "removed since",
  purged: "removed permanently since",
  pruned: "no longer stored",
  denied: "unreadable",
  undecryptable: "cannot be decrypted",
  unknown: "unknown at that time",
  unresolved: "did not resolve",
};
