// Orphaned settings show which changes of a deletion, a resource policy or tags a failover or a
// restore has undone. Each is named until it is repeated or the orphan is discarded.
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { warningOf, type Problem } from "../../contract/health/finding.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { homeRegionOf } from "../../core/secrets/placement.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { decodeSecret } from "../../core/storage/codecs/row-codec.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import { isByNode, type HistoryEntry } from "../../core/secrets/history-entry.ts";
import { without } from "../../base/objects.ts";
import { isWithin } from "../../core/access/policy-overlap.ts";
import type { FoundRecord } from "../../core/machine/record-place.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { LostDefinitions } from "./lost-definitions.ts";
import { isExempt } from "./orphans.ts";
import { findReachedDefinitions } from "../environments/api.ts";
import { folderOf } from "../../contract/references.ts";

const { orphan: table } = recordTables;
const maxNamed = 20;
/** Later orphans are examined as earlier ones are adopted or discarded. */
const maxExamined = 1_000;

interface Undone extends Problem {
  /** Whether callers may have access that the orphaned settings did not give them. */
  readonly mayBeWider: boolean;
  /** Whether it is a deletion that an adoption would repeat. */
  readonly isDeletion: boolean;
}

export async function undoneSettings(view: QueryView): Promise<Problem[]> {
  const range = { table: table.name, prefix: "", after: undefined, limit: maxExamined + 1 };
  const found = await view.records(range);
  const all = [...undoneIn(view, found.slice(0, maxExamined))].sort(
    (one, other) => Number(other.mayBeWider) - Number(one.mayBeWider),
  );
  const lost = new LostDefinitions(view);
  const named = all.slice(0, maxNamed);
  const problems = await Promise.all(named.map((each) => problemOf(view, lost, each)));
  if (all.length > maxNamed) {
    const message = `A failover or a restore has affected ${all.length - maxNamed} more changes of secrets.`;
    problems.push(warningOf(message, "They are named as you deal with the others."));
  }
  if (found.length > maxExamined) {
    const message = `There are more than ${maxExamined.toLocaleString("en-US")} orphans, and the later ones were not examined for undone changes.`;
    problems.push(warningOf(message, "They are examined as you adopt or discard the others."));
  }
  return problems;
}

/** Repeated alone, the deletion in a lost rename would break its environment. */
async function problemOf(view: QueryView, lost: LostDefinitions, undone: Undone): Promise<Problem> {
  const problem = without(without(undone, "mayBeWider"), "isDeletion");
  const { secret: name = "", isDeletion } = undone;
  if (!isDeletion) return problem;
  const definitions = [
    ...(await findReachedDefinitions(view, [name])),
    ...(await lost.findReachedBy(name)),
  ];
  if (definitions.length === 0) return problem;
  const prefix = folderOf(name) || name;
  const remedy = `An environment may need it. When this region is its primary, an administrator runs ${quotedCommand("region orphans adopt", { prefix })} or ${quotedCommand("region orphans delete", { prefix })} here.`;
  return { ...problem, remedy };
}

/** Why more callers may read an orphaned value once it is adopted. */
export async function adoptionWarnings(view: QueryView, name: string): Promise<string[]> {
  const range = { table: table.name, prefix: `${name} `, after: undefined, limit: maxExamined };
  const wider = [...undoneIn(view, await view.records(range))].filter((each) => each.mayBeWider);
  return [...new Set(wider.map(({ message }) => message))];
}

function* undoneIn(view: QueryView, orphans: readonly FoundRecord[]): Generator<Undone> {
  for (const { id: stored, content } of orphans) {
    const { name, settings, policy } = table.decode(content);
    const secret = settings && view.secret(name, "once");
    if (!settings || !secret || isEmptied(secret)) continue;
    const id = stored.trimEnd();
    const pair = { view, secret, kept: decodeSecret(settings), id };
    for (const [message, step, mayBeWider] of differences(pair, policy)) {
      const remedy = `In ${homeRegionOf(secret)}, ${step}. Then, or to leave it as it is, run ${quotedCommand("region orphans delete", id)} here.`;
      yield {
        secret: name,
        ...warningOf(`A failover or a restore ${message}.`, remedy),
        mayBeWider,
        isDeletion: mayBeWider && pair.kept.deletion !== undefined && !isExempt(secret),
      };
    }
  }
}

interface Pair {
  readonly view: QueryView;
  readonly secret: SecretRecord;
  /** The orphaned settings. */
  readonly kept: SecretRecord;
  /** The orphan's. */
  readonly id: string;
}

