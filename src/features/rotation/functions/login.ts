// Parses a database secret (AWS: "JSON structure of AWS Secrets Manager secrets"): the server, the
// user, and which secret holds the superuser. Unknown keys are preserved.
import { systemCas } from "../../../base/system-cas.ts";
import { parseJson } from "../../../base/json-text.ts";
import { readFailure } from "../../../base/text-file.ts";
import { misconfigured } from "./rotation-function.ts";
import { jsonIfAny } from "../../../base/json-object.ts";
import { reservedUserReason } from "../../../contract/secret-kinds.ts";
import { splitAlias } from "../../environments/api.ts";

/** Connection settings. Invariant: no string has a NUL, which would truncate it in the protocol. */
export interface Login {
  readonly host: string;
  readonly port: number;
  readonly username: string;
  readonly password: string;
  readonly dbname: string | undefined;
  /** MongoDB's authentication database, if it differs from `dbname`. */
  readonly userDatabase?: string;
  /** `off` only if the secret has `"ssl": false`. */
  readonly tls: "verified" | "off";
  /** The target's CA certificate in PEM, trusted instead of the system's CAs. */
  readonly authority: string | undefined;
  /** Other Redis nodes that have the user, and may be sent this login's password. */
  readonly nodes?: readonly Address[];
  /** Other addresses at which applications reach this server, such as those of a pooler. */
  readonly sameServer?: readonly Address[];
}

/** An engine's constraints and defaults for a login. */
export interface LoginRules {
  /** Display name, such as "PostgreSQL". */
  readonly title: string;
  /** Accepted values of `engine`, in lower case. Editions such as `oracle-ee` match too. */
  readonly engines: readonly string[];
  readonly port: number;
  readonly longestNameBytes: number;
  /** Set if the database folds the case of unquoted names. */
  readonly namesAre?: "upper_case";
}

/** The fields of a secret's JSON value. */
export type SecretMembers = Readonly<Record<string, unknown>>;

export function parseMembers(text: string): SecretMembers {
  const members = membersIfAny(text);
  if (members !== undefined) return members;
  throw misconfigured(
    `The secret's value must be a JSON object with host, username and password${syntaxError(text)}.`,
  );
}

/** Undefined unless `text` is a JSON object. Ignores a byte order mark, which editors may add. */
export function membersIfAny(text: string): SecretMembers | undefined {
  const parsed = jsonIfAny(text.replace(/^\uFEFF/, ""));
  const isObject = typeof parsed === "object" && parsed !== null && !Array.isArray(parsed);
  return isObject ? (parsed as SecretMembers) : undefined;
}

/** Throws `misconfigured`, with AWS's message where AWS has one. */
export function loginFrom(members: SecretMembers, rules: LoginRules): Login {
  const engine = requireText(members, "engine").trim().toLowerCase();
  if (!rules.engines.some((known) => engine === known || engine.startsWith(`${known}-`))) {
    throw misconfigured(`The secret's engine must be ${rules.engines.join(" or ")}.`);
  }
  return {
    host: hostFrom(requireText(members, "host")),
    port: portFrom(members["port"] ?? rules.port),
    username: fittingName(userFrom(members, rules), rules),
    password: requireText(members, "password"),
    dbname: databaseOf(members),
    tls: isOff(members["ssl"]) ? "off" : "verified",
    authority: textAt(members, "sslrootcert"),
    nodes: addressesAt(members, "nodes"),
    sameServer: addressesAt(members, "sameServer"),
  };
}

/** MongoDB defines a user in `authSource`, which may differ from the database that it uses. */
export function databaseOf(members: SecretMembers): string | undefined {
  return textAt(members, "authSource") ?? textAt(members, "dbname");
}

export type Address = Pick<Login, "host" | "port">;

/** Reads `host:port`. An IPv6 address may be in brackets. Throws `misconfigured`. */
export function addressFrom(text: string): Address {
  const [, host = "", port] = /^\[?(.*?)\]?:(\d+)$/.exec(text) ?? [];
  if (port === undefined) {
    throw misconfigured(`${quoted(text.slice(0, 100))} must have the form host:port.`);
  }
  return { host: hostFrom(host), port: portFrom(port) };
}

