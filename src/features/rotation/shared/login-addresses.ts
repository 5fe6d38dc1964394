// Finds the stored login of a variable, and the addresses that it has after a set-up.
import {
  addressOf,
  hasPasswordOf,
  isLoginOf,
  SetupRejected,
  storedAccount,
  type Account,
  splitEntry,
} from "../../environments/shared/login-account.ts";
import type { Evaluation } from "../../environments/shared/what-if.ts";
import { loginsIn, type Login } from "../../environments/shared/login-variables.ts";
import type { SecretChange } from "../../../generated/public-contract.ts";
import type { Endpoint } from "../../../contract/login-grammar.ts";
import { engineOf } from "../../environments/shared/engines.ts";
import { hasVariables, type FolderSecret } from "../../environments/shared/variables.ts";

export type Fields = Readonly<Record<string, unknown>>;

/** The stored login of the variable's account, or else the one that supplies its password. */
export function existingLogin(
  secrets: readonly FolderSecret[],
  before: Evaluation,
  found: Login,
): FolderSecret | undefined {
  const first = (fits: (stored: Account, secret: FolderSecret) => boolean) =>
    secrets.filter(hasVariables).find((secret) => {
      const stored = storedAccount(secret.value);
      return stored !== undefined && fits(stored, secret);
    });
  return (
    // An import or an undo may have put back a password from before a rotation.
    first(
      (stored, { isRotated = false }) =>
        isLoginOf(stored, found) && (isRotated || hasPasswordOf(stored, found)),
    ) ??
    first(
      (stored, { name }) =>
        isLoginOf({ ...stored, aliases: found.endpoints ?? [] }, found) &&
        takesPasswordFrom(name, before, found),
    )
  );
}

function takesPasswordFrom(name: string, before: Evaluation, { password }: Login): boolean {
  const { secret, key } = before.variables.get(password?.variable ?? "") ?? {};
  if (secret === undefined || secret.name === name) return false;
  return before.trace({ secretId: secret.name, key }).sources.includes(name);
}

export interface Addresses {
  readonly aliases: readonly Endpoint[];
  /** The stored login is pointed at the variable's server. */
  readonly isMoved: boolean;
  /** The variables name only the login's other addresses, as after a replica's promotion. */
  readonly isUnnamed: boolean;
}

/** A stored address stays only while a variable names it: a dead one holds each rotation. */
export function addressesFor(
  existing: FolderSecret | undefined,
  before: Evaluation,
  found: Login,
  named: readonly Endpoint[],
): Addresses {
  const account = storedAccount(existing?.value);
  if (existing === undefined || account === undefined) {
    return { aliases: named, isMoved: false, isUnnamed: false };
  }
  const listed = [(JSON.parse(String(existing.value)) as Fields)["sameServer"]]
    .flat()
    .map((each) => splitEntry(each).address);
  const logins = [...loginsIn(before.values).values()];
  const kept = logins
    .flatMap(({ endpoints = [] }) => endpoints)
    .filter((each) => listed.includes(addressOf(each, account.engine)));
  const aliases = [...kept, ...named];
  const isMoved = !isLoginOf({ ...account, aliases }, found);
  const moved = { ...account, ...placeOf(found), aliases };
  const left = logins.find(
    (each) =>
      isLoginOf(account, each) &&
      !isLoginOf(moved, each) &&
      takesPasswordFrom(existing.name, before, each),
  );
  const isUnnamed = !isMoved && !logins.some((each) => isLoginOf(account, each));
  if (!isMoved || left === undefined) return { aliases, isMoved, isUnnamed };
  throw new SetupRejected(
    `${found.variable} names a new server, but ${left.variable} still uses ${existing.name} at the old one`,
    "If the database has moved, change both. If the new address is a connection pooler or a replica, name its variable as one for the same server.",
    "sameServer",
  );
}

/**
 * Returns the change without the login's first list of other addresses, if it adds one. The node
 * may be unable to use an address that applications can, such as a sidecar's.
 */
export function withoutAddresses(
  [change]: readonly SecretChange[],
  existing: FolderSecret | undefined,
): readonly SecretChange[] | undefined {
  const stored = JSON.parse(String(existing?.value ?? "{}")) as Fields;
  const text = change?.versions?.[0]?.secretString ?? "{}";
  const { sameServer = [], ...fields } = JSON.parse(text) as { sameServer?: readonly string[] };
  if (!change || sameServer.length === 0 || "sameServer" in stored) return undefined;
  const secretString = JSON.stringify(fields);
  return secretString === JSON.stringify(stored)
    ? []
    : [{ ...change, versions: [{ secretString }] }];
}

/** A pooler may serve the database under another name. */
export function entryOf(alias: Endpoint, { values }: Evaluation, fields: Fields): string {
  const engine = engineOf(String(fields["engine"]));
  const address = addressOf(alias, engine);
  const { database } =
    [...loginsIn(values).values()].find(
      ({ endpoints, user }) =>
        user && endpoints?.some((each) => addressOf(each, engine) === address),
    ) ?? {};
  const isRenamed = engine === "postgres" && database && database !== fields["dbname"];
  return isRenamed ? `${address}/${database}` : address;
}

export function placeOf({
  endpoints = [],
  database: dbname,
  authSource,
}: Login): Fields & Pick<Account, "host" | "port"> {
  return { host: endpoints[0]?.host ?? "", port: endpoints[0]?.port, dbname, authSource };
}
