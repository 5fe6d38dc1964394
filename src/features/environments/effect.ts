// The effect of a batch on each environment that it reaches. Apart from a break, it depends only on
// values that the caller may read.
import { unmintedArn } from "../../base/arn.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import type { PlannedSecret } from "../../core/services/extensions.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { isProblem, newProblems } from "./check-batch.ts";
import { LockOuts } from "./lock-outs.ts";
import { movesIn, type Move } from "./logins.ts";
import { Outline } from "./outline.ts";
import { PlannedBatch } from "./planned-batch.ts";
import type { Link } from "./resolution.ts";
import type { Target } from "./snapshot.ts";
import { variableEffects } from "./variable-effects.ts";
import type { ResponseOf } from "../../contract/operations.ts";

export type Effect = NonNullable<ResponseOf<"ChangeSecrets">["effect"]>;

export interface EffectOptions {
  /** The environments without a definition. */
  readonly lists: readonly (readonly string[])[];
  /** With `skip`, not even a break depends on a value that the caller may not read. */
  readonly unreadable?: "peek" | "skip";
  /** Who wrote the batch's values. */
  readonly author?: "caller" | "proposer";
}

type EnvironmentEffect = NonNullable<Effect["environments"]>[number];

/** Listed in docs/reference/limits.md. */
const limits = { environments: 200, variables: 200, problems: 5, bytes: 1024 * 1024 };

export async function effectOf(
  call: OperationCall,
  planned: ReadonlyMap<string, PlannedSecret>,
  { lists, unreadable = "peek", author = "caller" }: EffectOptions,
): Promise<Effect> {
  const { clock } = call.deps;
  const untilMs = (clock.monotonicMs() + call.caller.deadlineMs) / 2;
  const batch = new PlannedBatch(call, planned);
  const { targets, hidden } = await batch.reached(lists);
  const [lockOuts, quoted] = [new LockOuts(batch), [] as Link[]];
  const environments: EnvironmentEffect[] = [];
  let [bytes, omitted] = [0, targets.length];
  for (const target of targets.slice(0, limits.environments)) {
    if (clock.monotonicMs() > untilMs) break;
    const problems = await newProblems(batch, target, unreadable);
    const changes = await changesIn(batch, target, lockOuts).catch((error: unknown) => {
      if (!isProblem(error)) throw error;
    });
    if (!changes && problems.size === 0) continue;
    const findings = {
      ...changes?.findings,
      problems: [...problems.values()].slice(0, limits.problems),
      omittedProblems: Math.max(0, problems.size - limits.problems),
    };
    bytes += Buffer.byteLength(JSON.stringify(findings));
    if (bytes > limits.bytes) break;
    omitted -= 1;
    const definition = definitionChange(batch, target);
    const isAffected = Object.values(findings).some((each) =>
      Array.isArray(each) ? each.length > 0 : Boolean(each),
    );
    if (!isAffected && definition !== "deleted") continue;
    environments.push({ folders: [target].flat(), definition, ...findings });
    const broken = [...problems.keys()]
      .slice(0, limits.problems)
      .flatMap((name) => changes?.after.referrersOf(name) ?? []);
    quoted.push(...(changes?.quoted ?? []), ...broken);
  }
  recordReads(call, quoted, author);
  return { environments, hiddenEnvironments: hidden, omittedEnvironments: omitted };
}

async function changesIn(batch: PlannedBatch, target: Target, lockOuts: LockOuts) {
  const [before, after] = [
    await Outline.of(batch.before, target),
    await Outline.of(batch.after, target),
  ];
  const { named, hidden, unchecked } = variableEffects(before, after);
  const listed = named.slice(0, limits.variables);
  const { quoted, ...readers } = await lockOuts.find(before, after);
  const moves = newMoves(before, after).slice(0, limits.problems);
  return {
    after,
    quoted: [...quoted, ...[...listed, ...moves].flatMap((each) => each.quoted)],
    findings: {
      variables: listed.map(({ effect }) => effect),
      omittedVariables: hidden + named.length - listed.length,
      uncheckedValues: unchecked,
      movedDatabases: moves.map(({ sentence }) => sentence),
      ...readers,
    },
  };
}

function newMoves(before: Outline, after: Outline): readonly Move[] {
  const [known = [], moves = []] = [before, after].map((outline) => {
    const { members = [] } = outline.snapshot.folders.at(-1) ?? {};
    const rotated = members.filter(({ rotation }) => rotation?.isEnabled);
    return movesIn(outline, rotated);
  });
  const said = new Set(known.map(({ sentence }) => sentence));
  return moves.filter(({ sentence }) => !said.has(sentence));
}

function definitionChange(
  { before, after, secrets }: PlannedBatch,
  target: Target,
): EnvironmentEffect["definition"] {
  if (typeof target !== "string" || !secrets.has(definitionName(target))) return undefined;
  if (!after.has(target)) return "deleted";
  return before.has(target) ? "updated" : "created";
}

/** The pipeline audits these before the response leaves. A caller's own new value is no read. */
function recordReads(
  { deps, caller: { subject } }: OperationCall,
  quoted: readonly Link[],
  author: EffectOptions["author"],
): void {
  const reads = quoted.flatMap(({ name, versionId = "", isOpen }) => {
    const stored = deps.group.view.secret(name);
    if (!isOpen || (author === "caller" && !stored?.versions.has(versionId))) return [];
    return { arn: stored?.arn ?? unmintedArn(deps.identity, name), versionId };
  });
  if (subject === undefined || reads.length === 0) return;
  const all = [...(subject.reads ?? []), ...reads];
  subject.reads = [...new Map(all.map((each) => [`${each.arn} ${each.versionId}`, each])).values()];
}
