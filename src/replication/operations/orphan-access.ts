// Who may do what to something that was kept aside: whoever may do it to its secret. Its tags and
// its policy have their say, as they are now, or as they were last of a secret that is gone.
import { storedSecretArn } from "../../base/arn.ts";
import type { Orphan } from "../../generated/record-types.ts";
import type { QueryView } from "../../machine/state-view.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { Resource } from "../../services/authorization/authorization.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { decodeSecret } from "../../storage/codecs/row-codec.ts";

const { orphan: table } = recordTables;
const pageSize = 100;

/** What a decision on it is about. */
export async function secretOfOrphan(
  view: QueryView,
  { name, arn }: Pick<Orphan, "name" | "arn">,
): Promise<Resource> {
  const resource = { named: name, arn: storedSecretArn(arn) };
  const { settings, policy } = (await lastSettings(view, { name, arn })) ?? {};
  const secret = view.secret(name);
  const kept = settings && decodeSecret(settings);
  if (secret?.arn === resource.arn && !wasOverwritten(kept, secret)) return { ...resource, secret };
  return kept === undefined ? resource : { ...resource, secret: kept, keptPolicy: policy };
}

/** A promoted replica keeps its ARN, and so does the replica that later overwrites it. */
function wasOverwritten(kept: SecretRecord | undefined, { placement }: SecretRecord): boolean {
  const before = kept?.placement;
  return before?.copies.length === 0 && before.family !== placement?.family;
}

/** Of all settings that were kept of a secret, those that were kept last. */
async function lastSettings(
  view: QueryView,
  { name, arn }: Pick<Orphan, "name" | "arn">,
): Promise<Orphan | undefined> {
  const range = { table: table.name, prefix: `${name} `, limit: pageSize };
  let last: Orphan | undefined;
  let after: string | undefined;
  do {
    const page = await view.records({ ...range, after });
    for (const orphan of page.map(({ content }) => table.decode(content))) {
      const isMeant = orphan.settings !== undefined && orphan.arn === arn;
      if (isMeant && orphan.keptAt >= (last?.keptAt ?? 0)) last = orphan;
    }
    after = page.length < pageSize ? undefined : page.at(-1)?.id;
  } while (after !== undefined);
  return last;
}
