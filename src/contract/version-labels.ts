// The API lists the labels of each version, and clients need the version of each label.

/** The version of each label. */
export function labelsOf(
  stages: Readonly<Record<string, readonly string[]>> = {},
): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(stages).flatMap(([id, labels]) => labels.map((label) => [label, id])),
  );
}
