// Handles a token that was given in place of an ID or a name.

/**
 * Each matches the secret part of a token. None fits in the name of a principal or a version, which
 * could otherwise hide from the audit log: a form has a colon, or more than 64 characters.
 */
const secretParts = [
  /(?<=hft_[\dA-Za-z]{22}_)\w{38,}/,
  /(?<=hfs_ASIA[A-Z2-7]{16}_)[\w-]{40,}/,
  /(?<=hf[clr]_|hfshare-)[\w-]{61,}/,
  /(?<=hfj_)[\w-]{43}(?=@[\w.[-]*:)/,
  /(?<=(?<![\w-])eyJ)[\w-]{10,}\.eyJ[\w-]{10,}\.[\w-]{43,}/,
];
const secretPart = new RegExp(secretParts.map(({ source }) => source).join("|"), "g");

/** Keeps each token's prefix and public ID. */
export function withoutTokens(text: string): string {
  return /hf|eyJ/.test(text) ? text.replace(secretPart, "[redacted]") : text;
}

/** The ID under which an access or session token is audited. Other text is returned unchanged. */
export function tokenIdOr(text: string): string {
  return /^\s*hf[ts]_([\dA-Za-z]{20,22})_[\w-]{40}/.exec(text)?.[1] ?? text;
}
