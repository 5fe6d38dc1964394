// Turns changed variables into one batch of changes to secrets: the inverse of variables.ts.
import { limitProblem } from "../../../base/import-plan.ts";
import { isJson, jsonFields, withField } from "../../../base/json-object.ts";
import type { SecretChange } from "../../../generated/public-contract.ts";
import { folderOf, withAbsoluteReferences } from "../../../contract/references.ts";
import { autoMark, plainTag } from "../../../contract/sensitive.ts";
import { isSameValue, type Value } from "../../undo/shared/values.ts";
import { definedFolder, type Definition } from "../../../contract/environment-definition.ts";
import { isGuardedInEnvironment, powerOf } from "./guarded-names.ts";
import { brokenReferences, referencesIn, withVariablesLocated } from "./links.ts";
import { looksLikeSetting, suggestsCredential } from "../../../contract/obvious-settings.ts";
import { surprisesIn } from "./surprises.ts";
import {
  hasVariables,
  isNamedByValue,
  isSetting,
  maxSecretsInFolder,
  originOf,
  sourcesIn,
  variablesOf,
  type Content,
  type Folder,
  type FolderSecret,
  type Source,
  type Variable,
} from "./variables.ts";
import { wrappedValue } from "../../../contract/value-marks.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

export type Protection = Pick<SecretChange, "kmsKeyId" | "tags" | "description">;

export interface Wanted {
  /** Its references are live, and `./` is the last folder. Undefined removes the variable. */
  readonly value: Content | undefined;
  /** Marks it as a setting, whatever it looks like. */
  readonly isSetting?: boolean;
  /** A renamed setting stays one, unless its new name suggests a credential. */
  readonly wasSetting?: boolean;
  /** The variable that it copies. A new one is stored in the same way, so references still fit. */
  readonly like?: Source;
  /** An inherited variable that already has the value gets no override. */
  readonly mayInherit?: boolean;
  /** That of the secret from which the value moves. */
  readonly protection?: Protection;
  /** The variable's secret gets this description and these tags, even if its value stays. */
  readonly details?: Omit<Protection, "kmsKeyId"> | undefined;
  /** For the plan. */
  readonly notes?: readonly string[];
}

/** A line of the plan. It never holds a value. */
export interface Step {
  readonly name: string;
  readonly action: "create" | "update" | "restore" | "delete" | "unchanged" | "cannot";
  readonly isSetting?: boolean;
  /** For `cannot`, the reason. */
  readonly notes: readonly string[];
  /** For `cannot`, what a caller may have a remedy for. */
  readonly obstacle?: "rotated" | "shared" | "missing" | "reference" | undefined;
  readonly source?: Source | undefined;
}

export interface Plan {
  readonly steps: readonly Step[];
  /** Each expects the version that was listed. Apply them only if no step is `cannot`. */
  readonly changes: readonly SecretChange[];
  /** Present if one of the changes replaces the definition. */
  readonly definition?: Definition | undefined;
}

export interface PlanChoices {
  /** False for a caller who may not tag secrets. */
  readonly marksSettings: boolean;
  /** The key of new secrets. By default, that of most of the folder's secrets. */
  readonly kmsKeyId?: string | undefined;
  /** Plans a change even if a reference would no longer resolve. */
  readonly force?: boolean | undefined;
}

/**
 * Writes go to the last folder. The secrets for which `isNamedByValue` holds should have been read.
 * Any other that has not is replaced without a comparison.
 */
