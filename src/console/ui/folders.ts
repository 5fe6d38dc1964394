// Folders are the prefixes of names that end in a slash.
import { useActiveElsewhere } from "./standby.ts";
import { nameProblem } from "../../base/import-plan.ts";
import { useCan, type Permission } from "./can.ts";
import { withQuery } from "./links.ts";
import type { Crumb } from "./page.tsx";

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

/** At the top level: anywhere. In a folder: with a name that no policy is likely to single out. */
export function useMayCreateIn(folder: string): Permission {
  const name = `${folder}new-secret`;
  return useMayCreate(folder === "" || nameProblem(name) ? undefined : name);
}

export function useMayCreate(name: string | undefined): Permission {
  const permission = useCan("CreateSecret", name);
  return useActiveElsewhere() === undefined && permission;
}
