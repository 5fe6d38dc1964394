// What has happened in the rotations of a secret, for people: the last few, each with its notes. It
// decides nothing, and holds no value.
import type { PastRotation, RotationHistory, RotationNote } from "../../generated/record-types.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { RotationRun } from "../../secrets/rotation.ts";

/** Each as the record has it. */
export type NoteOutcome = "begun" | "done" | "failed" | "succeeded" | "abandoned" | "cancelled";

export interface RunNote {
  readonly outcome: NoteOutcome;
  readonly reason?: string | undefined;
}

const rotationsMost = 10;
/** Of a rotation that is tried again and again, how it began and how it ends is told. */
const notesMost = { first: 4, last: 20 } as const;
const reasonCharactersMost = 400;

/** What a reason may be long: texts from targets are not ours. */
export function fittingReason(text: string): string {
  return text.length <= reasonCharactersMost ? text : `${text.slice(0, reasonCharactersMost - 1)}…`;
}

/** `run` as it was when it happened. */
export function withNote(
  { rotations }: RotationHistory,
  run: RotationRun,
  { outcome, reason, at }: RunNote & { readonly at: EpochMs },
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
    return { rotations: [begun, ...rotations].slice(0, rotationsMost) };
  }
  return { rotations: [{ ...newest, notes: fitting([...newest.notes, note]) }, ...older] };
}

/** That a write by hand has ended `run` is in the secret's record alone, until this notes it. */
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
  const { first, last } = notesMost;
  if (notes.length <= first + last) return notes;
  return [...notes.slice(0, first), ...notes.slice(-last)];
}
