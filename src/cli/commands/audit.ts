// `holdfast audit`: searches a running region's audit logs, or reads the files of any node.
import { Option, type Command } from "commander";
import {
  auditOutcomes,
  eventLine,
  warnOfAlias,
  type AuditFilter,
  type SearchedEvent,
} from "../../contract/audit-search.ts";
import type { AuditHeadDetail, VerifyAuditOrder } from "../../contract/local/offline-order.ts";
import { secretNameIn } from "../../base/arn.ts";
import { tokenIdOr } from "../../contract/token-text.ts";
import { command, wholeNumber } from "../core/command.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { isCallError, isSettingsError, UsageError } from "../core/errors.ts";
import { readText } from "../core/input.ts";
import { holdNotices, printWarning, reply, showProgress, type Output } from "../core/output.ts";
import { time, timeExamples } from "../core/time.ts";
import { runOffline } from "../local/subprocess.ts";
import { pagesOf } from "../../contract/pages.ts";
import type { SearchAuditResponse } from "../../generated/public-contract.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const logs = "/var/lib/holdfast/audit";
const pathsArgument = ["<path...>", "audit directories or files, of one or more nodes"] as const;

export const commands = [
  command(
    "audit search",
    "find records by principal, secret, action and time",
    "--secret prod/db --action GetSecretValue --since 7d",
    `${logs} --outcome denied`,
    "s3://backups/eu-west-1 --principal user/ci --since 90d",
  )
    .argument(
      "[path...]",
      "audit directories, files or archives; without any, all nodes of the region",
    )
    .option(
      "--principal <text>",
      "part of the caller's ARN or access key ID, or of the person behind it",
      tokenIdOr,
    )
    .option("--secret <text>", "part of the secret's name or ARN, or a key's ID, ARN or alias")
    .option("--secret-name <secret>", "the secret's whole name or ARN", secretNameIn)
    .option("--action <action>", "the operation, such as GetSecretValue")
    .addOption(new Option("--outcome <outcome>", "how the request ended").choices(auditOutcomes))
    .option("--since <time>", `start time, ${timeExamples}`, isoTime)
    .option("--until <time>", "end time, exclusive", isoTime)
    .option("--limit <count>", "show the newest this many", wholeNumber, 1_000)
    .run(async (paths: string[], options: SearchOptions, self: Command) => {
      if (paths.length === 0) return searchRegion(options, self);
      await runOffline(self, { kind: "search_audit", paths, ...options });
      return undefined;
    }),

  command("audit tail", "show the newest records", `${logs} --follow`)
    .argument(...pathsArgument)
    .option("--limit <count>", "the number of records", wholeNumber, 10)
    .option("-f, --follow", "print new records until Ctrl-C; in JSON, one record per line")
    .run((paths: string[], { limit, follow }: { limit: number; follow?: true }, self: Command) =>
      runOffline(self, { kind: follow === true ? "follow_audit" : "search_audit", paths, limit }),
    ),

  command("audit verify", "verify that no record was modified, removed or truncated", logs)
    .argument("<path...>", "a node's audit directory or files, or an archive's directory or S3 URL")
    .option("--since <time>", "verify an archive only from this time", isoTime)
    .option("--heads <file>", 'saved output of "audit heads --output json"; fetched by default')
    .option("--public-key <hex>", "the region's audit signing key, from a trusted source")
    .run(
      async (
        paths: string[],
        options: { heads?: string; publicKey?: string; since?: string },
        self: Command,
      ) => {
        const { heads, publicKey, since } = options;
        const known = heads === undefined ? await committedHeads(self) : await readHeads(heads);
        const key = publicKey ?? known.publicKey;
        // With --public-key, no other key is trusted.
        const formerKeys = known.formerKeys?.filter(
          (each) => publicKey === undefined || each.publicKey === publicKey,
        );
        await runOffline(self, {
          kind: "verify_audit",
          paths,
          since,
          ...known,
          publicKey: key,
          formerKeys,
          holdNotice: holdNotices.get(self),
        });
      },
    ),

  command("audit heads", "show the last committed position of each node's audit log", "").call(
    async (client) =>
      reply("ListAuditHeadsResponse", await client.listAuditHeads(), {
        columns: ["Heads", "NodeId", "Seq", "NotedAt", "Hash"],
      }),
  ),
];

interface SearchOptions extends AuditFilter {
  readonly limit: number;
}

