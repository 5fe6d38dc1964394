// The commands of a document, and what it says they print: blocks of text in which a line that
// begins with "$ " is typed, whatever more the shell needs to make it whole, and the rest is shown.
import { spawnSync } from "node:child_process";

export interface Step {
  readonly command: string;
  /** In the document's words: wrapped, with "…" for what is left out. */
  readonly shown: string;
}

/** The steps of every block below a heading, up to the next heading of the same level. */
export function stepsBelow(heading: string, document: string): readonly Step[] {
  const level = heading.slice(0, heading.indexOf(" ") + 1);
  const [, below = ""] = document.split(`\n${heading}\n`);
  const [section = ""] = below.split(`\n${level}`);
  return stepsIn(section);
}

export function stepsIn(markdown: string): readonly Step[] {
  const blocks = [...markdown.matchAll(/^```(?:text|console)\n([^]*?)^```$/gm)];
  return blocks.flatMap(([, block = ""]) => block.split(/^\$ /m).slice(1).map(stepFrom));
}

function stepFrom(text: string): Step {
  const lines = text.trimEnd().split("\n");
  let length = 1;
  while (length < lines.length && !isWhole(lines.slice(0, length).join("\n"))) length += 1;
  return {
    command: lines.slice(0, length).join("\n"),
    shown: lines.slice(length).join("\n"),
  };
}

/** Whether the shell would carry it out, and not wait for another line. */
function isWhole(command: string): boolean {
  const { status, stderr } = spawnSync("bash", ["-n", "-c", command]);
  // An unfinished here-document is only a warning.
  return !command.endsWith("\\") && status === 0 && stderr.length === 0;
}

/** Whether something was printed that the document shows, however it was wrapped. */
export function isShown(shown: string, printed: string): boolean {
  const words = (text: string): string => text.replaceAll(/\s+/g, " ").trim();
  const pieces = words(shown).split(/\s*…\s*/);
  let from = 0;
  for (const piece of pieces) {
    const place = words(printed).indexOf(piece, from);
    if (place < 0) return false;
    from = place + piece.length;
  }
  return true;
}
