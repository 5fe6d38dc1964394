// Rotations that need attention: the health checks, and the events that webhooks announce.
import type { Checks } from "../../core/services/extensions.ts";
import { notChecked, type Problem, errorOf, warningOf } from "../../contract/health/finding.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { reportWaitingRotations, type PossibleTakeover } from "./standbys.ts";
import { troubledRotations } from "./operations/rotation-counts.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { unfinishedVersion } from "../../core/secrets/rotation.ts";
import {
  type Scan,
  type Condition,
  ownSecrets,
  maxConditions,
  isoTime,
} from "../../core/services/conditions.ts";
import { hourMs } from "../../core/secrets/rotation-window.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export function rotationChecks(scheduler: {
  readonly waiting: ReadonlyMap<string, PossibleTakeover>;
  readonly held: ReadonlyMap<string, { readonly problem: Problem }>;
}): Checks<"rotations" | "deadlines"> {
  return async ({ deps }) => {
    const { waiting, held } = scheduler;
    const holds = Array.from(held, ([secret, { problem }]) => ({ ...problem, secret }));
    const overdue = (await overdueRotations(deps)).filter(
      ({ secret = "" }) => !waiting.has(secret) && !held.has(secret),
    );
    return {
      rotations: [await failedRotations(deps), "No rotation has failed."],
      deadlines: [
        [...reportWaitingRotations(waiting), ...holds, ...overdue],
        "No rotation is overdue.",
      ],
    };
  };
}

/** At most this many rotations get their own finding; the rest share one. */
const maxNamed = 5;

const maxExamined = 1_000;

const indexIncomplete = notChecked("the index is being rebuilt");

async function failedRotations({ group: { view } }: ServiceDeps): Promise<Problem[]> {
  if (!view.isIndexComplete()) return [indexIncomplete];
  const range = { prefix: "", direction: "ascending", after: undefined } as const;
  const failed = await view.indexed({ ...range, index: "rotation-failed", limit: maxExamined });
  // Rotations in progress sort first in this index.
  const due = await view.indexed({ ...range, index: "rotation", limit: 5 * maxNamed });
  const runOf = (name: string) => view.secret(name, "once")?.rotation?.run;
  const retried = due.filter(({ name }) => {
    const run = runOf(name);
    return run?.state === "running" && run.problem !== undefined;
  });
  const describe = (problemOf: typeof errorOf, state: string) => (name: string) =>
    problemOf(
      `The rotation of ${name} ${state}. ${runOf(name)?.problem ?? ""}`.trim(),
      `Fix the cause, then run ${nextAttempt(view, name)}.`,
    );
  return [
    ...firstOf(failed, describe(errorOf, "failed"), "have failed"),
    ...firstOf(retried, describe(warningOf, "is being retried"), "are being retried"),
  ];
}

async function overdueRotations({ group: { view }, clock }: ServiceDeps): Promise<Problem[]> {
  if (!view.isIndexComplete()) return [indexIncomplete];
  const { overdue } = await troubledRotations(view, clock.now());
  const describe = (name: string): Problem => {
    const dueBy = new Date(view.secret(name, "once")?.rotation?.dueBy ?? 0).toISOString();
    return warningOf(
      `The rotation of ${name} was due by ${dueBy}.`,
      `Fix what ${quotedCommand("rotation show", name)} reports, then run ${nextAttempt(view, name)}.`,
    );
  };
  return firstOf(overdue, describe, "are overdue");
}

/** Each of the two commands rejects the other's case. */
function nextAttempt(view: QueryView, name: string): string {
  const secret = view.secret(name, "once");
  return quotedCommand(
    secret && unfinishedVersion(secret) ? "rotation retry" : "secret rotate",
    name,
  );
}

function firstOf(
  secrets: readonly { readonly name: string }[],
  describe: (name: string) => Problem,
  state: string,
): Problem[] {
  const named = secrets.slice(0, maxNamed).map(({ name }) => ({ ...describe(name), secret: name }));
  const [first] = named;
  if (first === undefined || secrets.length === named.length) return named;
  const message = `At least ${secrets.length - named.length} more rotations ${state}.`;
  return [
    ...named,
    { status: first.status, message, remedy: `See ${quotedCommand("rotation list")}.` },
  ];
}

/** An overdue rotation has failed, or its next attempt is at most an hour away. */
export async function rotationConditions(scan: Scan): Promise<readonly Condition[]> {
  const { now } = scan;
  const found = new Map<string, Condition>();
  // A rotation that fails during the scan moves to the failed index. Read that again, or the
  // condition would seem to have ended.
  for (const index of ["rotation-failed", "rotation", "rotation-failed"] as const) {
    for await (const [secret, term] of ownSecrets(scan, index, "")) {
      if (found.size >= maxConditions || Number(term) > now + hourMs) break;
      const { name, arn, tags = [] } = secret;
      if (deadlineOf(secret) >= now) continue;
      const dueBy = isoTime(deadlineOf(secret));
      found.set(arn, {
        type: "rotation.overdue",
        key: `${arn} ${dueBy}`,
        at: now,
        summary: `The rotation of secret ${name} was due by ${dueBy}. ${quotedCommand("rotation show")} has the cause.`,
        detail: { name, dueBy },
        secret: { name, arn, tags },
      });
    }
  }
  return [...found.values()];
}

function deadlineOf({ rotation }: SecretRecord): number {
  return (rotation?.isEnabled === true ? rotation.dueBy : undefined) ?? Infinity;
}
