// Folders are the prefixes of names that end in a slash.
import { withQuery } from "../ui/links.ts";
import type { Crumb } from "../ui/page.tsx";

export function folderPath(folder: string): string {
  return withQuery("/secrets", { folder });
}

export function folderOf(name: string): string {
  return name.slice(0, name.lastIndexOf("/") + 1);
}

/** From the list of secrets down to the folder that holds `name`. */
export function crumbsAbove(name: string): Crumb[] {
  const folders = Array.from(name.matchAll(/[^/]*\//g), ({ 0: part, index }) => ({
    text: part.slice(0, -1) || "/",
    path: folderPath(name.slice(0, index) + part),
  }));
  return [{ text: "Secrets", path: "/secrets" }, ...folders];
}
