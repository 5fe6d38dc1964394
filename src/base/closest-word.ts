// "Did you mean": the known word that a mistyped one is closest to.

/**
 * Case-insensitive. A near word differs by one edit in four characters, counted after the last
 * slash, and by three at most.
 */
export function closestWord(typed: string, candidates: Iterable<string>): string | undefined {
  const length = typed.length - typed.lastIndexOf("/") - 1;
  const maxEdits = length < 3 ? 0 : Math.min(3, Math.max(1, Math.floor(length / 4)));
  let best: { readonly word?: string; readonly edits: number } = { edits: maxEdits + 1 };
  for (const word of candidates) {
    if (Math.abs(word.length - typed.length) >= best.edits) continue;
    const edits = editDistance(typed.toLowerCase(), word.toLowerCase());
    if (edits < best.edits) best = { word, edits };
  }
  return best.word;
}

/** Insertions, deletions, replacements and swaps of neighbours, computed one row at a time. */
function editDistance(one: string, other: string): number {
  let earlier: number[] = [];
  let above = Array.from({ length: other.length + 1 }, (_, column) => column);
  for (let row = 0; row < one.length; row += 1) {
    const next = [row + 1];
    for (let column = 0; column < other.length; column += 1) {
      const isSwap = one[row] === other[column - 1] && one[row - 1] === other[column];
      const costs = [
        (next[column] ?? 0) + 1,
        (above[column + 1] ?? 0) + 1,
        (above[column] ?? 0) + Number(one[row] !== other[column]),
        isSwap ? (earlier[column - 1] ?? 0) + 1 : Infinity,
      ];
      next.push(Math.min(...costs));
    }
    [earlier, above] = [above, next];
  }
  return above.at(-1) ?? 0;
}
