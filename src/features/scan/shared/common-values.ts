// Says which short values are no secrets. A scan for `production` or `postgres` would find them all
// over an ordinary project, and a commit hook would stop every commit.
import {
  isDescription,
  looksLikeSetting,
  suggestsCredential,
} from "../../../contract/obvious-settings.ts";

/** A value of this length does not occur by chance. */
const distinctiveLength = 12;

/** The passwords that container images and tutorials give to a local service. */
const defaultPassword =
  /^(?:pass(?:word|wd)?|secret|change_?(?:me|it)|example|default|dummy|admin|root|guest|postgres(?:ql)?|mysql|mariadb|mongo(?:db)?|redis|rabbitmq|minioadmin|elastic)$/i;

interface Found {
  readonly secret: string;
  /** The JSON key, or the name in a .env text, under which the value was found. */
  readonly field: string | undefined;
  /** The secret's whole value. */
  readonly text: string;
}

export function isCommon(written: string, { secret, field, text }: Found): boolean {
  const value = written.trim();
  if (value.length >= distinctiveLength) return false;
  const name = field ?? secret.replace(/^.*\//, "");
  // A PIN looks like any other small number, so only its name can tell.
  if (/^(?:\d{1,5}|[a-z]{1,5})$/.test(value) && !suggestsCredential(name)) return true;
  if (defaultPassword.test(value) || (/\D/.test(value) && looksLikeSetting("", value))) return true;
  // A local login often has its user's name as the password, as in postgres://shop:shop@localhost.
  if (text.includes(`//${value}:${value}@`)) return true;
  // The variable POSTGRES_DB holds a name, but the secret prod/db may well hold a password.
  return (field !== undefined || /[A-Z]/.test(name)) && isDescription(name, value);
}
