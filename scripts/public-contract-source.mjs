// Writes messages as TypeScript: an interface for each as our code reads it, the table of
// operations, and the shapes by which base/message-shape.ts converts. For the public contract, and
// for the records of a region's tables.
import { join } from "node:path";
import protobuf from "protobufjs";
import {
  annotationsOf,
  callFieldsSource,
  operationNameOf,
  wrappedElement,
} from "./call-fields-source.mjs";

const preamble = `// Made from proto/holdfast/v1 by scripts/generate-types.mjs. Do not edit: edit the .proto.
// Dates are milliseconds since the Unix epoch, longs are numbers, bytes are Uint8Array.
import type { MessageShapes } from "../base/message-shape.ts";
`;

const recordsPreamble = `// Made from proto/holdfast/records/v1 by scripts/generate-types.mjs. Do not edit: edit the .proto.
// Numbers of any size are numbers, bytes are Uint8Array. A member with "?" may be absent.
`;

/**
 * A message's role determines which of its fields are always present.
 *
 * @typedef {"request" | "answer" | "record"} Role
 */

/**
 * @param {string} includeFolder
 * @param {string[]} files
 */
export function contractSources(includeFolder, files) {
  const space = loadSpace(includeFolder, files, "holdfast.v1");
  const members = space.nestedArray.toSorted((one, other) => (one.name < other.name ? -1 : 1));
  const messages = members.filter((member) => member instanceof protobuf.Type);
  const services = members.filter((member) => member instanceof protobuf.Service);
  const answers = reachable(services);
  const plain = messages.filter((message) => wrappedElement(message) === undefined);
  /** @returns {Role} */
  const roleOf = (/** @type {protobuf.Type} */ message) =>
    answers.has(message) ? "answer" : "request";

  // Users implement RotationFunction, and Holdfast calls it.
  const served = services.filter(({ name }) => name !== "RotationFunction");

  const contract = [
    preamble,
    ...plain.map((message) => interfaceSource(message, roleOf(message))),
    ...services.map(operationsSource),
    methodsSource(served),
    shapesSource(plain, roleOf),
  ].join("\n");
  return { contract, fields: callFieldsSource(served), descriptor: descriptorSource(space) };
}

/** Each member is text, so a command parses only its own. @param {protobuf.Namespace} space */
function descriptorSource(space) {
  const google = space.root.lookup("google")?.toJSON() ?? {};
  const members = space.nestedArray.map((each) => [each.name, JSON.stringify(each.toJSON())]);
  return `// Made from proto/holdfast/v1 by scripts/generate-types.mjs. Do not edit: edit the .proto.
export const google: object = ${JSON.stringify(google)};
export const members: ReadonlyMap<string, string> = new Map(${JSON.stringify(members)});
`;
}

/**
 * Generates types and shapes separately, so that pure code can import the types.
 *
 * @param {string} includeFolder
 * @param {string[]} files
 */
export function recordSources(includeFolder, files) {
  const space = loadSpace(includeFolder, files, "holdfast.records.v1");
  const messages = space.nestedArray
    .filter((member) => member instanceof protobuf.Type)
    .toSorted((one, other) => (one.name < other.name ? -1 : 1));
  const types = messages.map((message) => interfaceSource(message, "record"));
  const byName = messages.map(({ name }) => `  readonly ${name}: ${name};\n`);
  types.push(
    `/** Every message by its name. */\nexport interface RecordMessages {\n${byName.join("")}}\n`,
  );
  const importShapes = 'import type { MessageShapes } from "../base/message-shape.ts";\n';
  return {
    types: [recordsPreamble, ...types].join("\n"),
    shapes: [recordsPreamble + importShapes, shapesSource(messages, () => "record")].join("\n"),
  };
}

/**
 * @param {string} includeFolder
 * @param {string[]} files
 * @param {string} name
 */
function loadSpace(includeFolder, files, name) {
  const root = new protobuf.Root();
  root.resolvePath = (_origin, target) => join(includeFolder, target);
  root.loadSync(
    files.filter((file) => !file.startsWith("google/")),
    { alternateCommentMode: true },
  );
  root.resolveAll();
  return /** @type {protobuf.Namespace} */ (root.lookup(name));
}

/**
 * Every message that occurs in a response. In these, an empty list is present, not omitted.
 *
 * @param {protobuf.Service[]} services
 */
function reachable(services) {
  /** @type {Set<protobuf.Type>} */
  const found = new Set();
  /** @param {protobuf.Type | protobuf.Enum | null} type */
  const visit = (type) => {
    if (!(type instanceof protobuf.Type) || found.has(type)) return;
    found.add(type);
    for (const field of type.fieldsArray) visit(field.resolvedType);
  };
  for (const service of services) {
    for (const method of service.methodsArray) visit(method.resolvedResponseType);
  }
  return found;
}

/** @param {protobuf.Type} message @param {Role} role */
function interfaceSource(message, role) {
  const fields = message.fieldsArray.map((field) => {
    const optional = isRequired(field, role) ? "" : "?";
    // A caller may pass undefined for an optional field; a response omits the field.
    const orUndefined = optional === "?" && role !== "answer" ? " | undefined" : "";
    const type = `${fieldType(field)}${orUndefined}`;
    return `${docs(field.comment, "  ")}  readonly ${field.name}${optional}: ${type};\n`;
  });
  const head = docs(message.comment, "");
  if (fields.length === 0) return `${head}export type ${message.name} = Record<string, never>;\n`;
  return `${head}export interface ${message.name} {\n${fields.join("")}}\n`;
}

