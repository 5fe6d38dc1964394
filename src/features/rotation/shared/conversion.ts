// Plans how a rotation set-up converts variables: it replaces the user and the password with
// references to the login's secret. For example, `host=db user=app password=PASSWORD` becomes:
//
//   host=db user={{holdfast:./DB_LOGIN#username}} password={{holdfast:./DB_LOGIN#password}}
//
// Logins are found in resolved values, but the set-up must edit stored values, which may already
// contain references. So this file cuts a stored value into pieces, notes which part of the
// resolved value each piece yields, and replaces the pieces that yield the user or the password.
//
// Whatever cannot be converted stays as it is. proof.ts then decides whether the result is safe.
import { assert } from "../../../base/assert.ts";
import { planVariableChanges, type Plan, type Wanted } from "../../environments/shared/changes.ts";
import { type Variable, lastFolder } from "../../environments/shared/variables.ts";
import { folderOf, inFolder, templatePieces, textFilters } from "../../../contract/references.ts";
import {
  classifyLogins,
  SetupRejected,
  type Account,
} from "../../environments/shared/login-account.ts";
import { Evaluation, type Sources } from "../../environments/shared/what-if.ts";
import {
  loginsIn,
  type Login,
  type VariableSpan,
} from "../../environments/shared/login-variables.ts";
import type { LoginSecret } from "./login-secret.ts";

interface Conversion extends Plan {
  /** The secrets from which the converted variables got their password before the set-up. */
  readonly passwordSecrets: readonly string[];
}

/**
 * Plans the writes to the login's secret and to the variables, or throws `SetupRejected`.
 *
 * An existing reference stays if it will lead to the login's secret. If DB_URL refers to
 * DB_PASSWORD, only DB_PASSWORD gets the new reference, so an environment that overrides
 * DB_PASSWORD still sees its own password in DB_URL.
 */
export function planConversion(
  sources: Sources,
  before: Evaluation,
  login: LoginSecret,
): Conversion {
  const { account, trial } = login;
  const { prefix, secrets } = lastFolder(sources.folders);
  const loginName = login.name.slice(prefix.length);
  const isConvertible = (name: string | undefined): boolean =>
    name !== login.name && secrets.some((each) => each.name === name && !each.isRotated);
  const { own } = classifyLogins(account, before.values, before.variables);
  const replacements = own
    .flatMap((each) => listReplacements(each, account))
    .filter(({ variable }) => isConvertible(before.variables.get(variable)?.secret.name));
  const created: [string, Wanted][] = login.existing ? [] : [[loginName, { value: login.text }]];
  const planWrites = ({ wanted }: RewrittenVariables): Plan =>
    planVariableChanges(sources.folders, new Map([...created, ...wanted]), {
      marksSettings: false,
      rejectsBroken: true,
    });

  // The first pass keeps every existing reference, and then simulates a rotation.
  const firstPass = planWrites(rewriteVariables(before, replacements, loginName, () => true));
  const rotated = new Evaluation(sources, [...firstPass.changes, trial.change]);
  const rotatedLogins = loginsIn(rotated.values, [trial.account.password]);
  const followedRotation = ({ loginVariable, part }: Replacement): boolean =>
    rotatedLogins.get(loginVariable)?.[part]?.value === trial.account[part];
  // The second pass keeps only the references that followed the simulated rotation.
  const rewritten = rewriteVariables(before, replacements, loginName, followedRotation);

  const passwordSecrets = [...rewritten.passwordSecrets];
  const foreign = passwordSecrets.find((name) => name !== login.name && !isConvertible(name));
  if (foreign !== undefined) {
    const problem = `The password comes from ${foreign}, which is rotated or in another folder`;
    throw new SetupRejected(problem, "Set up the rotation there.");
  }
  const { steps, changes } = planWrites(rewritten);
  const stuck = steps.find(({ action }) => action === "cannot");
  if (stuck) {
    throw new SetupRejected(`${stuck.name}: ${stuck.notes.join("; ")}`, "Correct that first.");
  }
  return { steps, changes: login.update ? [login.update, ...changes] : changes, passwordSecrets };
}

/** A user or a password in a resolved value, which should become a reference. */
interface Replacement extends VariableSpan {
  readonly part: "user" | "password";
  /**
   * Names the login that uses this user or password. If DB_URL gets its user from DB_USER, then
   * `variable` is DB_USER and `loginVariable` is DB_URL.
   */
  readonly loginVariable: string;
}

