// The phases of a rotation of the region's CA, and the steps between them.
export type CaStep = "prepare" | "switch" | "finish" | "abort";
export type CaPhase = "none" | "prepared" | "switched" | "finished" | "aborting" | "aborted";

/** The steps that each phase allows, and the phase after each. */
export const caTransitions: Readonly<Record<CaPhase, Partial<Record<CaStep, CaPhase>>>> = {
  none: { prepare: "prepared" },
  prepared: { prepare: "prepared", switch: "switched", abort: "aborted" },
  switched: { switch: "switched", finish: "finished", abort: "aborting" },
  finished: { finish: "finished", prepare: "prepared" },
  aborting: { abort: "aborted" },
  aborted: { abort: "aborted", prepare: "prepared" },
};

export const nextCaStep: Readonly<Record<CaPhase, CaStep>> = {
  none: "prepare",
  prepared: "switch",
  switched: "finish",
  finished: "prepare",
  aborting: "abort",
  aborted: "prepare",
};

/** For a stored or reported phase. */
export function caPhase(phase = "none"): CaPhase {
  return phase as CaPhase;
}
