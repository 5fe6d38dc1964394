// Rotations that need attention: the health checks, and the events that webhooks announce.
import type { Checks } from "../../core/services/extensions.ts";
import {
  notChecked,
  notCheckedYet,
  type Problem,
  errorOf,
  warningOf,
} from "../../contract/health/finding.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { checkSuperusers } from "../../core/services/secrets/superusers.ts";
import type { Forecast } from "./objection-survey.ts";
import type { Wait } from "./rotation-scheduler.ts";
import { objectionMeanings, type Objection } from "./shared/objections.ts";
import { describeTakeover } from "./standbys.ts";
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
import { isReplica, homeRegionOf } from "../../core/secrets/placement.ts";

export function rotationChecks(scheduler: {
  readonly waiting: ReadonlyMap<string, Pick<Wait, "objection">>;
  readonly forecasts: ReadonlyMap<string, Forecast>;
  readonly hasFailedSearch?: boolean;
}): Checks<"rotations" | "deadlines"> {
  return async ({ deps }) => {
    const { waiting, forecasts } = scheduler;
    const overdue = (await overdueRotations(deps)).filter(
      ({ secret = "" }) => !waiting.has(secret),
    );
    const coming = [...forecasts].filter(([name]) => !waiting.has(name));
    const stranded = await checkSuperusers(deps, "rotation");
    const unchecked = scheduler.hasFailedSearch ? [failedSearch] : [];
    return {
      rotations: [[...(await failedRotations(deps)), ...stranded], "No rotation has failed."],
      deadlines: [
        [
          ...reportWaiting(waiting),
          ...overdue,
          ...limited(coming.map(reportForecast)),
          ...unchecked,
        ],
        "No rotation is overdue.",
      ],
    };
  };
}

const failedSearch = notCheckedYet("the search for objections has failed, and is being repeated");

/**
 * A caller of `doctor` may be unable to read the secrets that an objection is about, so no warning
 * names them. Rotations that wait for the same region get one warning, which names the first.
 */
function reportWaiting(waiting: ReadonlyMap<string, Pick<Wait, "objection">>): Problem[] {
  const byCause = new Map<string, { name: string; objection: Objection; others: number }>();
  for (const [name, { objection }] of waiting) {
    const cause = objection.region === undefined ? name : describeTakeover(objection);
    const first = byCause.get(cause);
    if (first === undefined) byCause.set(cause, { name, objection, others: 0 });
    else first.others += 1;
  }
  const warnings = Array.from(byCause.values(), ({ name, objection, others }) => {
    const { code, region } = objection;
    const cause =
      region === undefined ? objectionMeanings[code].cause : describeTakeover(objection);
    const more = others > 0 ? ` So do ${others} more.` : "";
    const message = `The rotation of ${name} waits: ${cause}.${more}`;
    return { secret: name, ...warningOf(message, adviseOn(name, objection)) };
  });
  return limited(warnings);
}

function adviseOn(name: string, { code, region }: Objection): string {
  if (code === "standby_silent" && region !== undefined) {
    return `Start ${region}, or repair the link. If you know that it has not taken over, run ${quotedCommand("secret rotate", name)}. If it is lost permanently, run ${quotedCommand("region forget", region)}.`;
  }
  if (code === "taken_over" || code === "index_rebuilding") return objectionMeanings[code].remedy;
  return `Do what ${quotedCommand("rotation check", name)} says.`;
}

function reportForecast([name, objection]: readonly [string, Forecast]): Problem {
  if (objection === "check_failed") {
    const message = `The next rotation of ${name} may fail: its check at the database has failed.`;
    const remedy = `Do what ${quotedCommand("rotation check", name)} says.`;
    return { secret: name, ...warningOf(message, remedy) };
  }
  const outcome = objection.isAdvisory ? "may lock a program out" : "will wait";
  const message = `The next rotation of ${name} ${outcome}: ${objectionMeanings[objection.code].cause}.`;
  return { secret: name, ...warningOf(message, adviseOn(name, objection)) };
}

const maxObjections = 50;

function limited(warnings: readonly Problem[]): Problem[] {
  const rest = warnings.length - maxObjections;
  if (rest <= 0) return [...warnings];
  const more = warningOf(`${rest} more rotations have objections.`, "Deal with the others first.");
  return [...warnings.slice(0, maxObjections), more];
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
  const command = quotedCommand(
    secret && unfinishedVersion(secret) ? "rotation retry" : "secret rotate",
    name,
  );
  return secret && isReplica(secret) ? `${command} in ${homeRegionOf(secret)}` : command;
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
