// What the fixture of 0.8.0 has: a protected environment with an owner, a service token and a
// webhook, a login with an accepted objection, a compact record of a dry run, and keys that
// applications use. The standby has taken over, and each region has a version that the other lacks.
import assert from "node:assert/strict";
import type { Site } from "./level-16-contents.ts";

export interface Level18 {
  readonly tokens: Readonly<Record<"lead" | "deploy", string>>;
  /** Each name is the plaintext of its ciphertext. */
  readonly ciphertexts: Readonly<Record<string, string>>;
}

/** Asserts that each of the named ciphertexts gives its name back. */
export async function assertDecrypts(
  site: Site,
  { ciphertexts }: Level18,
  names: readonly string[],
  more = {},
): Promise<void> {
  for (const name of names) {
    const ciphertext = ciphertexts[name] ?? assert.fail(name);
    assert.equal(await site.holdfast("key decrypt --context app=cafe", more, ciphertext), name);
  }
}

/** What both regions have. The administrator's profile provides the address. */
export async function observeShared(site: Site, tokens: Level18["tokens"], profile = {}) {
  const as = (HOLDFAST_TOKEN: string) => ({ ...profile, HOLDFAST_TOKEN });
  // By the fixture's clock PORT is new, so protection would allow its removal.
  const breaking = "set -e cafe/prod/ PORT={{holdfast:./NONE}} --yes --force";
  const refusal = await site.holdfast(breaking, as(tokens.lead)).catch(String);
  return {
    isProtected: refusal.includes("is protected"),
    deployed: await site.holdfast("secret get cafe/prod/ --value-only", as(tokens.deploy)),
    grants: await site.json("access grants", profile),
  };
}

/** What only the primary region and its backup have. */
export async function observeRegional(site: Site) {
  const { Webhooks } = await site.json("webhook list");
  // The database is gone, so the check fails after it has looked for copies.
  const printed = await site
    .holdfast("-o json rotation check cafe/db/DATABASE_LOGIN")
    .catch((error: unknown) => (error as { stdout: string }).stdout);
  const { Findings } = JSON.parse(printed) as { Findings: { Objection?: { IsAccepted?: true } }[] };
  return {
    Webhooks,
    accepted: Findings.flatMap(({ Objection }) => (Objection?.IsAccepted ? Objection : [])),
  };
}

/** A search expands the compact record. */
export async function observeDryRun(site: Site): Promise<unknown> {
  return await site.json("audit search node/audit --secret-name cafe/dev/V7");
}
