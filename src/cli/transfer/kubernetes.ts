// Manifests of Kubernetes Secrets. Each becomes one JSON secret named NAMESPACE/NAME.
// Annotations never become tags: `last-applied-configuration` repeats the values.
import { isUtf8 } from "node:buffer";
import { isJson, jsonFields, jsonObject, plainValue, jsonItems } from "../../base/json-object.ts";
import { TextError } from "../../base/text-file.ts";
import { currentOf, secretOf, type Contents, type Secret, type Value } from "./secrets.ts";
import { valueAsJson, valueInJson, fromBase64 } from "../../base/json-value.ts";
import { yamlText } from "../../base/yaml-text.ts";
import { wrappingIn } from "../../base/ciphertext.ts";

type Fields = ReadonlyMap<string, string>;

const typeTag = "kubernetes.io/type";
/** What an export records where a Secret alone would not read back unchanged. */
const annotations = {
  /** The name, if Kubernetes does not allow it. */
  name: "holdfast/name",
  /** `text` or `binary`: the value is no object, and is all in the key `value`. */
  encoding: "holdfast/encoding",
  /** The keys whose values are JSON other than a string. */
  jsonKeys: "holdfast/json-keys",
};
const skippedTypes = [
  "kubernetes.io/service-account-token",
  "bootstrap.kubernetes.io/token",
  "helm.sh/release.v1",
];
const encryptedKinds = ["SealedSecret", "SopsSecret"];
const secretFields = ["apiVersion", "kind", "metadata", "type", "immutable", "data", "stringData"];
const validKey = /^(?!\.\.|\.$)[\w.-]{1,253}$/;
const label = "[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?";
const validName = RegExp(`^(?:(${label})/)?(?=.{1,253}$)(${label}(?:\\.${label})*)$`);

function objectAt(fields: Fields, key: string): Fields {
  return jsonFields(fields.get(key) ?? "") ?? new Map();
}

function textAt(fields: Fields, key: string): string {
  const json = fields.get(key) ?? "null";
  return json === "null" ? "" : plainValue(json);
}

/** A document is an object of any kind, or a list. */
export function readManifests(
  documents: readonly (Fields | undefined)[],
  prefix: string,
  contents: Contents,
): void {
  const labelled: string[] = [];
  for (const [fields, kind] of objectsIn(documents)) {
    const { length } = contents.secrets;
    const name = readObject(fields, kind, prefix, contents);
    if (contents.secrets.length > length && hasLabels(objectAt(fields, "metadata"))) {
      labelled.push(name);
    }
  }
  const [name, ...others] = labelled;
  const more = others.length > 0 ? `, as are those of ${others.length} more` : "";
  if (name !== undefined) {
    contents.report("note", name, `its labels and annotations are left out${more}`);
  }
}

function* objectsIn(
  documents: readonly (Fields | undefined)[],
): Generator<readonly [Fields, string]> {
  for (const document of documents) {
    const fields = document ?? new Map<string, string>();
    const kind = textAt(fields, "kind");
    if (!kind.endsWith("List")) {
      yield [fields, kind];
      continue;
    }
    const items = jsonItems((fields.get("items") ?? "null").replace(/^null$/, "[]"));
    if (items === undefined) throw new TextError("the items of a List are not a list");
    for (const item of items) {
      const own = jsonFields(item) ?? new Map<string, string>();
      // The items of a SecretList have no kind.
      yield [own, textAt(own, "kind") || kind.slice(0, -4)];
    }
  }
}

function hasLabels(metadata: Fields): boolean {
  const keys = ["labels", "annotations"].flatMap((part) => [...objectAt(metadata, part).keys()]);
  return keys.some((key) => !/^holdfast\/|last-applied-configuration$/.test(key));
}

