// `holdfast secret list`, `batch-get` and `watch`: the commands that cover many secrets.
import { InvalidArgumentError, Option, type Command } from "commander";
import type { HoldfastClient, WatchEvent } from "../../client/client.ts";
import type {
  BatchError,
  BatchGetSecretValueRequest,
  BatchGetSecretValueResponse,
  Filter,
  ListSecretsRequest,
  ListSecretsResponse,
  SecretListEntry,
  SecretValueEntry,
} from "../../generated/public-contract.ts";
import { warnIfPartial } from "../core/partial-list.ts";
import {
  collect,
  collectTag,
  command,
  keyValue,
  wholeNumber,
  type KeyValue,
} from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { isoDate, printLine, reply, showProgress } from "../core/output.ts";
import { pagesOf } from "../../contract/pages.ts";

interface ListOptions {
  readonly filter?: readonly Filter[];
  readonly includeDeleted?: true;
  readonly sortBy?: string;
  readonly order?: string;
  readonly limit?: number;
  readonly pageSize?: number;
  readonly onePage?: true;
  readonly nextToken?: string;
}

const largestPage = 100;
const largestBatch = 20;
const sortFields = ["created-date", "last-accessed-date", "last-changed-date", "name"];
const filterKeys = "description, name, tag-key, tag-value, primary-region, owning-service, all";
const filterOption = new Option(
  "--filter <key=value>",
  `keys: ${filterKeys}; a,b matches either value and !a negates; repeatable, and all must match`,
).argParser(collectFilter);

export const searchCommands = [
  command(
    "secret list",
    "list secrets, without their values",
    "prod/",
    "--filter tag-key=team --sort-by name",
  )
    .argument("[prefix]", "only names that start with this")
    .addOption(filterOption)
    .option("--include-deleted", "include secrets that are scheduled for deletion")
    .addOption(new Option("--sort-by <field>", "created-date by default").choices(sortFields))
    .addOption(new Option("--order <order>", "the sort order").choices(["asc", "desc"]))
    .option("--limit <count>", "the maximum number of secrets", wholeNumber)
    .option("--page-size <count>", "secrets per request, 1 to 100; 100 by default", wholeNumber)
    .option("--one-page", "print one page and its NextToken")
    .option("--next-token <token>", "continue from a NextToken, with the same filters and order")
    .call(async (client, prefix: string | undefined, options: ListOptions, self: Command) => {
      checkPaging(options);
      const secrets = await listed(client, withPrefix(options, prefix));
      if (prefix !== undefined && secrets.secretList.length === 0) {
        await (await import("../guesses/names.ts")).warnIfMistyped(client, prefix, self);
        await warnIfPartial(client, prefix, self);
      }
      return reply("ListSecretsResponse", secrets, {
        columns: ["SecretList", "Name", "Description", "LastChangedDate", "DeletedDate", "Tags"],
      });
    }),

  command(
    "secret batch-get",
    "read many values; exits with 1 if any cannot be read",
    "prod/db prod/api-key",
  )
    .argument("[secret...]", "any number of names or ARNs; or use --filter")
    .addOption(filterOption)
    .option("--page-size <count>", "with --filter: secrets per request, 1 to 20", wholeNumber)
    .call(async (client, ids: string[], options: ListOptions) => {
      const message = await readAll(client, requestsFor(ids, options));
      const fields = ["Name", "VersionId", "SecretString", "SecretBinary", "VersionStages"];
      return reply("BatchGetSecretValueResponse", message, {
        columns: ["SecretValues", ...fields],
        isFailure: message.errors.length > 0,
      });
    }),

  command(
    "secret watch",
    "print changes to secrets as they happen, without values",
    "--prefix prod/",
  )
    .option("--prefix <prefix>", "only names that start with this; repeatable", collect)
    .option("--tag <key=value>", "only secrets with this tag; repeatable", collectTag)
    .option("--from <position>", "resume after a position printed earlier; now by default")
    .call(
      async (
        client,
        options: { prefix?: string[]; tag?: KeyValue[]; from?: string },
        self: Command,
      ) => {
        const { prefix: namePrefixes, tag: tags, from: position } = options;
        for await (const { event } of client.watch({ namePrefixes, tags, position })) {
          if (event === undefined) continue;
          if ((await printLine(reply("WatchEvent", event, lineOf(event)), self)) === "closed") {
            return;
          }
        }
      },
    ),
];

/** Commas separate alternatives: no filter value contains one. */
function collectFilter(text: string, before: readonly Filter[] | undefined): readonly Filter[] {
  const { key, value } = keyValue(text, "a filter as key=value, such as name=prod/");
  if (filterKeys.split(", ").includes(key)) {
    return [...(before ?? []), { key, values: value.split(",") }];
  }
  throw new InvalidArgumentError(
    `Expected one of ${filterKeys} before the "=", such as name=prod/.`,
  );
}

