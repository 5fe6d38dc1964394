// Plans the rotation of a password that is in variables: a secret for the login, and references to
// it in place of each copy. The command line and the console both carry it out with `setUp`.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import type {
  CheckRotationResponse,
  RotationFinding,
  SecretChange,
} from "../../generated/public-contract.ts";
import { addressIn } from "../connection-text.ts";
import { suggestsCredential } from "../obvious-settings.ts";
import { changesFor, isSameContent, type Step, type Wanted } from "./changes.ts";
import { engineOf, stemOf, type Engine } from "./engines.ts";
import { resolvedValues } from "./links.ts";
import { loginOf, passwordIn, type FoundLogin } from "./login-of-variable.ts";
import { hasVariables, variablesOf, type Folder, type FolderSecret } from "./variables.ts";

export interface RotationChoices {
  /** Default: 30, or the schedule that the login has. */
  readonly days?: number | undefined;
  /** The secret of a user who may create users. With it, two users alternate. */
  readonly superuser?: string | undefined;
  readonly engine?: Engine | undefined;
  /** The database's CA certificates. */
  readonly trust?: string | undefined;
  readonly withoutTls?: boolean | undefined;
}

export interface RotationPlan {
  /** The name of the login's secret. */
  readonly login: string;
  readonly functionName: string;
  /** Undefined if the login keeps its schedule. */
  readonly days: number | undefined;
  readonly steps: readonly Step[];
  /** What the user should know before they agree. */
  readonly notes: readonly string[];
  readonly ofLogin: readonly SecretChange[];
  readonly ofVariables: readonly SecretChange[];
}

/** Why there is no plan. `missing` is the choice that would help. */
export interface NoPlan {
  readonly problem: string;
  readonly missing?: "engine";
}

/** Every secret of the folders should have been read. */
export function rotationPlan(
  folders: readonly Folder[],
  name: string,
  choices: RotationChoices,
): RotationPlan | NoPlan {
  const { prefix = "", secrets = [] } = folders.at(-1) ?? {};
  const [variables, values] = [variablesOf(folders), resolvedValues(folders)];
  const source = variables.get(name)?.prefix;
  if (source !== prefix) return { problem: `${name} comes from the shared folder ${source}` };
  if (!values.has(name)) return { problem: `${name} needs a secret that is outside or unreadable` };
  const found = loginOf(name, values);
  const existing = storedLogin(secrets, found);
  const fields = fieldsOf(existing, found, choices);
  if ("problem" in fields) return { ...fields, problem: `${name} ${fields.problem}` };
  const word = existing?.name.slice(prefix.length) ?? loginName(name, variables);
  const isRotated = existing?.isRotated === true;
  const text = JSON.stringify(fields.login);
  const isChanged = existing === undefined || text !== JSON.stringify(parsed(existing));
  if (isRotated && isChanged) {
    return { problem: `${existing.name} is already rotated, so change its fields there` };
  }
  const wanted = referencesFor(folders, values, { word, found, secretName: prefix + word });
  const own: [string, Wanted][] = existing === undefined ? [[word, { value: text }]] : [];
  const plan = changesFor(folders, new Map([...own, ...wanted]), { marksSettings: false });
  const isLogin = (change: SecretChange): boolean => change.name === prefix + word;
  const update = existing && isChanged ? [updateOf(existing, text)] : [];
  const strategy = "masterarn" in fields.login ? "alternating-users" : "single-user";
  const days = choices.days ?? (isRotated ? undefined : 30);
  return {
    login: prefix + word,
    functionName: `${fields.engine}-${strategy}`,
    days,
    steps: plan.steps.filter(({ action }) => action !== "unchanged"),
    notes: notesFor(fields.login, { days, converts: wanted.size > 0 }),
    ofLogin: [...plan.changes.filter(isLogin), ...update],
    ofVariables: plan.changes.filter((change) => !isLogin(change)),
  };
}

type Login = Readonly<Record<string, unknown>>;

function parsed({ value }: FolderSecret): Login {
  return JSON.parse(String(value)) as Login;
}

