// An environment that is read by its folder's name changes with other secrets, and a watch reports
// only those. Each of its sources is a secret's name, a folder, or "" for every secret.
import { codeOf } from "./call-errors.ts";

/** The folder that the name or ARN would have if it were an environment's. */
export function environmentIn(secretId: string): string | undefined {
  const form = secretId.startsWith("arn:") ? /:secret:([^:]*\/)(?:-\w{6})?$/ : /^(.*\/)$/;
  return form.exec(secretId)?.[1];
}

/** The sources that a change to this secret affects. */
export function sourcesWith(name: string): readonly string[] {
  const folders = Array.from(name.matchAll(/\//g), ({ index }) => name.slice(0, index + 1));
  return ["", ...folders, name];
}

/** Where a change could end the failure. A broken environment does not name its sources. */
export function sourcesAfter(error: unknown, secretId: string): readonly string[] {
  const folder = environmentIn(secretId);
  if (folder === undefined) return [];
  return [codeOf(error) === "environment_unresolved" ? "" : folder];
}
