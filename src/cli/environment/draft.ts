// The text of `holdfast edit`, and the part of it that the user has typed. Only that part is kept
// between edits, so a draft never reverts what a colleague has changed in the meantime.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { editorLine } from "../../base/dotenv-export.ts";
import { oneLine } from "../../base/terminal.ts";
import { maxFileBytes, readTextFile } from "../../base/text-file.ts";
import { writeWholeFile } from "../../base/whole-file.ts";
import { isVariableName } from "../../features/environments/shared/changes.ts";
import { formatOrigin, type Variable } from "../../features/environments/shared/variables.ts";
import { profilesPath } from "../core/profiles.ts";
import { labelOf } from "../run/project.ts";
import type { Session } from "./session.ts";

export interface Draft {
  /** The variables whose lines were changed or removed. */
  readonly replaced: readonly string[];
  /** The lines that were added or changed. They need not parse. */
  readonly typed: string;
}

/** Our own comments begin with it, so that they are told from the user's. */
const remark = "#: ";

/** The values that a .env file can hold, by name. */
export function editableValues({ variables }: Session): ReadonlyMap<string, string> {
  return new Map(
    [...variables.values()].flatMap(({ name, value, rivals }) => {
      const fits = typeof value === "string" && isVariableName(name) && rivals.length === 0;
      return fits ? [[name, value] as const] : [];
    }),
  );
}

export function editorText(session: Session, draft: Draft | undefined, problem = ""): string {
  const values = editableValues(session);
  const { replaced = [], typed = "" } = draft ?? {};
  const head = [
    `The variables of ${labelOf(session.environment)}. Save and quit to see the plan.`,
    "Remove a line to remove its variable. ${NAME} refers to another one. Comments are not stored.",
    ...(problem === "" ? [] : [problem]),
  ];
  const lines = [...session.variables.values()]
    .filter(({ name }) => !replaced.includes(name) && !isTyped(name, typed))
    .map((variable) => {
      const value = values.get(variable.name);
      return (
        noteOn(variable, session, value) +
        (value === undefined ? "" : editorLine(variable.name, value))
      );
    });
  const stored = [...values]
    .filter(([name]) => replaced.includes(name) || isTyped(name, typed))
    .map(([name, value]) => `Stored now: ${editorLine(name, value).trimEnd()}`);
  const tail =
    draft === undefined ? "" : `\n${remarks(["Your unsaved changes follow.", ...stored])}`;
  return `${remarks(head)}\n${lines.join("")}${tail}${typed}`;
}

function isTyped(name: string, typed: string): boolean {
  return `\n${typed}`.includes(`\n${name}=`);
}

function remarks(lines: readonly string[]): string {
  return lines.map((line) => `${remark}${oneLine(line)}\n`).join("");
}

function noteOn(variable: Variable, { home }: Session, value: string | undefined): string {
  const { name, secret, prefix, rivals } = variable;
  const origins = [...rivals, variable].map(formatOrigin).join(" and ");
  if (value === undefined) {
    return remarks([
      `${name}, from ${origins}, cannot be shown, and stays unless you set it here.`,
    ]);
  }
  if (secret.isRotated === true) return remarks([`From ${origins}, which is rotated:`]);
  return prefix === home ? "" : remarks([`From ${origins}; a change applies only here:`]);
}

/** Undefined if nothing was typed or removed. */
export function draftIn(text: string, values: ReadonlyMap<string, string>): Draft | undefined {
  let rest = `\n${text}\n`;
  const replaced: string[] = [];
  for (const [name, value] of values) {
    const line = `\n${editorLine(name, value)}`;
    if (rest.includes(line)) rest = rest.replace(line, "\n");
    else replaced.push(name);
  }
  const typed = rest.replace(/^#: .*\n/gm, "").trim();
  return typed === "" && replaced.length === 0 ? undefined : { replaced, typed: `${typed}\n` };
}

const heading = `${remark}Replaces:`;

/** A private file beside the profiles. */
export class DraftFile {
  readonly path: string;

  constructor(endpoints: readonly string[], folder: string) {
    const id = createHash("sha256")
      .update(JSON.stringify([endpoints, folder]))
      .digest("hex");
    this.path = join(dirname(profilesPath()), "drafts", `${id.slice(0, 16)}.env`);
  }

  read(): Draft | undefined {
    if (!existsSync(this.path)) return undefined;
    const text = readTextFile(this.path, 2 * maxFileBytes.dotenv);
    const [first = "", typed = ""] = text.split(/\n([^]*)/);
    if (!first.startsWith(heading)) return { replaced: [], typed: text };
    return { replaced: first.slice(heading.length).split(" ").filter(Boolean), typed };
  }

  write(draft: Draft | undefined): void {
    if (draft === undefined) {
      rmSync(this.path, { force: true });
      return;
    }
    mkdirSync(dirname(this.path), { recursive: true, mode: 0o700 });
    writeWholeFile(this.path, `${[heading, ...draft.replaced].join(" ")}\n${draft.typed}`, "owner");
  }
}