/** Prints what a search of files prints, but stops at the limit instead of counting the rest. */
async function searchRegion({ limit, ...filter }: SearchOptions, self: Command): Promise<Output> {
  using client = await connect(clientOptionsOf(self));
  using progress = showProgress("Searching records", limit);
  const [since, until] = [filter.since, filter.until].map((text) =>
    text === undefined ? undefined : Math.max(0, Date.parse(text)),
  );
  const records: SearchedEvent[] = [];
  const pages = pagesOf((nextToken) => {
    const maxResults = Math.max(1, Math.min(1_000, limit - records.length));
    return client.searchAudit({ ...filter, since, until, maxResults, nextToken });
  });
  let last: Omit<SearchAuditResponse, "records"> = { missingNodes: [], lostLogs: [], regions: [] };
  for await (const page of pages) {
    last = page;
    records.push(...page.records.map(({ json = "" }) => JSON.parse(json) as SearchedEvent));
    progress.update(records.length);
    if (records.length >= limit) break;
  }

  const { missingNodes, lostLogs } = last;
  for (const { message } of lostLogs) {
    printWarning(
      `${message}. Search the archive too: ${quotedCommand("audit search", "ARCHIVE")}.`,
      self,
    );
  }
  for (const { message } of missingNodes) printWarning(`Incomplete result. ${message}`, self);
  const ofAlias = warnOfAlias({ secret: filter.secret, keyId: last.keyId });
  if (ofAlias !== undefined) printWarning(ofAlias, self);
  const [region = "", ...linked] = last.regions;
  if (linked.length > 0) {
    const scope = `This searched only ${region}, and not ${linked.join(" or ")}.`;
    printWarning(`${scope} Each region records its own calls.`, self);
  }
  const latest = records.slice(0, limit).reverse();
  const more = last.nextToken !== undefined;
  const count = latest.length.toLocaleString("en-US");
  const head = `Found  ${count}${more ? " (the limit; older records may match)" : ""}\n`;
  return {
    json: { found: latest.length, more, missingNodes, lostLogs, records: latest },
    text: latest.length === 0 ? head : `${head}\n${latest.map(eventLine).join("\n")}`,
    isFailure: missingNodes.length > 0,
  };
}

function isoTime(text: string): string {
  return new Date(time(text)).toISOString();
}

interface KnownHeads extends Pick<VerifyAuditOrder, "formerKeys"> {
  readonly publicKey?: string | undefined;
  readonly heads?: readonly AuditHeadDetail[];
  readonly notAsked?: string;
}

/** Without the region, the files are still verified as far as they can be. */
async function committedHeads(self: Command): Promise<KnownHeads> {
  try {
    using client = await connect(clientOptionsOf(self));
    const { heads, publicKey, formerKeys } = await client.listAuditHeads();
    return {
      heads: heads.map(headDetail),
      publicKey,
      formerKeys: formerKeys.map((key) => ({ ...key, heads: key.heads.map(headDetail) })),
    };
  } catch (error) {
    if (!isCallError(error) && !isSettingsError(error)) throw error;
    // The reason is part of the JSON output, so it leaves out the advice that an error adds.
    return { notAsked: (isSettingsError(error.cause) ? error.cause : error).message };
  }
}

const headsFileBytes = 1024 * 1024;

async function readHeads(file: string): Promise<KnownHeads> {
  const text = await readText(file, { what: "the heads", limitBytes: headsFileBytes });
  try {
    const known = ({ Heads, PublicKey, FormerKeys }: HeadsJson): KnownHeads => ({
      formerKeys: FormerKeys?.map(known),
      publicKey: PublicKey,
      heads: Heads.map(({ NodeId, ChainId, Seq, Hash, NotedAt = "" }) =>
        headDetail({
          nodeId: NodeId,
          chainId: ChainId,
          seq: Seq,
          hash: Hash,
          notedAt: Date.parse(NotedAt) || undefined,
        }),
      ),
    });
    return known(JSON.parse(text) as HeadsJson);
  } catch (error) {
    const expected = `expected what ${quotedCommand("audit heads", { output: "json" })} prints`;
    throw new UsageError(`Cannot read the heads from "${file}": ${expected}`, { cause: error });
  }
}

interface HeadsJson {
  readonly Heads: readonly HeadJson[];
  readonly PublicKey?: string;
  readonly FormerKeys?: readonly HeadsJson[];
}

interface HeadJson {
  readonly NodeId?: string;
  readonly ChainId?: string;
  readonly Seq?: number;
  readonly Hash?: string;
  readonly NotedAt?: string;
}

function headDetail(head: {
  readonly [Member in keyof AuditHeadDetail]?: AuditHeadDetail[Member] | undefined;
}): AuditHeadDetail {
  const { nodeId = "", chainId = "", seq = 0, hash = "", notedAt } = head;
  return { nodeId, chainId, seq, hash, notedAt };
}