function listReplacements(login: Login, account: Account): Replacement[] {
  const { variable: loginVariable, user, password } = login;
  const replacements: Replacement[] = [];
  // The empty user in `redis://:PASSWORD@cache` stays empty, unless rotations change the user.
  if (user !== undefined && (user.value !== "" || account.alternates)) {
    replacements.push({ ...user, loginVariable, part: "user" });
  }
  if (password !== undefined) replacements.push({ ...password, loginVariable, part: "password" });
  return replacements;
}

interface RewrittenVariables {
  /** The new stored value of each variable that changes. */
  readonly wanted: ReadonlyMap<string, Wanted>;
  readonly passwordSecrets: ReadonlySet<string>;
}

/**
 * Applies the replacements to the stored values. `loginName` is the name of the login's secret
 * without its folder. If a user or a password already contains a reference, `keepsReference`
 * decides whether it stays as it is.
 */
function rewriteVariables(
  before: Evaluation,
  replacements: readonly Replacement[],
  loginName: string,
  keepsReference: (replacement: Replacement) => boolean,
): RewrittenVariables {
  const wanted = new Map<string, Wanted>();
  const passwordSecrets = new Set<string>();
  for (const [name, variable] of before.variables) {
    const inVariable = replacements.filter((each) => each.variable === name);
    if (inVariable.length === 0) continue;
    let pieces = cutIntoPieces(before, variable);
    for (const replacement of inVariable) {
      const { start, end, part } = replacement;
      const head = pieces.filter((piece) => piece.end <= start && piece.start < start);
      const tail = pieces.filter((piece) => piece.start >= end);
      const replaced = pieces.slice(head.length, pieces.length - tail.length);
      // A reference cannot be replaced if it yields more than this part, such as `app:PASSWORD`.
      if (replaced.some((piece) => piece.start < start || piece.end > end)) continue;
      const sources = replaced.flatMap((piece) => piece.sources);
      if (sources.length > 0 && keepsReference(replacement)) continue;
      const written = formatReference(before, replacement, loginName);
      pieces = [...head, { written, start, end, sources: [] }, ...tail];
      if (part !== "password") continue;
      for (const secret of [variable.secret.name, ...sources]) passwordSecrets.add(secret);
    }
    const value = pieces.map(({ written }) => written).join("");
    if (value !== variable.value) wanted.set(name, { value, notes: [`refers to ${loginName}`] });
  }
  return { wanted, passwordSecrets };
}

/** One reference, escape or character of a stored value. */
interface Piece {
  readonly written: string;
  /** The piece yields the characters from `start` to `end` of the resolved value. */
  readonly start: number;
  readonly end: number;
  /** The secrets that the piece reads, if it is an existing reference. */
  readonly sources: readonly string[];
}

function cutIntoPieces(before: Evaluation, { value, secret }: Variable): Piece[] {
  const pieces: Piece[] = [];
  const add = (written: string, resolved: string, sources: readonly string[] = []): void => {
    const start = pieces.at(-1)?.end ?? 0;
    pieces.push({ written, start, end: start + resolved.length, sources });
  };
  for (const { part, written } of templatePieces(String(value), secret.name)) {
    if (typeof part !== "string") {
      const [reference] = inFolder([part], folderOf(secret.name));
      assert(typeof reference === "object", "inFolder maps a reference to a reference");
      const traced = before.trace(reference);
      add(written, traced.value, traced.sources);
    } else if (part === written) {
      for (const character of written) add(character, character);
    } else {
      // The escape `{{!` yields `{{`, and must stay in one piece.
      add(written, part);
    }
  }
  return pieces;
}

/**
 * Returns the reference that replaces a user or a password, with the filter `|url` where needed.
 *
 * The filter percent-encodes the value. Drivers decode percent escapes before the `@` of a URL, so
 * a reference there always gets the filter. Some drivers do not decode a URL's query, so a
 * reference in a query gets the filter only if that reproduces the present text. For example, the
 * password `a/b` gets the filter if the query has `a%2Fb`, but not if it has `a/b`.
 */
function formatReference(before: Evaluation, replacement: Replacement, loginName: string): string {
  const { variable, start, end, value, urlPart, part } = replacement;
  const written = before.values.get(variable)?.slice(start, end);
  const isEncodedQuery = urlPart === "query" && textFilters.url(value) === written;
  const filter = urlPart === "user" || isEncodedQuery ? "|url" : "";
  const field = part === "user" ? "username" : "password";
  return `{{holdfast:./${loginName}#${field}${filter}}}`;
}
