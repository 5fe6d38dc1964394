/** The round trips in milliseconds between sites 0 and 1, 0 and 2, and 1 and 2. */
export type Distances = readonly [number, number, number];

export const distances = {
  continental: [20, 60, 70],
  global: [80, 160, 230],
} as const satisfies Record<string, Distances>;

export function roundTripMs(between: Distances, one: number, other: number): number {
  return one === other ? 0 : (between[one + other - 1] ?? 0);
}