/** @param {protobuf.Field} field @param {Role} role */
function isRequired(field, role) {
  if (role !== "request" && (field.repeated || field.map)) return true;
  const isMessage = field.resolvedType instanceof protobuf.Type;
  if (role === "record" && !isMessage) return field.options?.["proto3_optional"] !== true;
  if (role === "record") return field.comment?.endsWith("Required.") ?? false;
  return annotationsOf(field).some((line) => /(?:^| )@required\b/.test(line));
}

/** @param {protobuf.Field} field */
function fieldType(field) {
  if (field.map) return `Readonly<Record<string, ${elementType(field)}>>`;
  return field.repeated ? `readonly ${elementType(field)}[]` : elementType(field);
}

/** @param {protobuf.Field} field @returns {string} */
function elementType(field) {
  const { resolvedType } = field;
  if (resolvedType instanceof protobuf.Type) {
    if (resolvedType.fullName === ".google.protobuf.Timestamp") return "number";
    const wrapped = wrappedElement(resolvedType);
    return wrapped === undefined ? resolvedType.name : `readonly ${elementType(wrapped)}[]`;
  }
  const words = /One of: ([\w, -]+)\.$/.exec(field.comment ?? "")?.[1];
  if (words !== undefined && field.type === "string") {
    const values = words.split(", ").map((word) => `"${word}"`);
    return field.repeated ? `(${values.join(" | ")})` : values.join(" | ");
  }
  const types = { string: "string", bool: "boolean", bytes: "Uint8Array", int32: "number" };
  const type = { ...types, int64: "number" }[field.type];
  if (type === undefined) throw new Error(`Cannot write ${field.fullName}: no type for it`);
  return type;
}

/** @param {protobuf.Service} service */
function operationsSource(service) {
  const rows = service.methodsArray.map((method) => {
    const request = method.resolvedRequestType?.name;
    const reply = method.resolvedResponseType?.name;
    const row = `{ readonly request: ${request}; readonly reply: ${reply} }`;
    return `${docs(method.comment, "  ")}  readonly ${method.name}: ${row};\n`;
  });
  const head = docs(service.comment, "");
  return `${head}export interface ${service.name}Operations {\n${rows.join("")}}\n`;
}

/** The client's methods. An interface, so that editors show the comments of the RPCs. */
function methodsSource(/** @type {protobuf.Service[]} */ services) {
  const unary = services
    .flatMap(({ methodsArray }) => methodsArray)
    .filter(({ responseStream }) => responseStream !== true);
  const methods = unary.map((method) => {
    const name = operationNameOf(method);
    const fields = method.resolvedRequestType?.fieldsArray ?? [];
    const optional = fields.some((field) => isRequired(field, "request")) ? "" : "?";
    const signature = `(request${optional}: ${name}Request): Promise<${name}Response>`;
    return `${docs(method.comment, "  ")}  ${name.charAt(0).toLowerCase()}${name.slice(1)}${signature};\n`;
  });
  return `export interface OperationMethods {\n${methods.join("")}}\n`;
}

/** @param {protobuf.Type[]} messages @param {(message: protobuf.Type) => Role} roleOf */
function shapesSource(messages, roleOf) {
  const rows = messages.map((message) => {
    const fields = message.fieldsArray.map(
      (field) => `    ${field.name}: ${fieldShape(field, roleOf(message))},\n`,
    );
    return `  ${message.name}: {${fields.length > 0 ? `\n${fields.join("")}  ` : ""}},\n`;
  });
  const head = "/** What has to be done to each member on its way to and from the codec. */\n";
  return `${head}export const messageShapes: MessageShapes = {\n${rows.join("")}};\n`;
}

/** @param {protobuf.Field} field @param {Role} role */
function fieldShape(field, role) {
  const shape = elementShape(field);
  if (field.map) return `{ map: ${shape} }`;
  if (!field.repeated) return shape;
  return `{ list: ${shape}, empty: "${isRequired(field, role) ? "kept" : "missing"}" }`;
}

/** @param {protobuf.Field} field @returns {string} */
function elementShape(field) {
  const { resolvedType } = field;
  if (resolvedType instanceof protobuf.Type) {
    if (resolvedType.fullName === ".google.protobuf.Timestamp") return '"time"';
    const wrapped = wrappedElement(resolvedType);
    if (wrapped !== undefined) return `{ wrappedList: ${elementShape(wrapped)} }`;
    return `{ message: "${resolvedType.name}" }`;
  }
  if (field.type === "bytes") return '"bytes"';
  return field.type === "int64" ? '"long"' : '"plain"';
}

/** @param {string | null} comment @param {string} indent */
function docs(comment, indent) {
  if (comment === null) return "";
  const lines = comment.replaceAll("*/", "*\\/").split("\n");
  if (lines.length === 1) return `${indent}/** ${lines[0]} */\n`;
  return `${indent}/**\n${lines.map((line) => `${indent} * ${line}`.trimEnd() + "\n").join("")}${indent} */\n`;
}
