// The addresses of the access pages. Names go into the query, because `.` and `..` are valid names.
import { withQuery } from "./links.ts";
import type { Crumb } from "./page.tsx";

export function holderPath(name: string): string {
  return withQuery(name.startsWith("group/") ? "/access/group" : "/access/principal", { name });
}

export function policyPath(name: string, holder?: string): string {
  return withQuery("/access/policy", { name, holder });
}

export function accessCrumbs(tab: string): Crumb[] {
  return [{ text: "People and access", path: `/access?tab=${tab}` }];
}
