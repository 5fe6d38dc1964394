// Says before an offboarding which grant its report needs. Administering does not imply reading
// values, and only values that the caller may read are compared and searched for copies.
import { commandLine } from "../../../contract/commands/remedy.ts";
import { checkAll } from "../../../contract/permissions.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

export interface MissingGrant {
  /** It is absent if the caller cannot hold a grant. */
  readonly remedy?: {
    readonly request: Readonly<Record<"holder" | "level" | "prefix", string>> & {
      readonly durationSeconds: number;
    };
    readonly command: string;
    /** Whether the caller may make the grant. */
    readonly mayGrant: boolean;
  };
}

export const incompleteWithoutGrant =
  "You may not read every value, so the report can miss secrets that hold a copy of what they saw.";

export const signInAsReader =
  "For a complete report, sign in as a user who has the grant read on *.";

/** No folder contains this name, so only a right to read every secret covers it. */
const anySecret = "any-secret";

/** Returns undefined if the caller may read every secret. */
export async function findMissingGrant(client: ApiClient): Promise<MissingGrant | undefined> {
  const reading = { action: "holdfast:GetSecretValue", resource: anySecret };
  const [mayRead] = await checkAll(client, [reading]);
  if (mayRead) return undefined;
  const holder = (await client.whoAmI({ includeAccess: true })).access?.holder;
  if (holder === undefined) return {};
  const request = { holder, level: "read", prefix: "*", durationSeconds: 3_600 };
  const granting = { action: "holdfast:PutGrant", request: JSON.stringify(request) };
  const [mayGrant = false] = await checkAll(client, [granting]);
  const command = commandLine("access grant", holder, "read", "*", { for: "1h" });
  return { remedy: { request, command, mayGrant } };
}

/** Returns the warning that the command line prints. */
export function describeMissingGrant({ remedy }: MissingGrant): string {
  if (remedy === undefined) return `${incompleteWithoutGrant} ${signInAsReader}`;
  const action = remedy.mayGrant ? "run" : "have an administrator run";
  return `${incompleteWithoutGrant} For a complete report, ${action} "${remedy.command}", and repeat this command.`;
}