/** An import or an undo may have put back a password from before a rotation. */
function storedLogin(
  secrets: readonly FolderSecret[],
  found: FoundLogin,
): FolderSecret | undefined {
  const logins = secrets.filter((each) => loginField(each, "host"));
  return (
    logins.find((each) => isSameContent(loginField(each, "password"), found.password)) ??
    logins.find((each) => each.isRotated === true && isOfUser(each, found))
  );
}

/** Undefined unless the secret is a login. */
function loginField(secret: FolderSecret, key: string): string | undefined {
  const fields = typeof secret.value === "string" ? jsonFields(secret.value) : undefined;
  const json = hasVariables(secret) && fields?.has("username") ? fields.get(key) : undefined;
  return json && plainValue(json);
}

function isOfUser(secret: FolderSecret, { host, username }: FoundLogin): boolean {
  const user = (name = ""): string => name.replace(/_clone$/, "");
  const isSameUser = user(loginField(secret, "username")) === user(username);
  return host !== undefined && loginField(secret, "host") === host && isSameUser;
}

function fieldsOf(
  existing: FolderSecret | undefined,
  found: FoundLogin,
  choices: RotationChoices,
): { readonly engine: Engine; readonly login: Login } | NoPlan {
  const { isPlain, engine: guessed, ...place } = found;
  const before: Login = existing === undefined ? place : parsed(existing);
  const engine = engineOf(String(before["engine"])) ?? choices.engine ?? guessed;
  const lacking = ["password", "username", "host"].find((key) => before[key] === undefined);
  if (lacking !== undefined) {
    return { problem: `is no database login: neither it nor a variable like it has a ${lacking}` };
  }
  if (engine === undefined) {
    return { problem: "does not say which database it is for", missing: "engine" };
  }
  const hasNoTls = choices.withoutTls === true || (isPlain && existing === undefined);
  const login = {
    ...before,
    engine: before["engine"] ?? (engine === "mongodb" ? "mongo" : engine),
    ...(hasNoTls && { ssl: false }),
    ...(choices.trust !== undefined && { sslrootcert: choices.trust }),
    ...(choices.superuser !== undefined && { masterarn: choices.superuser }),
  };
  return { engine, login };
}

function updateOf({ name, versionId = "" }: FolderSecret, secretString: string): SecretChange {
  return { name, action: "update", expectedVersionId: versionId, versions: [{ secretString }] };
}

/** With a capital letter, it is one variable, so that none of its fields covers another. */
function loginName(name: string, taken: ReadonlyMap<string, unknown>): string {
  const stem = stemOf(name).replace(/_$/, "").toUpperCase();
  return stem === "" || taken.has(`${stem}_LOGIN`)
    ? `${name.toUpperCase()}_LOGIN`
    : `${stem}_LOGIN`;
}

/** A shorter password may be an ordinary word, so it is replaced only where it is known to be. */
const minDistinctLength = 12;