function withPrefix(options: ListOptions, prefix = ""): ListOptions {
  if (prefix === "") return options;
  // A filter would read a leading "!" as a negation, and list everything else.
  if (!/^(?!!)[\w/+=.@!-]{1,512}$/.test(prefix)) {
    throw new UsageError(
      'Invalid prefix: expected the start of a name, such as prod/, without wildcards or a leading "!"',
    );
  }
  return { ...options, filter: [...(options.filter ?? []), { key: "name", values: [prefix] }] };
}

function checkPaging({ limit, pageSize, onePage }: ListOptions): void {
  if (pageSize !== undefined && (pageSize < 1 || pageSize > largestPage)) {
    throw new UsageError(`Invalid page size ${pageSize}: expected 1 to ${largestPage}`);
  }
  if (limit === 0) throw new UsageError("Invalid --limit: expected 1 or more");
  if (onePage !== undefined && limit !== undefined) {
    throw new UsageError("Cannot combine --one-page with --limit: use --page-size");
  }
}

async function listed(client: HoldfastClient, options: ListOptions): Promise<ListSecretsResponse> {
  const { filter: filters, includeDeleted: includePlannedDeletion } = options;
  const { sortBy, order: sortOrder, nextToken, pageSize = largestPage } = options;
  const request = { filters, includePlannedDeletion, sortBy, sortOrder };
  if (options.onePage !== undefined) {
    return await client.listSecrets({ ...request, maxResults: pageSize, nextToken });
  }
  const { limit = Infinity } = options;
  return { secretList: await allSecrets(client, { ...request, nextToken }, { limit, pageSize }) };
}

async function allSecrets(
  client: HoldfastClient,
  request: ListSecretsRequest,
  { limit, pageSize }: { readonly limit: number; readonly pageSize: number },
): Promise<readonly SecretListEntry[]> {
  const secrets: SecretListEntry[] = [];
  using progress = showProgress("Listing secrets");
  const pages = pagesOf((nextToken = request.nextToken) => {
    const maxResults = Math.max(Math.min(limit - secrets.length, pageSize), 1);
    return client.listSecrets({ ...request, maxResults, nextToken });
  });
  for await (const page of pages) {
    secrets.push(...page.secretList);
    progress.update(secrets.length);
    if (secrets.length >= limit) break;
  }
  return secrets.slice(0, limit);
}

function requestsFor(
  ids: readonly string[],
  { filter: filters, pageSize: maxResults }: ListOptions,
): readonly BatchGetSecretValueRequest[] {
  if (filters === undefined) return requestsForIds(ids, maxResults);
  if (ids.length > 0) {
    throw new UsageError("Cannot combine names with --filter: use one or the other");
  }
  if (maxResults !== undefined && (maxResults < 1 || maxResults > largestBatch)) {
    throw new UsageError(`Invalid page size ${maxResults}: expected 1 to ${largestBatch}`);
  }
  return [{ filters, maxResults }];
}

function requestsForIds(
  ids: readonly string[],
  maxResults: number | undefined,
): readonly BatchGetSecretValueRequest[] {
  if (ids.length === 0) throw new UsageError("Nothing to read: expected names, ARNs or --filter");
  if (maxResults !== undefined) {
    throw new UsageError("--page-size applies only with --filter");
  }
  const count = Math.ceil(ids.length / largestBatch);
  return Array.from({ length: count }, (_, at) => ({
    secretIdList: ids.slice(at * largestBatch, (at + 1) * largestBatch),
  }));
}

async function readAll(
  client: HoldfastClient,
  requests: readonly BatchGetSecretValueRequest[],
): Promise<BatchGetSecretValueResponse> {
  const secretValues: SecretValueEntry[] = [];
  const errors: BatchError[] = [];
  using progress = showProgress("Reading secrets");
  for (const request of requests) {
    for await (const page of pagesOf((nextToken) =>
      client.batchGetSecretValue({ ...request, nextToken }),
    )) {
      secretValues.push(...page.secretValues);
      errors.push(...page.errors);
      progress.update(secretValues.length + errors.length);
    }
  }
  return { secretValues, errors };
}

function lineOf({ time = 0, kind, name, versionIdsToStages, position }: WatchEvent): string {
  const versions = Object.entries(versionIdsToStages).map(
    ([versionId, stages]) => `${stages.join(",")}=${versionId}`,
  );
  const words = [isoDate(time), kind, name, ...versions, position];
  return words.map((word) => word ?? "-").join("  ");
}