export function changesFor(
  folders: readonly Folder[],
  wanted: ReadonlyMap<string, Wanted>,
  choices: PlanChoices,
): Plan {
  // Where a variable is stored, and so how to refer to it, is known only after a first pass.
  const first = new Planner(folders, choices);
  for (const [name, each] of wanted) first.apply(name, each);
  const locate = withVariablesLocated(first.result);
  const planner = new Planner(folders, choices);
  const steps = new Map<string, Step>();
  for (const [name, each] of wanted) {
    const value = typeof each.value === "string" ? locate(each.value) : each.value;
    const step = planner.apply(name, { ...each, value });
    const isMade = step.action !== "cannot" && step.action !== "unchanged";
    steps.set(name, isMade ? { ...step, notes: [...(each.notes ?? []), ...step.notes] } : step);
  }
  if (choices.force === true) return { steps: [...steps.values()], changes: planner.changes };
  const brokenBefore = brokenReferences(folders);
  for (const [name, reason] of brokenReferences(planner.result)) {
    const { action = "unchanged" } = steps.get(name) ?? {};
    if (action === "cannot" || (action === "unchanged" && brokenBefore.has(name))) continue;
    steps.set(name, cannot(name, reason, "reference"));
  }
  return { steps: [...steps.values()], changes: planner.changes };
}

/** The changes that must break nothing. A guarded variable needs only the plan's confirmation. */
export function withoutGuarded({
  changes,
  prefix,
  definition,
}: Pick<Plan & Folder, "changes" | "prefix" | "definition">): Plan["changes"] {
  return changes.filter(({ name, action }) => {
    const variable = name.slice(prefix.length);
    return (
      action === "delete" ||
      !isGuardedInEnvironment(variable) ||
      definition?.allow.includes(variable) !== false
    );
  });
}

function cannot(name: string, reason: string, obstacle?: Step["obstacle"], source?: Source): Step {
  return { name, action: "cannot", notes: [reason], obstacle, source };
}

export function isVariableName(name: string): boolean {
  return /^[\w.-]{1,256}$/.test(name);
}

interface Write {
  readonly secret: FolderSecret;
  readonly key?: string | undefined;
  /** The secret's whole new value. */
  readonly content: Content;
}

class Planner {
  readonly #earlier: readonly Folder[];
  readonly #prefix: string;
  readonly #definition: Folder["definition"];
  readonly #choices: PlanChoices;
  readonly #variables: ReadonlyMap<string, Variable>;
  readonly #before: ReadonlyMap<string, FolderSecret>;
  readonly #after: Map<string, FolderSecret>;
  readonly #protections = new Map<string, Protection>();
  /** How many secrets of `#after` count against the folder's limit. */
  #count: number;

  constructor(folders: readonly Folder[], choices: PlanChoices) {
    const { prefix = "", secrets = [], definition } = folders.at(-1) ?? {};
    this.#definition = definition;
    this.#earlier = folders.slice(0, -1);
    this.#prefix = prefix;
    this.#choices = choices;
    this.#variables = variablesOf(folders);
    this.#before = new Map(secrets.map((secret) => [secret.name, secret]));
    this.#after = new Map(this.#before);
    this.#count = secrets.filter(hasVariables).length;
  }

  get result(): readonly Folder[] {
    return [
      ...this.#earlier,
      { prefix: this.#prefix, definition: this.#definition, secrets: [...this.#after.values()] },
    ];
  }

  get changes(): readonly SecretChange[] {
    return [...this.#after.values()].flatMap((after) => {
      const before = this.#before.get(after.name);
      if (before === after) return [];
      const [change, protection] = [
        changeBetween(before, after),
        this.#protections.get(after.name),
      ];
      if (protection === undefined) return change;
      return {
        ...change,
        ...protection,
        tags: [...(protection.tags ?? []), ...(change.tags ?? [])],
      };
    });
  }

