// Names that wrap after their slashes, and not in the middle of a word.
import type { ReactNode } from "react";

export function breakable(name: string, after = /(?<=\/)/): ReactNode {
  return name.split(after).flatMap((part, at) => [part, <wbr key={at} />]);
}
