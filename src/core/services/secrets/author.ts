// The author of a change to a secret, as responses show it.
import { parseAuthor } from "../../machine/history.ts";
import { addressOf } from "../authorization/persons.ts";
import type { OperationCall } from "../operation-call.ts";

type Author = Readonly<Record<"principal" | "person" | "personName", string | undefined>>;

/** A person is stored as ISSUER#SUBJECT, and shown by the address that they have now. */
export function authorOf({ deps }: OperationCall, by: string): Author {
  const { known } = deps.access;
  const author = parseAuthor(by);
  const [, issuer, subject = ""] = /^([^#]*)#(.*)$/s.exec(author.person ?? "") ?? [];
  const person = issuer === undefined ? undefined : known.person({ issuer, subject });
  return { ...author, personName: person && addressOf(known.records, person) };
}