  apply(name: string, wanted: Wanted): Step {
    const current = this.#variables.get(name);
    const { value } = wanted;
    if (value === undefined) return this.#remove(name, current);
    if (!isVariableName(name)) {
      return cannot(name, "a name has up to 256 letters, digits and characters of _.-");
    }
    const isSettled = current?.rivals.length === 0;
    const isHere = isSettled && current.prefix === this.#prefix;
    if (isHere && wanted.details && sourcesIn(this.#prefix, current.secret).length > 1) {
      const remedy = quotedCommand("secret update", current.secret.name);
      const reason = `it is one key of ${current.secret.name}, whose keys share a note and an expiry`;
      return cannot(name, `${reason}. Change those with ${remedy}`);
    }
    const mayStay = isSettled && (wanted.mayInherit === true || !this.#isInherited(current));
    if (mayStay && isSameContent(current.value, value)) return this.#keep(current, wanted);
    if (isHere && current.secret.isRotated === true) return rotated(current);
    const write =
      this.#inPlace(name, value, isHere ? current : wanted.like) ?? this.#named(name, value);
    if (typeof write === "string") return cannot(name, write);
    const problem = this.#problemWith(write, value);
    if (problem !== undefined) return cannot(name, problem);
    return this.#store(name, write, wanted);
  }

  #put(secret: FolderSecret): void {
    const before = this.#after.get(secret.name) ?? { name: secret.name };
    this.#count += Number(hasVariables(secret)) - Number(hasVariables(before));
    this.#after.set(secret.name, secret);
  }

  #isInherited({ prefix }: Variable): boolean {
    return this.#definition !== undefined && prefix !== this.#prefix;
  }

