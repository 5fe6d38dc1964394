// Plans the changes of secrets that give an environment the variables that a user wants. This is
// the inverse of variables.ts, which derives the variables from the secrets.
//
// Suppose that `shop/dev/db` holds `{"host": "h", "password": "p"}`, and a user sets DB_HOST,
// DB_PASSWORD and a new PORT. The plan has three steps to show to the user, one for each variable.
// It has two changes to send to the server: one updates `shop/dev/db`, and one creates
// `shop/dev/PORT`.
//
// The planner calls no server, and guarantees the following:
// - It changes only the environment's own folder, and never an included one.
// - It never replaces the value of a rotated or leased secret.
// - Each change of an existing secret expects the listed version, so no concurrent write is lost.
//
// variable-writes.ts chooses the secret for each value, setting-marks.ts decides which values are
// marked as settings, value-details.ts plans notes and expiry dates, and planned-folder.ts collects
// the changes.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type { Definition } from "../../../contract/environment-definition.ts";
import type { SecretChange } from "../../../generated/public-contract.ts";
import { isSameValue } from "../../../contract/secret-value.ts";
import { isGuardedInEnvironment, describeWhatItControls } from "./guarded-names.ts";
import { brokenReferences, createVariableLocator, referencesIn } from "./links.ts";
import { PlannedFolder, storedValue } from "./planned-folder.ts";
import { chooseMark, markAfterWrite } from "./setting-marks.ts";
import { findLikelyMistakes } from "./surprises.ts";
import { checkWrite, planNamedWrite, planWriteLike, type Write } from "./variable-writes.ts";
import {
  isSetting,
  lastFolder,
  formatOrigin,
  originsIn,
  variablesOf,
  type Content,
  type Folder,
  type FolderSecret,
  type VariableOrigin,
  type Variable,
} from "./variables.ts";
import {
  describeExpiry,
  detailsOfEqualCopy,
  planDetails,
  toMetadata,
  type Details,
} from "./value-details.ts";

/** Holds the metadata that a value takes along when it moves to another secret. */
export type Protection = Pick<SecretChange, "kmsKeyId" | "tags" | "description" | "removeTagKeys">;

/** Describes what the user wants one variable to become. */
export interface Wanted {
  /**
   * Undefined removes the variable. The value may contain references, in which `./` means the
   * environment's own folder.
   */
  readonly value: Content | undefined;
  /** If this is true, the value is marked as a setting even if it does not look like one. */
  readonly isSetting?: boolean;
  /**
   * This is true for a renamed setting, which stays a setting unless its new name suggests a
   * credential. It is false for a renamed secret, which stays one whatever its new name.
   */
  readonly wasSetting?: boolean;
  /**
   * If the value is promoted (copied from another environment), this is the original variable. The
   * planner stores a new variable in the same way as the original: `dev/db#host` is promoted to
   * `prod/db#host`, so references to `./db#host` still resolve.
   */
  readonly like?: VariableOrigin;
  /** If this is true and the environment already inherits the same value, no override is stored. */
  readonly mayInherit?: boolean;
  /** The variable's secret gets this metadata from the secret that held the value before. */
  readonly protection?: Protection;
  /** The variable's secret gets this note and this expiry date, even if its value stays. */
  readonly details?: Details | undefined;
  /** If this is true, only `details` and `isSetting` apply. The value need not have been read. */
  readonly keepsValue?: boolean;
  /** Only a reference is spelled differently, so the secret keeps its mark and its expiry date. */
  readonly isRewritten?: boolean;
  /** The plan shows these notes if the variable changes. */
  readonly notes?: readonly string[];
}

/**
 * Describes what happens to one variable. A client prints each step as one line of the plan, so the
 * notes must not reveal a sensitive value.
 */
