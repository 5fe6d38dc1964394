// Collects a policy's errors with their positions. The first sentence of a finding is AWS's
// (Secrets Manager User Guide, "Validate a resource-based policy").
import type { PolicyJson } from "./policy-json.ts";

export type PolicyProblemKind = "syntax" | "principal" | "service_principal";

export interface PolicyProblem {
  readonly kind: PolicyProblemKind;
  /** Such as `Statement[0].Effect` or `line 3, column 7`. */
  readonly at: string;
  /** A message without an initial capital or a final period. */
  readonly reason: string;
}

/**
 * Further problems are only counted: a policy can have thousands, and the message must fit into a
 * gRPC trailer.
 */
const limit = { problems: 10, characters: 3_000 } as const;

export class ProblemList {
  readonly #kept: PolicyProblem[] = [];
  #count = 0;
  #characters = 0;

  get kept(): readonly PolicyProblem[] {
    return this.#kept;
  }

  get count(): number {
    return this.#count;
  }

  report(kind: PolicyProblemKind, at: string, reason: string): void {
    this.#count += 1;
    const problem = { kind, at, reason };
    this.#characters += describeProblem(problem, "resource policy").length;
    const isKept = this.#kept.length < limit.problems && this.#characters <= limit.characters;
    if (isKept) this.#kept.push(problem);
  }
}

const leads: Readonly<Record<PolicyProblemKind, string>> = {
  syntax: "contains a syntax error.",
  principal: "contains an unsupported principal.",
  service_principal: "contains an invalid service principal.",
};

/** What is wrong, and where, as two sentences. `subject` such as `resource policy`. */
export function describeProblem({ kind, at, reason }: PolicyProblem, subject: string): string {
  return `This ${subject} ${leads[kind]} At ${at}: ${reason}.`;
}

export interface LocatedText {
  readonly text: string;
  readonly at: string;
}

/** Reads a string or a list of strings. Reports anything else, and empty lists or strings. */
export function textsOf(
  json: PolicyJson,
  at: string,
  problems: ProblemList,
): readonly LocatedText[] {
  if (json.kind !== "list") return textOf(json, at, problems);
  if (json.items.length === 0) problems.report("syntax", at, "the list is empty");
  return json.items.flatMap((item, place) => textOf(item, `${at}[${place}]`, problems));
}

function textOf(json: PolicyJson, at: string, problems: ProblemList): readonly LocatedText[] {
  if (json.kind !== "text") {
    problems.report("syntax", at, "a string is expected");
    return [];
  }
  if (json.text === "") {
    problems.report("syntax", at, "the string is empty");
    return [];
  }
  return [{ text: json.text, at }];
}