  #keep(current: Variable, wanted: Wanted): Step {
    const { name, secret, key, prefix } = current;
    const step = { name, isSetting: isSetting(current), notes: [] };
    const mark = this.#markOf(name, wanted, secret);
    const marks = !step.isSetting && key === undefined && mark !== undefined;
    if (prefix !== this.#prefix && wanted.details) {
      return cannot(name, `set its note or expiry in the shared folder ${prefix}`);
    }
    if (prefix !== this.#prefix || !(marks || wanted.details)) {
      return { ...step, action: "unchanged" };
    }
    this.#put({ ...secret, ...this.#after.get(secret.name), ...(marks && { mark }) });
    if (wanted.details) this.#protections.set(secret.name, wanted.details);
    return {
      name,
      action: "update",
      isSetting: step.isSetting || marks,
      notes: ["its value stays"],
    };
  }

  /** In the secret that `model` is derived from, or in its namesake in this folder. */
  #inPlace(name: string, value: Content, model: Source | undefined): Write | undefined {
    if (model === undefined || model.isOwn) return undefined;
    const secretName = this.#prefix + model.secret.name.slice(model.prefix.length);
    const secret = this.#after.get(secretName) ?? { name: secretName };
    const stored = hasVariables(secret) ? secret.value : "{}";
    if (stored === undefined || secret.isRotated === true || secret.isLeased === true) {
      return undefined;
    }
    const { key } = model;
    const folder = folderOf(secretName);
    const text =
      typeof value === "string" && folder !== this.#prefix && this.#definition === undefined
        ? withAbsoluteReferences(value, this.#prefix)
        : value;
    const content = key === undefined ? text : withKey(stored, model, text);
    if (content === undefined || content.length === 0) return undefined;
    // The secret must stand for this variable, and go on standing for its others.
    const namesIn = (held: Content | undefined): string[] =>
      sourcesIn(this.#prefix, { name: secretName, value: held }).map((each) => each.name);
    const [was, now] = [hasVariables(secret) ? namesIn(stored) : [], namesIn(content)];
    const fits = [name, ...was].every((each) => now.includes(each));
    const hasRivals = this.#variables.get(name)?.rivals.length !== 0 && this.#variables.has(name);
    return fits && !hasRivals ? { secret, key, content } : undefined;
  }

  /** In the secret that is named after the variable. Otherwise, why that is impossible. */
  #named(name: string, value: Content): Write | string {
    const secret = this.#after.get(this.#prefix + name) ?? { name: this.#prefix + name };
    const isOwn = sourcesIn(this.#prefix, secret).some((source) => source.isOwn);
    if (secret.isLeased === true || secret.isRotated === true || (hasVariables(secret) && !isOwn)) {
      return `the secret ${secret.name} holds something else`;
    }
    const isBare = !isNamedByValue(this.#prefix, secret) && value.length > 0;
    if (typeof value !== "string") {
      return isBare ? { secret, content: value } : "a binary value needs a name with a capital";
    }
    const isExact = isBare && wrappedValue(secret.name, value) === undefined;
    return { secret, content: isExact ? value : JSON.stringify({ [name]: value }) };
  }

  #problemWith({ secret, content }: Write, value: Content): string | undefined {
    if (typeof value === "string" && value.includes("\0")) return "its value has a NUL character";
    if (definedFolder(secret.name) !== undefined) {
      return `the name ${secret.name} is reserved for the environment's definition`;
    }
    if (!hasVariables(secret) && this.#count >= maxSecretsInFolder) {
      return `an environment's folder holds at most ${maxSecretsInFolder} secrets`;
    }
    const versions = [{ value: content, labels: ["AWSCURRENT"] }];
    return limitProblem({ name: secret.name, versions });
  }

  #store(name: string, { secret, key, content }: Write, wanted: Wanted): Step {
    const current = this.#variables.get(name);
    const mark = markAfter(secret.mark, key, this.#markOf(name, wanted, secret));
    const kmsKeyId = this.#before.has(secret.name) ? secret.kmsKeyId : this.#keyFor(wanted);
    const versionId = secret.versionId ?? "";
    const after = { ...secret, versionId, value: content, mark, kmsKeyId, isDeleted: false };
    this.#put(after);
    this.#protect(secret.name, wanted);
    const source = sourcesIn(this.#prefix, after).find((each) => each.name === name);
    const isNowSetting = source !== undefined && isSetting(source);
    const notes = [
      source?.isOwn === false && `in ${originOf(source)}`,
      current !== undefined &&
        current.secret.name !== secret.name &&
        `${this.#isInherited(current) ? "now overrides" : "in place of"} ${[current, ...current.rivals].map(originOf).join(" and ")}`,
      secret.mark !== undefined && mark !== secret.mark && !isNowSetting && "no longer a setting",
      droppedReferences(current?.value, wanted.value),
      ...surprisesIn(
        name,
        wanted.value,
        (each) => this.#variables.has(each) || this.#after.has(this.#prefix + each),
      ),
      source &&
        isGuardedInEnvironment(name) &&
        `${quotedCommand("run")} will not start with it unless you add --env '${name}=${originOf(source)}', because it controls ${powerOf(name)}`,
    ].filter((note) => typeof note === "string");
    const isNew = current === undefined;
    const action = secret.isDeleted === true ? "restore" : isNew ? "create" : "update";
    return { name, action, isSetting: isNowSetting, notes, source };
  }

  #protect(name: string, { protection, details }: Wanted): void {
    if (protection) {
      // A restored secret would keep its former key.
      const { kmsKeyId = this.#before.get(name)?.kmsKeyId && "" } = protection;
      this.#protections.set(name, { ...protection, kmsKeyId });
    } else if (details) this.#protections.set(name, details);
  }

  /** Undefined for a value that is no setting. */
  #markOf(name: string, wanted: Wanted, { mark }: FolderSecret): string | undefined {
    const { value, isSetting: isChosen, like } = wanted;
    const mayMark = this.#choices.marksSettings || mark !== undefined;
    if (isChosen === true && (mayMark || like === undefined)) return "true";
    if (!mayMark || typeof value !== "string") return undefined;
    if (looksLikeSetting(name, value)) return mark === "true" ? mark : autoMark;
    return wanted.wasSetting && !suggestsCredential(name) ? "true" : undefined;
  }

  /** Its neighbours' usual key, or its original's, so that it is not open to more readers. */
  #keyFor({ like }: Wanted): string | undefined {
    const counts = new Map<string | undefined, number>();
    for (const { kmsKeyId } of [...this.#before.values()].filter(hasVariables)) {
      counts.set(kmsKeyId, (counts.get(kmsKeyId) ?? 0) + 1);
    }
    const [usual = [like?.secret.kmsKeyId]] = [...counts].sort(([, one], [, other]) => other - one);
    return this.#choices.kmsKeyId ?? usual[0];
  }

  /** From every secret of the folder, or a covered one would take its place. */
  #remove(name: string, current: Variable | undefined): Step {
    if (current === undefined) return cannot(name, "there is no such variable", "missing");
    const all = [current, ...current.covered];
    const own = all.filter(({ prefix }) => prefix === this.#prefix);
    if (own.length === 0) {
      return cannot(name, `it comes from the shared folder ${current.prefix}`, "shared", current);
    }
    const [login] = own.filter(({ secret }) => secret.isRotated === true);
    if (login === current) return rotated(login);
    // Removing a variable that covers a rotated login's brings that one back.
    const removed = own.filter(({ secret }) => secret.isRotated !== true);
    for (const { secret, key } of removed) {
      const latest = this.#after.get(secret.name) ?? secret;
      const rest =
        key === undefined || typeof latest.value !== "string"
          ? undefined
          : withField(latest.value, key, undefined);
      this.#put({ ...latest, value: rest, isDeleted: rest === undefined });
    }
    const next = all.find((each) => !removed.includes(each));
    const notes = [
      ...removed.filter(({ isOwn }) => !isOwn).map((each) => `from ${originOf(each)}`),
      ...(next === undefined ? [] : [`it now comes from ${originOf(next)}`]),
    ];
    return { name, action: "delete", notes, source: current };
  }
}

