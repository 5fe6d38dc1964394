// The commands on audit trails: on the files of any node, whether it runs or not.
import type { Command } from "commander";
import type { AuditHeadFact } from "../../contract/local/offline-order.ts";
import { HoldfastError } from "../../client/call-errors.ts";
import { SettingsError } from "../../client/environment.ts";
import { isoTime, wholeNumber } from "../argument-values.ts";
import { readGivenText } from "../given-file.ts";
import { askRegion, runCommand } from "../run-command.ts";
import { runOffline } from "../run-offline.ts";
import { UsageError } from "../usage-error.ts";

export function addAuditCommands(audit: Command): void {
  addHeads(audit);
  addVerify(audit);
  addSearch(audit);
  addTail(audit);
}

function addHeads(audit: Command): void {
  audit
    .command("heads")
    .description("show how far each node's trail has come, by the word of the region")
    .action(async (_options: object, command: Command) => {
      await runCommand(command, async (client) => ({
        kind: "message",
        name: "ListAuditHeadsResponse",
        message: await client.listAuditHeads(),
        columns: { list: "Heads", members: ["NodeId", "Seq", "NotedAt", "Hash"] },
      }));
    });
}

function addVerify(audit: Command): void {
  audit
    .command("verify")
    .description("prove that no record of a trail was changed, cut, taken out or replaced")
    .argument("<path...>", "a node's audit folder, or files of it")
    .option("--heads <file>", 'what "holdfast audit heads --output json" printed; else it asks')
    .option("--public-key <hex>", "what the region signs with, if you have it from elsewhere")
    .action(async (paths: string[], { heads, publicKey }: VerifyOptions, command: Command) => {
      const known = heads === undefined ? await committedHeads(command) : await readHeads(heads);
      const key = publicKey ?? known.publicKey;
      await runOffline(command, { kind: "verify_audit", paths, ...known, publicKey: key });
    });
}

interface VerifyOptions {
  readonly heads?: string;
  readonly publicKey?: string;
}

interface KnownHeads {
  readonly publicKey?: string | undefined;
  readonly heads?: readonly AuditHeadFact[];
  readonly notAsked?: string;
}

/** The files can be checked by themselves: a region that does not answer keeps nobody from it. */
async function committedHeads(command: Command): Promise<KnownHeads> {
  try {
    const { heads, publicKey } = await askRegion(command, (client) => client.listAuditHeads());
    return { heads: heads.map(headFact), publicKey };
  } catch (error) {
    if (error instanceof HoldfastError || error instanceof SettingsError) {
      return { notAsked: error.message };
    }
    throw error;
  }
}

const headsFileBytes = 1024 * 1024;

async function readHeads(file: string): Promise<KnownHeads> {
  const text = await readGivenText(file, { what: "the heads", limitBytes: headsFileBytes });
  try {
    const { Heads, PublicKey } = JSON.parse(text) as HeadsJson;
    return {
      publicKey: PublicKey,
      heads: Heads.map(({ NodeId, ChainId, Seq, Hash }) =>
        headFact({ nodeId: NodeId, chainId: ChainId, seq: Seq, hash: Hash }),
      ),
    };
  } catch (error) {
    const expected = 'expected what "holdfast audit heads --output json" prints';
    throw new UsageError(`Cannot read the heads from "${file}": ${expected}`, { cause: error });
  }
}

interface HeadsJson {
  readonly Heads: readonly HeadJson[];
  readonly PublicKey?: string;
}

interface HeadJson {
  readonly NodeId?: string;
  readonly ChainId?: string;
  readonly Seq?: number;
  readonly Hash?: string;
}

function headFact(head: {
  readonly [Member in keyof AuditHeadFact]?: AuditHeadFact[Member] | undefined;
}): AuditHeadFact {
  const { nodeId = "", chainId = "", seq = 0, hash = "" } = head;
  return { nodeId, chainId, seq, hash };
}

interface SearchOptions {
  readonly principal?: string;
  readonly secret?: string;
  readonly action?: string;
  readonly since?: string;
  readonly until?: string;
  readonly limit: number;
}

function addSearch(audit: Command): void {
  audit
    .command("search")
    .description("find records by who asked, for which secret, for what, and when")
    .argument("<path...>", "audit folders of one or more nodes, or files of them")
    .option("--principal <text>", "a part of the caller's ARN, or of an access key id")
    .option("--secret <text>", "a part of the secret's name or ARN")
    .option("--action <name>", "such as GetSecretValue")
    .option("--since <time>", "not before, such as 2026-01-31 or 2026-01-31T12:00:00Z", isoTime)
    .option("--until <time>", "before", isoTime)
    .option("--limit <count>", "the newest so many", wholeNumber, 1_000)
    .action(async (paths: string[], options: SearchOptions, command: Command) => {
      await runOffline(command, { kind: "search_audit", paths, ...options });
    });
}

interface TailOptions extends Pick<SearchOptions, "limit"> {
  readonly follow?: boolean;
}

function addTail(audit: Command): void {
  audit
    .command("tail")
    .description("show the newest records, and with --follow each that is written")
    .argument("<path...>", "audit folders of one or more nodes, or files of them")
    .option("--limit <count>", "so many", wholeNumber, 10)
    .option("-f, --follow", "go on until Ctrl-C; with --output json, a record a line")
    .action(async (paths: string[], { limit, follow }: TailOptions, command: Command) => {
      const kind = follow === true ? "follow_audit" : "search_audit";
      await runOffline(command, { kind, paths, limit });
    });
}
