// The AWS Query protocol, which STS and IAM use: a form in the request, XML in the response.
import type { IncomingHttpHeaders } from "node:http";
import { wireStatus } from "../../api/wire-status.ts";
import { textOf } from "../../../base/bytes.ts";
import {
  describeRefusal,
  refuseCall,
  type Refusal,
  type RefusedError,
} from "../../../contract/errors/errors.ts";
import { internalErrorMessage, type AwsResponse } from "./aws-json.ts";

/** Enough for an OIDC provider with 100 audiences and 50 tags. */
const maxParameters = 256;

/** A request with a target header is for a JSON service. */
export function isQuery(headers: IncomingHttpHeaders): boolean {
  const { "content-type": contentType = "", "x-amz-target": target } = headers;
  const isForm = /^application\/x-www-form-urlencoded(?:; ?charset=utf-8)?$/i.test(contentType);
  return isForm && target === undefined;
}

export function invalidQuery(violation: string): RefusedError {
  return refuseCall("validation_failed", { violations: [violation] });
}

/** A request's parameters. Reading one consumes it, so that `requireNoneLeft` finds the rest. */
export class Query {
  readonly action: string;
  readonly #parameters: Map<string, string>;

  constructor(body: Uint8Array) {
    const text = textOf(body);
    if (text === undefined) throw invalidQuery("The body is not UTF-8.");
    const pairs = [...new URLSearchParams(text)];
    this.#parameters = new Map(pairs);
    // A proxy that reads the first and a server that reads the last would see two requests.
    if (this.#parameters.size !== pairs.length) throw invalidQuery("A parameter is repeated.");
    if (pairs.length > maxParameters) throw invalidQuery("There are too many parameters.");
    this.action = this.text("Action") ?? "";
    this.text("Version");
  }

  text(name: string): string | undefined {
    const value = this.#parameters.get(name);
    this.#parameters.delete(name);
    return value;
  }

  required(name: string): string {
    const value = this.text(name);
    if (value === undefined || value === "") throw invalidQuery(`${name} is required.`);
    return value;
  }

  integer(name: string): number | undefined {
    const value = this.text(name);
    if (value === undefined) return undefined;
    if (!/^\d{1,9}$/.test(value)) throw invalidQuery(`${name} must be a whole number.`);
    return Number(value);
  }

  boolean(name: string): boolean | undefined {
    return this.choice(name, { true: true, false: false });
  }

  /** The meaning of one of a fixed set of values. */
  choice<Meaning>(name: string, meanings: Readonly<Record<string, Meaning>>): Meaning | undefined {
    const value = this.text(name);
    if (value === undefined) return undefined;
    if (Object.hasOwn(meanings, value)) return meanings[value];
    throw invalidQuery(`${name} must be one of: ${Object.keys(meanings).join(", ")}.`);
  }

  /** `read` gets each member's prefix, such as `Tags.member.1`. An empty list is `undefined`. */
  list<Item>(name: string, read: (prefix: string) => Item | undefined): Item[] | undefined {
    // The protocol writes an empty list as its name with an empty value.
    if (this.#parameters.get(name) === "") this.text(name);
    const items: Item[] = [];
    for (;;) {
      const item = read(`${name}.member.${items.length + 1}`);
      if (item === undefined) return items.length === 0 ? undefined : items;
      items.push(item);
    }
  }

  texts(name: string): string[] | undefined {
    return this.list(name, (prefix) => this.text(prefix));
  }

  tags(): { readonly key: string; readonly value: string | undefined }[] | undefined {
    return this.list("Tags", (prefix) => {
      const key = this.text(`${prefix}.Key`);
      return key === undefined ? undefined : { key, value: this.text(`${prefix}.Value`) };
    });
  }

  /** An unknown parameter is never ignored: it may have been meant as a restriction. */
  requireNoneLeft(): void {
    const [name] = this.#parameters.keys();
    if (name === undefined) return;
    throw invalidQuery(`The parameter ${name.slice(0, 100)} is not supported.`);
  }
}

type XmlValue = string | number | boolean | XmlElements | readonly XmlValue[];

/** Child elements in order. `undefined` is omitted, and an array becomes `<member>` elements. */
export interface XmlElements {
  readonly [name: string]: XmlValue | undefined;
}

/** To the second, as in AWS, and rounded down. */
export function xmlDate(epochMs: number): string {
  return new Date(Math.floor(epochMs / 1_000) * 1_000).toISOString().replace(".000", "");
}

export interface QueryError {
  readonly code: string;
  readonly http?: number;
}

/** Where the Query APIs differ from the JSON APIs by more than the suffix `Exception`. */
const commonErrors: ReadonlyMap<string, QueryError> = new Map([
  ["AccessDeniedException", { code: "AccessDenied", http: 403 }],
  ["ExpiredTokenException", { code: "ExpiredToken", http: 403 }],
  ["InvalidSignatureException", { code: "SignatureDoesNotMatch", http: 403 }],
  ["UnknownOperationException", { code: "InvalidAction" }],
  ["UnrecognizedClientException", { code: "InvalidClientTokenId", http: 403 }],
  ["ValidationException", { code: "ValidationError" }],
]);

/** Writes the responses of one Query API. */
export class QueryResponses {
  readonly #namespace: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  result(action: string, result: XmlElements | undefined, requestId: string): AwsResponse {
    const content = { [`${action}Result`]: result, ResponseMetadata: { RequestId: requestId } };
    return xmlResponse(200, `${action}Response`, content, this.#namespace);
  }

  /** `own` overrides the common translation. An undefined `refusal` means an internal error. */
  error(refusal: Refusal | undefined, requestId: string, own?: QueryError): AwsResponse {
    const { code, http } = queryErrorOf(refusal, own);
    const error = {
      Type: http < 500 ? "Sender" : "Receiver",
      Code: code,
      Message: refusal === undefined ? internalErrorMessage : describeRefusal(refusal),
    };
    const content = { Error: error, RequestId: requestId };
    return xmlResponse(http, "ErrorResponse", content, this.#namespace);
  }
}

function queryErrorOf(refusal: Refusal | undefined, own?: QueryError): Required<QueryError> {
  if (refusal === undefined) return { code: "InternalFailure", http: 500 };
  const { awsType, http } = wireStatus[refusal.code];
  return { http, code: awsType.replace(/Exception$/, ""), ...(own ?? commonErrors.get(awsType)) };
}

export function xmlResponse(
  http: number,
  root: string,
  content: XmlElements,
  namespace?: string,
): AwsResponse {
  const attribute = namespace === undefined ? "" : ` xmlns="${namespace}"`;
  const body = `<${root}${attribute}>${xmlOf(content)}</${root}>`;
  return { http, body, contentType: "text/xml" };
}

function xmlOf(value: XmlValue): string {
  if (typeof value !== "object") return escaped(String(value));
  const children: (readonly [string, XmlValue | undefined])[] = Array.isArray(value)
    ? value.map((member: XmlValue) => ["member", member])
    : Object.entries(value);
  return children
    .map(([name, inner]) => (inner === undefined ? "" : `<${name}>${xmlOf(inner)}</${name}>`))
    .join("");
}

/** XML cannot hold most control characters, and parsers turn a bare CR into a line feed. */
function escaped(text: string): string {
  return text
    .replace(/[^\P{Cc}\t\n\r]|[\ufffe\uffff]/gu, "\ufffd")
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll("\r", "&#13;");
}
