// How commands and pages that change or export secrets read a prefix. A prefix is a folder, so that
// `shop/prod` never reaches `shop/prod-eu/`. Only `shop/prod*` and `shop/prod-` select other names.

const wordEnd = /[a-z\d]$/i;

export const prefixAdvice = "A prefix is a folder, unless it ends with *.";

/** Returns the start of the names that a user's prefix selects. */
export function parsePrefix(typed: string): string {
  return wordEnd.test(typed) ? `${typed}/` : typed.replace(/\*$/, "");
}

/** Returns what a user types to select the names that have this start. */
export function formatPrefix(start: string): string {
  return wordEnd.test(start) ? `${start}*` : start;
}
