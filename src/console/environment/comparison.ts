// Finds the verdicts of a comparison, which the grid keeps in place of the values.
import { isUncompared, rowsOf, suffixOf, type Row } from "./rows.ts";
import type { Judgement, Judgements, Side, State } from "./sheet.ts";

/** `state` has every value that the user may read. */
export function judgeRows(state: State): Judgements {
  const judged = new Map<string, Judgement>();
  const bySecret = new Map<string, Row[]>();
  const note = (id: string, rows: readonly Row[], name: string, more = {}): void => {
    const verdicts = rows.map((row) => (isUncompared(row) ? undefined : row.verdict));
    const verdict = (["Differs", "Missing", undefined, "Same"] as const).find((each) =>
      verdicts.includes(each),
    );
    const origins = state.sides.flatMap(({ variables }) =>
      rows.flatMap((row) => variables.get(row.name) ?? []),
    );
    const names = [name, ...rows.map((row) => row.name), ...origins.map(suffixOf)];
    const sources = state.sides.flatMap((side) => names.flatMap((it) => listSources(side, it)));
    if (verdict !== undefined) judged.set(id, { name, verdict, sources, ...more });
  };
  for (const row of rowsOf(state, "").filter(({ isVariable }) => isVariable)) {
    note(row.id, [row], row.name, { origins: row.cells.map(({ secretName }) => secretName) });
    const origins = state.sides.flatMap(({ variables }) => variables.get(row.name) ?? []);
    for (const suffix of new Set(origins.map(suffixOf))) {
      bySecret.set(suffix, [...(bySecret.get(suffix) ?? []), row]);
    }
  }
  // Without its value, a JSON secret is one row, which stands for all of its variables.
  for (const [suffix, rows] of bySecret) note(`secret ${suffix}`, rows, suffix);
  return judged;
}

/** Returns the secrets that give the variable its value, and those that would if they existed. */
function listSources(side: Side, name: string): readonly string[] {
  const { sources = [] } = side.variables.get(name) ?? {};
  const namesakes = [...side.included, side].map(({ prefix }) => prefix + name);
  return [...sources.map(({ secretId }) => secretId), ...namesakes];
}
