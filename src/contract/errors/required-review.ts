// What the server and its clients agree on about an environment that requires a review.

/** A review that lasts until it is switched off has this end. */
export const endlessReview = Date.UTC(9999, 11, 31);

export function requiresReview(
  folder: { readonly reviewEndDate?: number | undefined } | undefined,
): boolean {
  return (folder?.reviewEndDate ?? 0) > Date.now();
}

export function describeReviewed({
  environment = "An environment that you may not see",
  until = endlessReview,
}: {
  readonly environment?: string;
  readonly until?: number;
}): string {
  const end = until === endlessReview ? "" : ` until ${new Date(until).toISOString()}`;
  return `${environment} requires a review${end}.`;
}

export function adviseOnReview(mayOverride: boolean | undefined): string {
  const who = mayOverride ? "" : "an owner of the folder can ";
  return `Propose the change, in the console or with --propose --reason TEXT. In an emergency, ${who}add --override-protection --reason TEXT to the holdfast command.`;
}
