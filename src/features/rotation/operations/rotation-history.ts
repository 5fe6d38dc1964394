// The history of a secret's last few rotations, each with its events, for operators and as the
// proof that a password is retired. It holds no secret values.
import type {
  PastRotation,
  RotationHistory,
  RotationNote,
} from "../../../generated/record-types.ts";
import type { EpochMs } from "../../../base/ids.ts";
import type { RotationRun } from "../../../core/secrets/rotation.ts";

/** These strings are stored in the history record. */
export type NoteOutcome = "begun" | "done" | "failed" | "succeeded" | "abandoned" | "cancelled";

export interface RunNote {
  readonly outcome: NoteOutcome;
  readonly reason?: string | undefined;
}

const maxRotations = 10;
/** A rotation with many retries keeps only its first and its last events. */
const maxNotes = { first: 4, last: 20 } as const;
const maxReasonCharacters = 400;

/** Truncates a reason: messages from rotation targets may have any length. */
export function fittingReason(text: string): string {
  return text.length <= maxReasonCharacters ? text : `${text.slice(0, maxReasonCharacters - 1)}…`;
}

/** Appends an event. `run` is the run's state at the time of the event. */
export function withNote(
  { rotations }: RotationHistory,
  run: RotationRun,
  { outcome, reason, at }: RunNote & { readonly at: EpochMs },
  proof: Pick<PastRotation, "builtin" | "finishedVersionId" | "replacedVersionId"> = {},
): RotationHistory {
  const note: RotationNote = {
    at,
    attempt: run.attempt,
    step: run.step,
    outcome,
    ...(reason !== undefined && { reason: fittingReason(reason) }),
  };
  const [newest, ...older] = rotations;
  if (newest?.startedAt !== run.startedAt) {
    const { versionId, purpose, startedAt } = run;
    const begun: PastRotation = { versionId, purpose, startedAt, notes: [note] };
    return { rotations: [begun, ...rotations].slice(0, maxRotations) };
  }
  return {
    rotations: [{ ...newest, ...proof, notes: fitting([...newest.notes, note]) }, ...older],
  };
}

/** Adds the event for a run ended by a manual write, which only the secret's record shows. */
export function withEndByHand(
  history: RotationHistory,
  run: RotationRun | undefined,
): RotationHistory {
  const [newest] = history.rotations;
  if (run?.state !== "abandoned" || newest?.startedAt !== run.startedAt) return history;
  if (newest.notes.at(-1)?.outcome === "abandoned") return history;
  return withNote(history, run, { outcome: "abandoned", at: run.at });
}

function fitting(notes: readonly RotationNote[]): readonly RotationNote[] {
  const { first, last } = maxNotes;
  if (notes.length <= first + last) return notes;
  return [...notes.slice(0, first), ...notes.slice(-last)];
}