/** Returns the secret's name. */
function readObject(fields: Fields, kind: string, prefix: string, contents: Contents): string {
  const metadata = objectAt(fields, "metadata");
  const path = ["namespace", "name"].map((key) => textAt(metadata, key));
  const name =
    prefix +
    (textAt(objectAt(metadata, "annotations"), annotations.name) ||
      path.join("/").replace(/^\//, ""));
  const type = textAt(fields, "type") || "Opaque";
  if (encryptedKinds.includes(kind)) {
    contents.report(
      "invalid",
      name,
      `a ${kind} is encrypted; import the Secret that the cluster makes of it`,
    );
  } else if (kind !== "Secret") {
    contents.report(
      /^secret$/i.test(kind) ? "invalid" : "skip",
      name,
      `its kind is ${kind || "missing"}`,
    );
  } else if (skippedTypes.includes(type)) contents.report("skip", name, `its type is ${type}`);
  else readSecret(fields, { name, type }, contents);
  return name;
}

function readSecret(
  fields: Fields,
  { name, type }: { name: string; type: string },
  contents: Contents,
): void {
  const [encoded, plain] = [objectAt(fields, "data"), objectAt(fields, "stringData")];
  const values = mistakeIn(fields) ?? valuesOf(encoded, plain);
  if (typeof values === "string") contents.report("invalid", name, values);
  else if (values.size === 0 && fields.get("data") !== "{}") {
    contents.report("skip", name, "it has no data");
  } else {
    const value = joined(values, objectAt(objectAt(fields, "metadata"), "annotations"));
    contents.add(secretOf(name, value, type === "Opaque" ? undefined : { [typeTag]: type }));
    const hidden = [...encoded.keys()].filter((key) => plain.has(key));
    if (hidden.length > 0) {
      contents.report("note", name, `stringData replaces ${hidden.join(", ")} of data`);
    }
    const detail = wrappingIn(String(value));
    if (detail !== undefined) contents.report("note", name, detail);
  }
}

/** Describes a mistake in a manifest that would otherwise silently drop values. */
function mistakeIn(fields: Fields): string | undefined {
  const metadata = objectAt(fields, "metadata");
  if (textAt(metadata, "name") === "") return "a Secret has no metadata.name";
  const unknown = [
    ...[...fields.keys()].filter((key) => !secretFields.includes(key)),
    ...[...metadata.keys()].filter((key) => /data$/i.test(key)).map((key) => `metadata.${key}`),
  ];
  if (unknown.length > 0) {
    return `a Secret has no field ${unknown.join(", ")}; check the spelling and the indentation`;
  }
  const part = ["data", "stringData"].find(
    (key) => !/^(?:\{|null$)/.test(fields.get(key) ?? "null"),
  );
  return part && `${part} is not a mapping of keys to values`;
}

/** Returns the values, or an error message. `stringData` takes precedence over `data`. */
function valuesOf(encoded: Fields, plain: Fields): ReadonlyMap<string, Buffer> | string {
  const values = new Map<string, Buffer>();
  for (const key of new Set([...encoded.keys(), ...plain.keys()])) {
    const bytes = plain.has(key)
      ? Buffer.from(textAt(plain, key))
      : fromBase64(textAt(encoded, key));
    if (bytes === undefined) return `data.${key} is not base64; plain text belongs in stringData`;
    values.set(key, bytes);
  }
  return values;
}

function joined(values: ReadonlyMap<string, Buffer>, notes: Fields): Value {
  const valueOf = (bytes: Buffer): Value => (isUtf8(bytes) ? bytes.toString() : bytes);
  const encoding = textAt(notes, annotations.encoding);
  const whole = values.size === 1 ? values.get("value") : undefined;
  if (whole !== undefined && encoding !== "") return encoding === "text" ? valueOf(whole) : whole;
  const jsonKeys = textAt(notes, annotations.jsonKeys).split(",");
  return jsonObject(
    Array.from(values, ([key, bytes]) => {
      const isRaw = jsonKeys.includes(key) && isJson(bytes.toString());
      return [key, isRaw ? bytes.toString() : valueAsJson(valueOf(bytes))];
    }),
  );
}

/** A document for each. Throws `TextError` if two secrets would get one name. */
export function renderManifests(secrets: readonly Secret[]): readonly string[] {
  const taken = new Map<string, string>();
  return secrets.map((secret) => {
    const { namespace, name, id } = kubernetesName(secret.name);
    const other = taken.get(id);
    if (other !== undefined) {
      throw new TextError(`${other} and ${secret.name} are both named ${id}`);
    }
    taken.set(id, secret.name);
    const { values, notes } = split(currentOf(secret)?.value ?? "");
    if (id !== secret.name) notes[annotations.name] = secret.name;
    const encoded = values.map(([key, value]) => [key, Buffer.from(value).toString("base64")]);
    return yamlText({
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name, namespace, annotations: Object.keys(notes).length > 0 ? notes : undefined },
      type: secret.tags?.[typeTag] ?? "Opaque",
      ["data"]: Object.fromEntries(encoded) as unknown,
    });
  });
}

export function hasInvalidKey(secret: Secret): boolean {
  const value = currentOf(secret)?.value;
  const fields = typeof value === "string" ? jsonFields(value) : undefined;
  return [...(fields?.keys() ?? [])].some((key) => !validKey.test(key));
}

function kubernetesName(id: string): { namespace?: string | undefined; name: string; id: string } {
  const [, namespace, own] = validName.exec(id) ?? [];
  if (own !== undefined) return { namespace, name: own, id };
  const words = id.toLowerCase().match(/[a-z0-9]+/g) ?? ["secret"];
  const name = words.join("-").slice(0, 253).replace(/-$/, "");
  return { name, id: name };
}

function split(value: Value): { values: [string, Value][]; notes: Record<string, string> } {
  const fields = typeof value === "string" ? jsonFields(value) : undefined;
  if (fields === undefined || [...fields.keys()].some((key) => !validKey.test(key))) {
    const encoding = typeof value === "string" ? "text" : "binary";
    return { values: [["value", value]], notes: { [annotations.encoding]: encoding } };
  }
  const jsonKeys: string[] = [];
  const values = Array.from(fields, ([key, json]): [string, Value] => {
    const own = valueInJson(json);
    if (json.startsWith('"') || (typeof own !== "string" && !isUtf8(own))) return [key, own];
    jsonKeys.push(key);
    return [key, json];
  });
  return {
    values,
    notes: jsonKeys.length > 0 ? { [annotations.jsonKeys]: jsonKeys.join(",") } : {},
  };
}
