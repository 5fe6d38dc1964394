// Chooses the secret that stores a variable, and builds the new value of that secret.
//
// A variable stays where it is if possible: DB_HOST from `shop/dev/db#host` is written back to that
// JSON key. Otherwise it goes to a secret that has its name, `shop/dev/DB_HOST`. In both cases a
// read gives the variable exactly the wanted name, and the secret loses none of its other
// variables.
import { limitProblem } from "../../../base/import-plan.ts";
import { isJson, jsonFields, withField } from "../../../base/json-object.ts";
import { definedFolder } from "../../../contract/environment-definition.ts";
import { folderOf, withAbsoluteReferences } from "../../../contract/references.ts";
import { wrappedValue } from "../../../contract/value-marks.ts";
import type { PlannedFolder } from "./planned-folder.ts";
import {
  hasVariables,
  isNamedByValue,
  maxSecretsInFolder,
  originsIn,
  type Content,
  type FolderSecret,
  type VariableOrigin,
} from "./variables.ts";

export interface Write {
  /** This is the secret as it is before the write. */
  readonly secret: FolderSecret;
  /** This JSON key holds the variable. It is absent if the whole secret is the variable. */
  readonly key?: string | undefined;
  /** This is the whole new value of the secret, including any other keys. */
  readonly content: Content;
}

/**
 * Plans to store a variable in the same way as `model`, which may be in another folder. For the
 * model `shop/dev/db#host` and the folder `shop/prod/`, the value goes to `shop/prod/db#host`.
 * Returns undefined if the caller should use `planNamedWrite` instead.
 */
export function planWriteLike(
  folder: PlannedFolder,
  name: string,
  value: Content,
  model: VariableOrigin,
): Write | undefined {
  if (model.isOwn) return undefined;
  const { prefix } = folder;
  const secret = folder.get(prefix + model.secret.name.slice(model.prefix.length));
  const stored = hasVariables(secret) ? secret.value : "{}";
  if (stored === undefined || isRotatedOrLeased(secret)) return undefined;

  // A user who writes `./HOST` in the environment `shop/dev/` means `shop/dev/HOST`. If the
  // environment has no definition, however, `./HOST` in the secret `shop/dev/mail/smtp` resolves to
  // `shop/dev/mail/HOST`. The planner therefore stores full names in a subfolder's secret.
  const needsFullNames = folder.definition === undefined && folderOf(secret.name) !== prefix;
  const adjusted =
    needsFullNames && typeof value === "string" ? withAbsoluteReferences(value, prefix) : value;
  const { key } = model;
  const content = key === undefined ? adjusted : withJsonKey(stored, key, adjusted, model.secret);
  if (content === undefined || content.length === 0) return undefined;

  // A new value can change which variables a secret sets. For example, `api-key` would no longer
  // set API_KEY if its value became a JSON object.
  const variableNames = (held: Content): string[] =>
    originsIn(prefix, { ...secret, value: held }).map((each) => each.name);
  const namesBefore = hasVariables(secret) ? variableNames(stored) : [];
  const namesAfter = variableNames(content);
  const setsAllNames = [name, ...namesBefore].every((each) => namesAfter.includes(each));
  return setsAllNames ? { secret, key, content } : undefined;
}

/** Plans to store a variable in the secret that has its name, or returns why that is impossible. */
export function planNamedWrite(
  folder: PlannedFolder,
  name: string,
  value: Content,
): Write | string {
  const { prefix } = folder;
  const secret = folder.get(prefix + name);
  const holdsThisVariable = originsIn(prefix, secret).some(({ isOwn }) => isOwn);
  if (isRotatedOrLeased(secret) || (hasVariables(secret) && !holdsThisVariable)) {
    return `the secret ${secret.name} holds something else`;
  }
  // The planner wraps a value in JSON, as in `{"http_proxy": "localhost"}`, in two cases. An empty
  // value needs the wrapper because a secret cannot be empty. A name without a capital letter needs
  // it to keep its spelling: with plain text, the secret `http_proxy` would set HTTP_PROXY.
  const needsWrapper = isNamedByValue(prefix, secret) || value.length === 0;
  if (typeof value !== "string") {
    return needsWrapper ? "a binary value needs a name with a capital" : { secret, content: value };
  }
  // A read removes one wrapper, so a value that looks like a wrapper must be wrapped too.
  if (needsWrapper || wrappedValue(secret.name, value) !== undefined) {
    return { secret, content: JSON.stringify({ [name]: value }) };
  }
  return { secret, content: value };
}

/** Returns why a write is not allowed, or undefined if it is. `value` is the variable's value. */
export function checkWrite(
  folder: PlannedFolder,
  { secret, content }: Write,
  value: Content,
): string | undefined {
  if (typeof value === "string" && value.includes("\0")) return "its value has a NUL character";
  if (definedFolder(secret.name) !== undefined) {
    return `the name ${secret.name} is reserved for the environment's definition`;
  }
  if (!hasVariables(secret) && folder.isFull) {
    return `an environment's folder holds at most ${maxSecretsInFolder} secrets`;
  }
  const versions = [{ value: content, labels: ["AWSCURRENT"] }];
  return limitProblem({ name: secret.name, versions });
}

function isRotatedOrLeased({ isRotated, isLeased }: FolderSecret): boolean {
  return isRotated === true || isLeased === true;
}

/** These patterns recognize a JSON number, boolean, array and object. */
const jsonTypes = [/^-?\d/, /^(?:true|false)$/, /^\[/, /^\{/];

/**
 * Returns `object` with one key set. Returns undefined if `object` is not a JSON object, or if the
 * value is binary.
 *
 * The key keeps the JSON type that it has in `model` if the value fits that type. With the model
 * `{"port": 5432}`, the value `6432` is stored as a number, and `auto` as a string.
 */
function withJsonKey(
  object: Content,
  key: string,
  value: Content,
  model: FolderSecret,
): string | undefined {
  if (typeof object !== "string" || typeof value !== "string") return undefined;
  if (jsonFields(object) === undefined) return undefined;
  const modelJson = typeof model.value === "string" ? jsonFields(model.value)?.get(key) : undefined;
  const hasSameType =
    modelJson !== undefined && jsonTypes.some((type) => type.test(modelJson) && type.test(value));
  const keepsType = hasSameType && isJson(value) && value === value.trim();
  return withField(object, key, keepsType ? value : JSON.stringify(value));
}