type Difference = readonly [message: string, step: string, mayBeWider: boolean];

function* differences(pair: Pair, policy: string | undefined): Generator<Difference> {
  const { secret, kept, id } = pair;
  const { name } = secret;
  const deletion = `run ${quotedCommand("secret delete", name)}`;
  if (secret.deletion !== undefined) {
    if (kept.deletion === undefined || !wasRepeated(pair, "deleted")) return;
    const message = `had undone the deletion of ${name}, so it was repeated with a recovery window`;
    yield [
      message,
      `run ${quotedCommand("secret restore", name)} if you want to keep the secret`,
      false,
    ];
    return;
  }
  // A secret that was created over the tombstone of another has its family.
  const isSuccessor =
    kept.createdAt > secret.createdAt && kept.placement?.family === secret.placement?.family;
  if (secret.arn !== kept.arn && !isSuccessor) return;
  if (kept.deletion !== undefined) {
    yield [`may have undone the deletion of ${name}`, deletion, true];
    return;
  }
  if (secret.arn !== kept.arn) {
    const message = `has brought back ${name} as it was before it was deleted and created again`;
    yield [message, `adopt the later value, or ${deletion} and create the secret again`, false];
  }
  yield* safeguardDifferences(pair);
  const shown = `that ${quotedCommand("region orphans show", id)} prints here`;
  yield* policyDifference(pair, policy, shown);
  const [lost, own] = [tagsOf(kept), tagsOf(secret)];
  const later = laterByClients(pair).flatMap(({ tagKeys = [] }) => tagKeys);
  const keys = [...new Set([...lost.keys(), ...own.keys()])].filter(
    (key) => lost.get(key) !== own.get(key) && !later.includes(key),
  );
  if (keys.length === 0) return;
  const step = `run ${quotedCommand("secret update", name, { tag: "KEY=VALUE", untag: "KEY" })} until ${keys.join(", ")} match the tags ${shown}`;
  yield [`may have undone a change of the tags of ${name}`, step, true];
}

/** Changes since the orphaned settings. They are deliberate, and must not be undone by a remedy. */
function laterByClients({ view, secret, kept }: Pair): readonly HistoryEntry[] {
  return historyOf(view, secret).entries.filter(
    (each) => each.at > kept.changedAt && !isByNode(each),
  );
}

function policyDifference(
  pair: Pair,
  lost: string | undefined,
  shown: string,
): readonly Difference[] {
  const { view, secret } = pair;
  const own = view.resourcePolicy(secret.name);
  if (lost === own) return [];
  const change = `a change of the resource policy of ${secret.name}`;
  const put = quotedCommand("secret policy put", secret.name, { file: "FILE" });
  const compare = `compare it with the policy ${shown}, and put the policy that you want with ${put}`;
  if (wasRepeated(pair, "policy")) {
    const merged = "The policy now allows only what both versions allow, so a grant may be missing";
    return [[`had undone ${change}. ${merged}`, compare, false]];
  }
  const isWider = !isWithin(own, lost);
  if (laterByClients(pair).some(({ changes }) => changes.includes("policy"))) {
    const message = `has left an earlier resource policy of ${secret.name}, which allows less than the current one`;
    return isWider ? [[message, compare, true]] : [];
  }
  const command =
    lost === undefined
      ? quotedCommand("secret policy delete", secret.name)
      : `${put} with the policy ${shown}`;
  return [[`may have undone ${change}`, `run ${command}`, isWider]];
}

/** Whether the last change of that kind was made by a node and not by a client. */
function wasRepeated({ view, secret }: Pair, kind: "deleted" | "policy"): boolean {
  const last = historyOf(view, secret).entries.findLast(({ changes }) => changes.includes(kind));
  return last !== undefined && isByNode(last);
}

export function tagsOf({ tags = [] }: Partial<SecretRecord>): ReadonlyMap<string, string> {
  return new Map(tags.map(({ key, value }) => [key, value]));
}

function* safeguardDifferences({ kept, secret }: Pair): Generator<Difference> {
  const folder = folderOf(secret.name);
  if (kept.definition?.isProtected && !secret.definition?.isProtected) {
    const protect = quotedCommand("env update", folder, { protect: true });
    yield [`may have undone the protection of ${folder}`, `run ${protect}`, false];
  }
  if ((kept.definition?.reviewUntil ?? 0) > (secret.definition?.reviewUntil ?? 0)) {
    const review = quotedCommand("env update", folder, { requireReview: true });
    yield [`may have undone the required review of ${folder}`, `run ${review}`, false];
  }
}
