// Generates the fields of every RPC, with their limits, from the annotations in the .proto
// comments. docs/reference/api.md lists the annotations; src/contract/shape.ts has the types of the
// result.
import protobuf from "protobufjs";

const annotationNames = "required length bytes range items keys values pattern sensitive json";

/**
 * Returns the argument of a field's annotation, and marks the annotation as used.
 *
 * @typedef {(name: string) => string | undefined} Take
 */

/**
 * The annotations that apply to each protobuf type, besides those of lists and maps.
 *
 * @type {Record<string, (take: Take) => object>}
 */
const scalarShapes = {
  string: stringShape,
  bytes: (take) => ({ kind: "blob", ...bounds(take("bytes")), ...sensitivity(take) }),
  int32: (take) => ({ kind: "integer", ...bounds(take("range")) }),
  int64: (take) => ({ kind: "integer", ...bounds(take("range")) }),
  bool: () => ({ kind: "boolean" }),
};

/** @param {protobuf.Service[]} services */
export function callFieldsSource(services) {
  /** @type {Map<string, string>} */
  const names = new Map();
  const rows = services.flatMap((service) =>
    service.methodsArray.map((method) => {
      const row = {
        service: service.name,
        method: method.name,
        isStream: method.responseStream === true,
        input: fieldsOf(service.lookupType(method.requestType)),
        output: fieldsOf(service.lookupType(method.responseType)),
      };
      return `  ${operationNameOf(method)}: ${shared(row, names)},\n`;
    }),
  );
  const head = "// Generated from proto/holdfast/v1 by scripts/generate-types.mjs. Do not edit.\n";
  const parts = Array.from(
    names,
    ([text, name]) =>
      `export type ${name} = Readonly<${text}>;\nconst ${name}: ${name} = ${text};\n`,
  );
  return `${head}${parts.join("")}export const callFields = {\n${rows.join("")}} as const;\n`;
}

/**
 * Returns source text that is valid both as a value and as its type. Equal objects share one name,
 * because most shapes recur, and the package holds them in each bundle and in the client's types.
 *
 * @param {unknown} value
 * @param {Map<string, string>} names By the text of each object. Its parts precede it.
 * @returns {string}
 */
function shared(value, names) {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const members = Object.entries(value)
    .filter(([, member]) => member !== undefined)
    .map(([key, member]) => `${key}: ${shared(member, names)}`);
  const text = Array.isArray(value) ? JSON.stringify(value) : `{ ${members.join(", ")} }`;
  const name = names.get(text) ?? `Part${names.size}`;
  names.set(text, name);
  return name;
}

/** An operation is named after its messages: Backup.Create is CreateBackup. */
export function operationNameOf(/** @type {protobuf.Method} */ method) {
  const name = method.requestType.replace(/Request$/, "");
  if (method.requestType === `${name}Request` && method.responseType === `${name}Response`) {
    return name;
  }
  throw new Error(`${method.fullName}: name its messages NAMERequest and NAMEResponse`);
}

/** A message that only wraps a list, so that an empty list differs from an absent one. */
export function wrappedElement(/** @type {protobuf.Type} */ message) {
  const [only, ...others] = message.fieldsArray;
  if (only === undefined || others.length > 0) return undefined;
  return only.name === "values" && only.repeated ? only : undefined;
}

/** The lines of a field's comment that annotate the field itself. */
export function annotationsOf(/** @type {protobuf.Field} */ field) {
  return commentLines(field).filter((line) => line.startsWith("@") && !line.startsWith("@field "));
}

/** @param {protobuf.Field} [field] */
function commentLines(field) {
  return (field?.comment ?? "").split("\n");
}

/**
 * `parent`: the field that holds this message, whose `@field` lines replace annotations.
 *
 * @param {protobuf.Type} message
 * @param {protobuf.Field} [parent]
 */
function fieldsOf(message, parent) {
  const overrides = new Map(
    commentLines(parent).flatMap((line) => {
      const [, name, annotations = ""] = /^@field (\w+) (.*)$/.exec(line) ?? [];
      if (name === undefined) return [];
      if (!(name in message.fields)) throw new Error(`${parent?.fullName}: no field ${name}`);
      return [[name, [annotations]]];
    }),
  );
  return Object.fromEntries(
    message.fieldsArray.map((field) => {
      const lines = overrides.get(field.name) ?? annotationsOf(field);
      try {
        return [field.name, memberOf(field, lines)];
      } catch (error) {
        const { message: reason } = /** @type {Error} */ (error);
        throw new Error(`${field.fullName}: ${reason}`, { cause: error });
      }
    }),
  );
}

/** @param {protobuf.Field} field @param {string[]} lines */
function memberOf(field, lines) {
  const unused = new Map(
    lines
      .flatMap((line) => line.split(/ (?=@\w)/))
      .map((annotation) => {
        const [, name = annotation, argument] = /^@(\S*) ?(.*)$/.exec(annotation) ?? [];
        return [name, argument];
      }),
  );
  /** @type {Take} */
  const take = (name) => {
    const argument = unused.get(name);
    unused.delete(name);
    return argument;
  };
  const member = {
    shape: shapeOf(field, field, take),
    presence: take("required") === undefined ? "optional" : "required",
    awsName: take("json"),
  };
  // A misspelled limit must not become no limit.
  for (const name of unused.keys()) {
    throw new Error(`@${name} does not apply here. The annotations are: ${annotationNames}`);
  }
  return member;
}

/**
 * `annotated` differs from `field` inside a wrapped list.
 *
 * @param {protobuf.Field} field
 * @param {protobuf.Field} annotated
 * @param {Take} take
 * @returns {object}
 */
function shapeOf(field, annotated, take) {
  const element = elementShape(field, annotated, take);
  if (field.repeated) return { kind: "list", item: element, ...bounds(take("items")) };
  if (!field.map) return element;
  const key = { kind: "string", unit: "characters", ...bounds(take("keys")) };
  return { kind: "map", key, value: element };
}

/** @param {protobuf.Field} field @param {protobuf.Field} annotated @param {Take} take */
function elementShape({ type, resolvedType }, annotated, take) {
  if (!(resolvedType instanceof protobuf.Type)) {
    const scalarShape = scalarShapes[type];
    if (scalarShape === undefined) throw new Error(`the type ${type} is not supported`);
    return scalarShape(take);
  }
  if (resolvedType.fullName === ".google.protobuf.Timestamp") return { kind: "timestamp" };
  const wrapped = wrappedElement(resolvedType);
  if (wrapped !== undefined) return shapeOf(wrapped, annotated, take);
  return { kind: "structure", members: fieldsOf(resolvedType, annotated) };
}

/** @param {Take} take */
function stringShape(take) {
  const values = take("values");
  if (values !== undefined) return { kind: "enum", values: values.split(" ") };
  const bytes = take("bytes");
  return {
    kind: "string",
    unit: bytes === undefined ? "characters" : "bytes",
    ...bounds(bytes ?? take("length")),
    pattern: take("pattern"),
    ...sensitivity(take),
  };
}

/** @param {Take} take */
function sensitivity(take) {
  return take("sensitive") === undefined ? {} : { sensitive: true };
}

/** @param {string | undefined} range */
function bounds(range) {
  if (range === undefined) return {};
  const [whole, min, max] = /^(-?\d+)?\.\.(-?\d+)?$/.exec(range) ?? [];
  if (whole === undefined) throw new Error(`expected MIN..MAX, MIN.. or ..MAX, not "${range}"`);
  return { min: min && Number(min), max: max && Number(max) };
}
