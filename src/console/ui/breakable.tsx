// Names that wrap after their separators, and not in the middle of a word.
import type { ReactNode } from "react";

export function breakable(name: string): ReactNode {
  return name.split(/(?<=[/_])/).flatMap((part, at) => [part, <wbr key={at} />]);
}
