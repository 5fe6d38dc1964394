// The schema of the bootstrap file: policies, groups, users with their credentials, roles and keys.
// The file is validated as a whole, because a region that could apply only part of it would never
// finish bootstrapping.
import { entityNamePattern } from "../../contract/limits.ts";
import * as z from "zod";
import { compilePolicy } from "../../core/access/compiled-policy.ts";
import { malformedFindings } from "../../core/access/policy-findings.ts";
import type { PolicyKind } from "../../core/access/policy-parse.ts";
import { readToken } from "../../core/crypto/credential-text.ts";
import { checkNewAlias } from "../../core/keys/key-name.ts";
import type { BootstrapData } from "../../core/services/access/bootstrap.ts";

const entityName = z.string().regex(new RegExp(`^${entityNamePattern}$`), {
  error: "must be 1 to 128 letters, digits and any of +=,.@-_",
});

const names = z.array(entityName).max(10, { error: "must name at most ten" }).default([]);

const tags = z
  .record(z.string().min(1).max(128), z.string().max(256))
  .default({})
  .transform((given) => Object.entries(given).map(([key, value]) => ({ key, value })));

const accessKey = z.strictObject({
  accessKeyId: z.string().regex(/^HFKA[A-Z2-7]{16}$/, {
    error: "must be HFKA and sixteen base32 characters",
  }),
  secretAccessKey: z.string().regex(/^[A-Za-z0-9+/]{40}$/, { error: "must be 40 characters" }),
});

const token = z.string().refine((text) => readToken(text) !== undefined, {
  error: "must be a token, hft_...",
});

const principal = {
  name: entityName,
  policies: names,
  groups: names,
  tags,
  permissionsBoundary: entityName.optional(),
};

const key = z.strictObject({
  alias: z.string().refine((text) => checkNewAlias(text).ok, { error: "must be alias/<name>" }),
  description: z.string().max(8_192).default(""),
  policy: document("resource").optional(),
  tags,
});

const content = z.strictObject({
  policies: z
    .array(z.strictObject({ name: entityName, document: document("identity") }))
    .default([]),
  groups: z.array(z.strictObject({ name: entityName, policies: names })).default([]),
  users: z
    .array(
      z.strictObject({ ...principal, accessKey: accessKey.optional(), token: token.optional() }),
    )
    .default([]),
  roles: z
    .array(z.strictObject({ ...principal, trustPolicy: document("trust").optional() }))
    .default([]),
  keys: z.array(key).default([]),
  oneTime: z.boolean().default(true),
});

export const bootstrapFileSchema = content.superRefine((given, context) => {
  const { policies, groups, users, roles, keys } = given;
  const lists = { policies, groups, users, roles, keys: keys.map(({ alias: name }) => ({ name })) };
  for (const [list, entries] of Object.entries(lists)) {
    const twice = repeated(entries);
    if (twice === undefined) continue;
    context.addIssue({ code: "custom", path: [list], message: `must name ${twice} once` });
  }
  for (const [list, holders] of Object.entries({ groups, users, roles })) {
    for (const [at, holder] of holders.entries()) {
      const held: Holder = holder;
      const attached = holder.policies.concat(held.permissionsBoundary ?? []);
      const missing = missingFrom(policies, attached) ?? missingFrom(groups, held.groups ?? []);
      if (missing === undefined) continue;
      const message = `names ${missing}, which the file does not define`;
      context.addIssue({ code: "custom", path: [list, at], message });
    }
  }
}) satisfies z.ZodType<BootstrapData>;

/** A policy document, given as a string or as an inline object. */
function document(kind: PolicyKind) {
  return z
    .union([z.string(), z.record(z.string(), z.unknown())])
    .transform((given) => (typeof given === "string" ? given : JSON.stringify(given)))
    .superRefine((text, context) => {
      const compilation = compilePolicy(text, kind);
      if (compilation.ok) return;
      const [first] = malformedFindings(compilation, "policy");
      const reason = first?.sentence.replace(/\.$/, "") ?? "";
      context.addIssue({ code: "custom", message: `is not a policy: ${reason}` });
    });
}

interface Holder extends Named {
  readonly groups?: readonly string[];
  readonly permissionsBoundary?: string | undefined;
}

interface Named {
  readonly name: string;
}

function repeated(entries: readonly Named[]): string | undefined {
  return entries.find(({ name }, at) => entries.findIndex((each) => each.name === name) < at)?.name;
}

function missingFrom(entries: readonly Named[], wanted: readonly string[]): string | undefined {
  return wanted.find((name) => !entries.some((each) => each.name === name));
}