function rotated(source: Source): Step {
  const reason = `it comes from ${source.secret.name}, which is rotated`;
  return cannot(source.name, reason, "rotated", source);
}

/** A number, a boolean or a collection stays one if the new value can be. */
function withKey(object: Content, model: Source, value: Content): string | undefined {
  const fields = typeof object === "string" ? jsonFields(object) : undefined;
  if (typeof object !== "string" || typeof value !== "string" || !fields) return undefined;
  const { key = "", secret } = model;
  const old = typeof secret.value === "string" ? jsonFields(secret.value)?.get(key) : undefined;
  const types = [/^-?\d/, /^(?:true|false)$/, /^\[/, /^\{/];
  const isTyped = types.some((type) => type.test(old ?? "") && type.test(value));
  const isExact = isTyped && isJson(value) && value === value.trim();
  return withField(object, key, isExact ? value : JSON.stringify(value));
}

/** A key of a JSON secret is never marked, because the tag has room for only a few. */
function markAfter(
  mark: string | undefined,
  key: string | undefined,
  wanted: string | undefined,
): string | undefined {
  if (wanted !== undefined) return key === undefined ? wanted : mark;
  const others = mark?.split(" ").filter((each) => ![key, "true", ""].includes(each)) ?? [];
  return key === undefined || others.length === 0 ? undefined : others.join(" ");
}

function droppedReferences(before: Content | undefined, after: Content | undefined): unknown {
  const idsIn = (value: Content | undefined): string[] =>
    typeof value === "string" ? referencesIn(value).map(({ secretId }) => secretId) : [];
  const dropped = new Set(idsIn(before).filter((id) => !idsIn(after).includes(id)));
  return (
    dropped.size > 0 && `no longer refers to ${[...dropped].join(", ")}, and will miss its changes`
  );
}

function changeBetween(before: FolderSecret | undefined, after: FolderSecret): SecretChange {
  const { name, value = "", mark, kmsKeyId } = after;
  const tags = mark === undefined || mark === before?.mark ? [] : [{ key: plainTag, value: mark }];
  const versions = [storedValue(value)];
  if (before === undefined) return { name, action: "create", versions, tags, kmsKeyId };
  const expectedVersionId = before.versionId ?? "";
  if (after.isDeleted === true) return { name, action: "delete", expectedVersionId };
  return {
    name,
    action: "update",
    expectedVersionId,
    restore: before.isDeleted === true || undefined,
    versions: isSameContent(before.value, value) ? [] : versions,
    tags,
    removeTagKeys: mark === undefined && before.mark !== undefined ? [plainTag] : [],
  };
}

function storedValue(content: Content): Value {
  return typeof content === "string" ? { secretString: content } : { secretBinary: content };
}

/** False if one is unknown. */
export function isSameContent(one: Content | undefined, other: Content | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  return isSameValue(storedValue(one), storedValue(other));
}
