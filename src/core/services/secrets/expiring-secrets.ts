// The secrets on the list of expiries: those whose tag has a date that is near or has passed.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { expiryTag } from "../../../contract/sensitive.ts";
import { dayMs } from "../../secrets/limits.ts";
import { isoTime, ownSecrets } from "../conditions.ts";
import { collectNearest, type Expiry, type ExpiryScan } from "../expiries.ts";

const warningMs = 30 * dayMs;

const notADate = `has a ${expiryTag} tag that is not a date. Write it as 2030-12-31 or 2030-12-31T12:00:00Z`;

export function findExpiringSecrets(scan: ExpiryScan): Promise<readonly Expiry[]> {
  return collectNearest(scanSecrets(scan), scan.now);
}

async function* scanSecrets(scan: ExpiryScan): AsyncGenerator<Expiry> {
  for await (const [{ name, arn, tags = [] }] of ownSecrets(scan, "tag-key", expiryTag)) {
    const tag = tags.find(({ key }) => key === expiryTag);
    if (tag === undefined) continue;
    const expiresAt = parseExpiry(tag.value);
    if (expiresAt !== undefined && expiresAt - scan.now > warningMs) continue;
    const setDate = quotedCommand("secret update", name, { tag: `${expiryTag}=YYYY-MM-DD` });
    yield {
      kind: "secret",
      subject: `Secret ${name}`,
      expiresAt: expiresAt ?? notADate,
      renewal:
        expiresAt === undefined
          ? `Run ${setDate}.`
          : `Store a new value with ${quotedCommand("secret put", name, { valueStdin: true })}, and its date with ${setDate}.`,
      event: { type: "secret.expiring", key: arn, detail: { name } },
      secret: { name, arn, tags },
    };
  }
}

/** Accepts a date, which means its start in UTC, or a time with an offset. */
function parseExpiry(text: string): number | undefined {
  const form = /^(\d{4}-\d\d-\d\d)(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/;
  const date = form.exec(text)?.[1];
  const ms = Date.parse(text);
  if (date === undefined || Number.isNaN(ms)) return undefined;
  // Date.parse reads 30 February as a day in March.
  return isoTime(Date.parse(date)).startsWith(date) ? ms : undefined;
}