export interface Step {
  readonly name: string;
  readonly action: "create" | "update" | "restore" | "delete" | "unchanged" | "cannot";
  readonly isSetting?: boolean;
  /** If the action is `cannot`, the only note gives the reason. */
  readonly notes: readonly string[];
  /** Classifies the reason for `cannot`, so that a client can suggest a remedy. */
  readonly obstacle?: "rotated" | "shared" | "missing" | undefined;
  /**
   * Says where the variable will be stored or, for `delete` and `cannot`, where it is stored now.
   */
  readonly source?: VariableOrigin | undefined;
}

export interface Plan {
  readonly steps: readonly Step[];
  /** The caller must not apply these changes if any step has the action `cannot`. */
  readonly changes: readonly SecretChange[];
  /** This is the new definition, if the first change stores the environment's definition. */
  readonly definition?: Definition | undefined;
  /** The plan adds these secrets to `uses`. */
  readonly declared?: readonly string[];
}

export interface PlanChoices {
  /**
   * Pass false if the caller may not tag secrets. The planner then does not mark new settings
   * automatically.
   */
  readonly marksSettings: boolean;
  /**
   * Pass true if the caller may change tags and descriptions, and will apply the plan rather than
   * propose it. Otherwise the plan changes only the notes and expiry dates that the user has given.
   */
  readonly editsDetails?: boolean;
  /** New secrets get this encryption key. The default is the most common key in the folder. */
  readonly kmsKeyId?: string | undefined;
  /**
   * If this is true, a variable that would not resolve gets the action `cannot`. Otherwise that is
   * left to the server's dry run, which also sees the other environments.
   */
  readonly rejectsBroken?: boolean | undefined;
}

/**
 * Plans the changes to the last of `folders` that give each variable its wanted value.
 *
 * The caller should first read every secret for which `isNamedByValue` is true, such as
 * `shop/dev/db`, because only its value says which variables it sets. The caller need not read a
 * secret such as `shop/dev/PORT`. The planner cannot compare an unread value, however, so setting
 * PORT then writes a new version even if the value is the same.
 */
export function planVariableChanges(
  folders: readonly Folder[],
  wanted: ReadonlyMap<string, Wanted>,
  choices: PlanChoices,
): Plan {
  // A wanted value may refer to a variable that this same plan creates. A trial run finds out which
  // secret will hold each variable, so that such a reference can name that secret.
  const trial = new Planner(folders, choices);
  for (const [name, each] of wanted) trial.apply(name, each);
  const locateVariables = createVariableLocator(trial.foldersAfter);

  const planner = new Planner(folders, choices);
  const steps = new Map<string, Step>();
  for (const [name, each] of wanted) {
    const value = typeof each.value === "string" ? locateVariables(each.value) : each.value;
    const step = planner.apply(name, { ...each, value });
    const isChanged = step.action !== "cannot" && step.action !== "unchanged";
    const { notes = [] } = each;
    steps.set(name, isChanged ? { ...step, notes: [...notes, ...step.notes] } : step);
  }
  if (choices.rejectsBroken) rejectBrokenVariables(steps, folders, planner.foldersAfter);
  return { steps: [...steps.values()], changes: planner.changes };
}

/**
 * Sets a `cannot` step for each variable that would not resolve after the plan. A variable that is
 * broken already does not block the plan, unless the plan changes that variable.
 */
function rejectBrokenVariables(
  steps: Map<string, Step>,
  before: readonly Folder[],
  after: readonly Folder[],
): void {
  const brokenBefore = brokenReferences(before);
  for (const [name, reason] of brokenReferences(after)) {
    const action = steps.get(name)?.action ?? "unchanged";
    if (action === "cannot") continue;
    if (action === "unchanged" && brokenBefore.has(name)) continue;
    steps.set(name, cannot(name, reason));
  }
}

function cannot(
  name: string,
  reason: string,
  obstacle?: Step["obstacle"],
  source?: VariableOrigin,
): Step {
  return { name, action: "cannot", notes: [reason], obstacle, source };
}

export function isVariableName(name: string): boolean {
  return /^[\w.-]{1,256}$/.test(name);
}

/** Applies wanted variables, one at a time, to an in-memory copy of the environment's folder. */
class Planner {
  readonly #included: readonly Folder[];
  readonly #folder: PlannedFolder;
  readonly #choices: PlanChoices;
  /** These are the variables before the plan. Applying a step does not update them. */
  readonly #variables: ReadonlyMap<string, Variable>;