function addressesAt(members: SecretMembers, key: string): readonly Address[] {
  const value = members[key] ?? [];
  if (Array.isArray(value)) {
    return value
      .map(splitAlias)
      .map(({ address, ...rest }) => ({ ...addressFrom(address), ...rest }));
  }
  throw misconfigured(`The secret's ${key} must be a list such as ["10.0.0.2:6379"].`);
}

/** Compares ports too: another port of the same host may belong to a different server. */
export function isSameServer(one: Login, other: Login): boolean {
  return one.host.toLowerCase() === other.host.toLowerCase() && one.port === other.port;
}

/** The TLS option that selects the CA for verifying the target's certificate. */
export function trustOf({ authority }: Login): { readonly ca: string } {
  return { ca: authority ?? systemCas() };
}

/**
 * Throws `misconfigured` for a name that the database would truncate, possibly to another's, and
 * for a reserved user, whose clone or new password would outlast it.
 */
export function fittingName(name: string, { title, longestNameBytes }: LoginRules): string {
  const reserved = reservedUserReason(name);
  if (reserved !== undefined) throw misconfigured(`${quoted(name)} ${reserved}. Use a fixed user.`);
  if (Buffer.byteLength(name) <= longestNameBytes) return name;
  throw misconfigured(
    `${title} allows user names of at most ${longestNameBytes} bytes. Use a shorter one than ${quoted(name)}.`,
  );
}

/** Quotes a name for a message, so that it cannot be mistaken for part of the message. */
export function quoted(name: string): string {
  return JSON.stringify(name);
}

function userFrom(members: SecretMembers, { namesAre }: LoginRules): string {
  const username = requireText(members, "username");
  return namesAre === "upper_case" ? username.toUpperCase() : username;
}

export function requireText(members: SecretMembers, key: string): string {
  const text = textAt(members, key);
  if (text !== undefined) return text;
  const similar = Object.keys(members).find((each) => each !== key && each.toLowerCase() === key);
  const hint = similar === undefined ? "" : `: rename ${quoted(similar)}, keys are case-sensitive`;
  throw misconfigured(`${key} key is missing from secret JSON${hint}`);
}

/** Undefined if the field is missing, null or empty. Throws `misconfigured` if it is invalid. */
export function textAt(members: SecretMembers, key: string): string | undefined {
  const value = members[key];
  if (value === undefined || value === null || value === "") return undefined;
  if (typeof value !== "string") throw misconfigured(`The secret's ${key} must be a string.`);
  if (value.includes("\0")) {
    throw misconfigured(`The secret's ${key} must not contain a NUL character.`);
  }
  return value;
}

/** Some drivers take a URL, so a host must not be able to inject other parts of one. */
function hostFrom(host: string): string {
  // The `endpoint` attribute of an RDS instance has this form.
  if (/^[\w.-]+:\d+$/.test(host)) {
    throw misconfigured("The secret's host includes a port. Move the port to the field port.");
  }
  if (/^[\w.:-]+$/.test(host)) return host;
  throw misconfigured("The secret's host must be a host name or an IP address.");
}

function portFrom(value: unknown): number {
  const port = typeof value === "string" ? Number(value) : value;
  if (typeof port === "number" && Number.isInteger(port) && port > 0 && port < 65_536) return port;
  throw misconfigured("The secret's port must be a number from 1 to 65535.");
}

function isOff(ssl: unknown): boolean {
  return ssl === false || (typeof ssl === "string" && ssl.toLowerCase() === "false");
}

/** Only for text that resembles JSON: a position in a bare password would reveal some of it. */
function syntaxError(text: string): string {
  try {
    if (text.includes('":')) parseJson(text.replace(/^\uFEFF/, ""));
    return "";
  } catch (error) {
    return `, but has ${readFailure(error)}`;
  }
}
