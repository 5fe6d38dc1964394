// The shared identities that a region on an earlier release drops, or does not honour.
import { exceptionsOf, prefixText, secretOf } from "../../../core/access/grant-scope.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { contentsOf } from "../../../core/services/all-records.ts";
import { signOnClients } from "../../../core/services/access/sign-on-clients.ts";
import { recordsIn } from "../../../core/storage/codecs/record-table.ts";
import { since } from "../../../contract/feature-levels.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

/** Yields what would stop working, or lose a restriction, in a region at that feature level. */
export async function* unservedBy(view: QueryView, level: number): AsyncGenerator<string> {
  if (level >= since.narrowGrants) return;
  const now = view.counters().lastAt;
  for await (const [{ holder, grants }] of contentsOf(view, recordTables.grants)) {
    for (const { prefix, expiresAt = Infinity } of grants) {
      const isNarrow = secretOf(prefix) !== undefined || exceptionsOf(prefix).length > 0;
      const isUnserved = isNarrow || level < since.accountability;
      if (isUnserved && expiresAt > now) yield `grant on ${prefixText(prefix)} to ${holder}`;
    }
  }
  for await (const [{ name, trustsAddresses }] of contentsOf(view, recordTables.identityProvider)) {
    if (!signOnClients(recordsIn(view)).some(({ provider }) => provider === name)) continue;
    if (level < since.accountability) yield `single sign-on with provider/${name}`;
    else if (trustsAddresses === false) yield `verified addresses of provider/${name}`;
  }
}