  constructor(folders: readonly Folder[], choices: PlanChoices) {
    this.#included = folders.slice(0, -1);
    this.#folder = new PlannedFolder(lastFolder(folders));
    this.#choices = choices;
    this.#variables = variablesOf(folders);
  }

  get foldersAfter(): readonly Folder[] {
    return [...this.#included, this.#folder.toFolder()];
  }

  get changes(): readonly SecretChange[] {
    return this.#folder.toChanges();
  }

  apply(name: string, wanted: Wanted): Step {
    if (wanted.keepsValue) return this.#setDetails(name, wanted);
    return wanted.value === undefined ? this.#remove(name) : this.#set(name, wanted.value, wanted);
  }

  #setDetails(name: string, wanted: Wanted): Step {
    const current = this.#variables.get(name);
    if (current === undefined) return cannot(name, "there is no such variable", "missing");
    const isWhole = current.key === undefined && current.prefix === this.#folder.prefix;
    if (wanted.isSetting && !isWhole && !isSetting(current)) {
      return cannot(name, `it comes from ${current.secret.name}; mark that, or give a value here`);
    }
    return this.#rejectSharedDetails(current, wanted) ?? this.#keepValue(current, wanted);
  }

  /**
   * A note and an expiry date belong to a whole secret. They cannot be set for DB_HOST alone if its
   * secret `db` also holds DB_PASSWORD. Returns undefined if there is nothing to reject.
   */
  #rejectSharedDetails({ name, prefix, secret }: Variable, { details }: Wanted): Step | undefined {
    const isShared = prefix === this.#folder.prefix && originsIn(prefix, secret).length > 1;
    if (details === undefined || !isShared) return undefined;
    const reason = `it is one key of ${secret.name}, whose keys share a note and an expiry`;
    return cannot(
      name,
      `${reason}. Change those with ${quotedCommand("secret update", secret.name)}`,
    );
  }

  #set(name: string, value: Content, wanted: Wanted): Step {
    if (!isVariableName(name)) {
      return cannot(name, "a name has up to 256 letters, digits and characters of _.-");
    }
    const current = this.#variables.get(name);
    if (current === undefined) return this.#write(name, value, wanted, wanted.like);
    // Rivals are secrets with an equal claim to a variable, as `db-host` and `db#host` have to
    // DB_HOST. Updating either would leave the tie, so the planner writes the secret `DB_HOST`,
    // whose exact name takes precedence over both.
    if (current.rivals.length > 0) return this.#write(name, value, wanted);

    const isInOwnFolder = current.prefix === this.#folder.prefix;
    const rejected = this.#rejectSharedDetails(current, wanted);
    if (rejected !== undefined) return rejected;
    const needsOverride = this.#isInherited(current) && wanted.mayInherit !== true;
    if (!needsOverride && isSameContent(current.value, value)) {
      return this.#keepValue(current, wanted);
    }
    if (!isInOwnFolder) return this.#write(name, value, wanted, wanted.like);
    if (current.secret.isRotated === true) return rejectRotated(current);
    return this.#write(name, value, wanted, current);
  }

  #isInherited({ prefix }: Variable): boolean {
    return this.#folder.definition !== undefined && prefix !== this.#folder.prefix;
  }

  /**
   * Plans a variable that already has the wanted value. Its tags and description may still change.
   */
  #keepValue(current: Variable, wanted: Wanted): Step {
    const { name, secret, key, prefix } = current;
    const wasSetting = isSetting(current);
    const unchanged: Step = { name, isSetting: wasSetting, notes: [], action: "unchanged" };
    if (prefix !== this.#folder.prefix) {
      if (!wanted.details) return unchanged;
      return cannot(name, `set its note or expiry in the shared folder ${prefix}`);
    }
    const mark = chooseMark(name, wanted, secret.mark, this.#choices);
    const mayMark = !wanted.keepsValue || wanted.isSetting === true;
    const becomesSetting = mayMark && !wasSetting && key === undefined && mark !== undefined;
    const mayCopy = this.#choices.editsDetails === true && key === undefined;
    const details =
      wanted.details ?? (mayCopy ? detailsOfEqualCopy(secret, wanted.like?.secret) : undefined);
    if (!becomesSetting && !details) return unchanged;
    this.#folder.put({ ...this.#folder.get(secret.name), ...(becomesSetting && { mark }) });
    if (details) this.#folder.setMetadata(secret.name, toMetadata(details));
    const expiry = details?.expiry;
    const dated = expiry === undefined ? [] : [describeExpiry(expiry, secret.details?.expiry)];
    return {
      name,
      action: "update",
      isSetting: wasSetting || becomesSetting,
      notes: [...dated, "its value stays"],
    };
  }

  /**
   * Plans a new value. The planner stores it in the same way as the variable `model` if that is
   * possible, and otherwise in a secret that has the variable's name.
   */
  #write(name: string, value: Content, wanted: Wanted, model?: VariableOrigin): Step {
    const likeModel = model && planWriteLike(this.#folder, name, value, model);
    const write = likeModel ?? planNamedWrite(this.#folder, name, value);
    if (typeof write === "string") return cannot(name, write);
    const problem = checkWrite(this.#folder, write, value);
    if (problem !== undefined) return cannot(name, problem);
    const after = this.#store(name, write, wanted);
    const step = this.#describeWrite(name, value, write.secret, after);
    return { ...step, notes: [...this.#storeDetails(after, wanted), ...step.notes] };
  }

  /** Records a written secret's note and expiry date. Returns what the plan says of them. */
  #storeDetails(secret: FolderSecret, wanted: Wanted): readonly string[] {
    const { details, like, protection, isRewritten } = wanted;
    // A renamed variable has all of its metadata in `protection`.
    if (protection || isRewritten) return [];
    // The other keys of a JSON secret keep their values, and so the secret keeps its date.
    const hasOtherKeys = originsIn(this.#folder.prefix, secret).length > 1;
    if (hasOtherKeys && details === undefined && this.#folder.wasListed(secret.name)) {
      const expiry = secret.details?.expiry;
      const copied = like?.secret.details?.expiry ?? expiry;
      return [
        ...(expiry === undefined ? [] : [`${secret.name} still expires at ${expiry}`]),
        ...(copied === expiry ? [] : [`its expiry date, ${copied}, is not copied`]),
      ];
    }
    const wish = { details, original: like?.secret };
    const planned = planDetails(secret, wish, this.#choices);
    const metadata = toMetadata(planned.details);
    if (Object.keys(metadata).length > 0) this.#folder.setMetadata(secret.name, metadata);
    return planned.notes;
  }

  /** Records a write in the planned folder, and returns the secret as it will be. */
  #store(name: string, { secret, key, content }: Write, wanted: Wanted): FolderSecret {
    const folder = this.#folder;
    const chosenMark = chooseMark(name, wanted, secret.mark, this.#choices);
    const mark = wanted.isRewritten ? secret.mark : markAfterWrite(secret.mark, key, chosenMark);
    const kmsKeyId = folder.wasListed(secret.name) ? secret.kmsKeyId : this.#chooseKey(wanted);
    // A secret sets variables only if it has a version ID, so a first version gets a placeholder.
    const versionId = secret.versionId ?? "";
    const after = { ...secret, versionId, value: content, mark, kmsKeyId, isDeleted: false };
    folder.put(after);
    if (wanted.protection) folder.setProtection(secret.name, wanted.protection);
    return after;
  }

  /**
   * Chooses the encryption key of a new secret. A key can restrict who may read a value, so by
   * default the secret gets the folder's most common key. In an empty folder, a promoted variable
   * keeps the key of its original.
   */
  #chooseKey({ like }: Wanted): string | undefined {
    if (this.#choices.kmsKeyId !== undefined) return this.#choices.kmsKeyId;
    const keys = this.#folder.keysByFrequency();
    return keys.length > 0 ? keys[0] : like?.secret.kmsKeyId;
  }

  /** Builds the step for a written variable, given its secret before and after the write. */
  #describeWrite(name: string, value: Content, before: FolderSecret, after: FolderSecret): Step {
    const { prefix } = this.#folder;
    const current = this.#variables.get(name);
    const origin = originsIn(prefix, after).find((each) => each.name === name);
    const isNowSetting = origin !== undefined && isSetting(origin);

    const notes: string[] = [];
    if (origin?.isOwn === false) notes.push(`in ${formatOrigin(origin)}`);
    if (current !== undefined && current.secret.name !== after.name) {
      const relation = this.#isInherited(current) ? "now overrides" : "in place of";
      const replaced = [current, ...current.rivals].map(formatOrigin);
      notes.push(`${relation} ${replaced.join(" and ")}`);
    }
    const losesMark = before.mark !== undefined && after.mark !== before.mark;
    if (losesMark && !isNowSetting) notes.push("now treated as secret, so its value is masked");
    const dropped = findDroppedReferences(current?.value, value);
    if (dropped.length > 0) {
      notes.push(`no longer refers to ${dropped.join(", ")}, and will miss its changes`);
    }
    const isVariable = (other: string): boolean =>
      this.#variables.has(other) || this.#folder.has(prefix + other);
    notes.push(...findLikelyMistakes(name, value, isVariable));
    if (origin !== undefined && isGuardedInEnvironment(name)) {
      const flag = `--env '${name}=${formatOrigin(origin)}'`;
      notes.push(
        `${quotedCommand("run")} will not start with it unless the project file lists it under "allow" or you add ${flag}, because it controls ${describeWhatItControls(name)}`,
      );
    }

    const usualAction = current === undefined ? "create" : "update";
    const action = before.isDeleted === true ? "restore" : usualAction;
    return { name, action, isSetting: isNowSetting, notes, source: origin };
  }

  /**
   * Removes a variable from each secret of the folder that sets it. If the planner deleted only the
   * secret `DB_HOST`, for example, the key `db#host` would take its place.
   */
  #remove(name: string): Step {
    const current = this.#variables.get(name);
    if (current === undefined) return cannot(name, "there is no such variable", "missing");
    const origins = [current, ...current.covered];
    const inOwnFolder = origins.filter(({ prefix }) => prefix === this.#folder.prefix);
    if (inOwnFolder.length === 0) {
      return cannot(name, `it comes from the shared folder ${current.prefix}`, "shared", current);
    }
    if (current.secret.isRotated === true) return rejectRotated(current);
    // `current` may override a rotated secret that sets the same variable. That secret is kept, and
    // supplies the variable after the removal.
    const removed = inOwnFolder.filter(({ secret }) => secret.isRotated !== true);
    for (const { secret, key } of removed) this.#folder.remove(secret.name, key);

    const notes = removed.filter(({ isOwn }) => !isOwn).map((each) => `from ${formatOrigin(each)}`);
    const successor = origins.find((each) => !removed.includes(each));
    if (successor !== undefined) notes.push(`it now comes from ${formatOrigin(successor)}`);
    return { name, action: "delete", notes, source: current };
  }
}

function rejectRotated(variable: Variable): Step {
  const reason = `it comes from ${variable.secret.name}, which is rotated`;
  return cannot(variable.name, reason, "rotated", variable);
}

/** Returns the secrets to which the old value refers and the new value does not. */
function findDroppedReferences(before: Content | undefined, after: Content): string[] {
  const idsIn = (value: Content | undefined): string[] =>
    typeof value === "string" ? referencesIn(value).map(({ secretId }) => secretId) : [];
  const kept = new Set(idsIn(after));
  return [...new Set(idsIn(before))].filter((id) => !kept.has(id));
}

/** Compares two values. An unread value is undefined, and never counts as equal to another. */
export function isSameContent(one: Content | undefined, other: Content | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  return isSameValue(storedValue(one), storedValue(other));
}