function referencesFor(
  folders: readonly Folder[],
  values: ReadonlyMap<string, string>,
  login: { readonly word: string; readonly secretName: string; readonly found: FoundLogin },
): Map<string, Wanted> {
  const { username = "", password = "" } = login.found;
  const to = (key: string, filter = ""): string => `{{holdfast:./${login.word}#${key}${filter}}}`;
  const isPassword = (name: string, value: string): boolean =>
    isSameContent(value, password) &&
    (suggestsCredential(name) || value.length >= minDistinctLength);
  const stems = [...values].filter((each) => isPassword(...each)).map(([name]) => stemOf(name));
  const rewritten = (name: string, text: string): string => {
    if (isPassword(name, text)) return to("password");
    const isUser = stems.some((stem) => [`${stem}USER`, `${stem}USERNAME`].includes(name));
    if (isUser && text === username) return to("username");
    const address = addressIn(values.get(name) ?? "");
    if (address?.user === username && isSameContent(address.password, password)) {
      const filter = address.scheme === "" ? "" : "|url";
      const { written = "" } = addressIn(text) ?? {};
      const isLiteral = written !== "" && !written.includes("{{");
      const user = isLiteral ? `${to("username", filter)}:${to("password", filter)}@` : undefined;
      return user === undefined
        ? text.replace(`//${username}:{{`, () => `//${to("username", filter)}:{{`)
        : text.replace(written, () => user);
    }
    if (isSameContent(passwordIn(text), password)) {
      const filter = text.includes("://") ? "|url" : "";
      return text
        .replace(
          /\b((?:password|pwd) ?= ?["']?)[^;&\s"']+/i,
          (_, key: string) => key + to("password", filter),
        )
        .replace(
          /\b((?:user|username|uid|user id) ?= ?["']?)[^;&\s"']+/i,
          (_, key: string) => key + to("username", filter),
        );
    }
    return password.length < minDistinctLength
      ? text
      : text.replaceAll(password, () => to("password"));
  };
  const wanted = new Map<string, Wanted>();
  for (const [name, { value, prefix, secret }] of variablesOf(folders)) {
    const isOther = secret.name !== login.secretName && secret.isRotated !== true;
    if (typeof value !== "string" || prefix !== folders.at(-1)?.prefix || !isOther) continue;
    const next = rewritten(name, value);
    if (next !== value) wanted.set(name, { value: next, notes: [`refers to ${login.word}`] });
  }
  return wanted;
}

function notesFor(
  { username, host, masterarn }: Login,
  { days, converts }: { readonly days: number | undefined; readonly converts: boolean },
): string[] {
  const [user, server] = [String(username), String(host)];
  return [
    days !== undefined && `The password of ${user} at ${server} is changed every ${days} days.`,
    days !== undefined &&
      (masterarn === undefined
        ? "After each change, a running program must read its variables again before it can connect. With a superuser, two users alternate, and the old password goes on working."
        : "Two users alternate, so the old password works until the rotation after the next."),
    converts &&
      "A program that reads these secrets through the AWS API would now see references in place of the user and the password. Programs that get their variables from Holdfast see the same values.",
  ].filter((note) => typeof note === "string");
}

export interface SetupCalls {
  change(changes: readonly SecretChange[]): Promise<unknown>;
  check(request: {
    secretId: string;
    rotationLambdaArn?: string;
    copiesOnly?: true;
  }): Promise<CheckRotationResponse>;
  schedule(request: {
    secretId: string;
    rotationLambdaArn: string;
    rotationRules: { automaticallyAfterDays: number };
    rotateImmediately: false;
  }): Promise<unknown>;
}

export interface SetupResult {
  /** If it is `unchanged`, the check has failed, and no variable has changed. */
  readonly outcome: "scheduled" | "unchanged" | "has copies";
  /** Those that do not say that something works. */
  readonly findings: readonly RotationFinding[];
}

/** The variables change only after the check has passed. Nothing rotates while a copy is left. */
export async function setUp(plan: RotationPlan, calls: SetupCalls): Promise<SetupResult> {
  const { login: secretId, functionName: rotationLambdaArn, ofLogin, ofVariables, days } = plan;
  if (ofLogin.length > 0) await calls.change(ofLogin);
  const isNew = ofLogin.some(({ action, restore }) => action === "create" || restore === true);
  const giveUp = async (): Promise<void> => {
    if (isNew) await calls.change([{ name: secretId, action: "delete" }]);
  };
  const { findings: all } = await calls
    .check({ secretId, ...(days !== undefined && { rotationLambdaArn }) })
    .catch(async (error: unknown) => {
      await giveUp();
      throw error;
    });
  const findings = all.filter(({ verdict, copy }) => verdict !== "works" && copy === undefined);
  if (findings.some(({ verdict }) => verdict === "fails")) {
    await giveUp();
    return { outcome: "unchanged", findings };
  }
  if (ofVariables.length > 0) await calls.change(ofVariables);
  const left = (await calls.check({ secretId, copiesOnly: true })).findings.filter(
    ({ copy }) => copy,
  );
  if (left.length > 0) return { outcome: "has copies", findings: [...findings, ...left] };
  if (days !== undefined) {
    const rotationRules = { automaticallyAfterDays: days };
    await calls.schedule({ secretId, rotationLambdaArn, rotationRules, rotateImmediately: false });
  }
  return { outcome: "scheduled", findings };
}
