// One line of a trail, as whoever forges a trail would make it.
import { hash as digest } from "node:crypto";
import type { ChainHead } from "../../../src/core/audit/chain.ts";

/** The record that follows `before`, with its end of line. `text` is a JSON object. */
export function linkAfter(before: ChainHead, text: string): { line: string; head: ChainHead } {
  const { chainId, hash: prev } = before;
  const seq = before.seq + 1;
  const open = `${text.slice(0, -1)},"chainId":"${chainId}","seq":${seq},"prev":"${prev}"`;
  const hash = digest("sha256", `holdfast/audit/v1${prev}${open}}`, "hex");
  return { line: `${open},"hash":"${hash}"}\n`, head: { chainId, seq, hash } };
}
