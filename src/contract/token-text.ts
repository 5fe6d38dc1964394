// Handles a token that was given in place of an ID or a name.
import { tokenForms } from "../base/token-forms.ts";

const jwt = /(?<=(?<![\w-])eyJ)[\w-]{10,}\.eyJ[\w-]{10,}\.[\w-]{43,}/;
const secretParts = [...tokenForms.map((form) => form.secretPart), jwt];
const secretPart = new RegExp(secretParts.map(({ source }) => source).join("|"), "g");

/** Keeps each token's prefix and public ID. */
export function withoutTokens(text: string): string {
  return /hf|eyJ/.test(text) ? text.replace(secretPart, "[redacted]") : text;
}

/** The ID under which an access or session token is audited. Other text is returned unchanged. */
export function tokenIdOr(text: string): string {
  return /^\s*hf[ts]_([\dA-Za-z]{20,22})_[\w-]{40}/.exec(text)?.[1] ?? text;
}
