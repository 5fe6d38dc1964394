// Fields that the sections of the configuration file share.
import * as z from "zod";

/** An integer in a range. The error message names both bounds. */
export function wholeNumber({
  from,
  to,
}: {
  readonly from: number;
  readonly to: number;
}): z.ZodNumber {
  const error = `must be a whole number from ${from} to ${to}`;
  return z.number().int({ error }).min(from, { error }).max(to, { error });
}

export const filePath = z.string().min(1, { error: "must not be empty" });
