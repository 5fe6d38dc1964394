// A check before the first rotation: one look after the other, each with a sentence for a person.
import { RotationError, type Finding } from "./rotation-function.ts";

/** The answer of a look that could try nothing at all: nobody knows then whether it works. */
export const notUndoable = "Setting the password was not tried: it could not be undone.";

export interface Look {
  /** What is so when the look goes well. */
  readonly what: string;
  /** Throws `RotationError` when it is not so. Answers what it could not try, a sentence each. */
  readonly look: () => Promise<readonly string[]>;
}

/** What comes after a look that fails is not tried: it would fail for the same reason. */
export async function findingsOf(looks: readonly Look[]): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const { what, look } of looks) {
    if (findings.some(({ verdict }) => verdict === "fails")) {
      findings.push({ verdict: "untried", sentence: what });
      continue;
    }
    findings.push(...(await found(what, look)));
  }
  return findings;
}

async function found(what: string, look: Look["look"]): Promise<readonly Finding[]> {
  try {
    const untried = await look();
    const rest = untried.map((sentence) => ({ verdict: "untried", sentence }) as const);
    return untried.includes(notUndoable) ? rest : [{ verdict: "works", sentence: what }, ...rest];
  } catch (error) {
    if (!(error instanceof RotationError)) throw error;
    return [{ verdict: "fails", sentence: `${what}: ${error.message}` }];
  }
}
