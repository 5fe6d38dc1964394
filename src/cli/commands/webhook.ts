// `holdfast webhook`: notifications of a region's events.
import { Option } from "commander";
import { printErr } from "../../base/terminal.ts";
import { collect, command } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { readText, soleEnvironment } from "../core/input.ts";
import { reply } from "../core/output.ts";

interface CreateOptions {
  readonly url?: string;
  readonly urlFile?: string;
  readonly format?: "eventbridge" | "slack";
  readonly event?: string[];
  readonly prefix?: string[];
  readonly environment?: string;
  readonly inherited?: true;
  readonly trust?: string;
  readonly signingKeyFile?: string;
}

const nameArgument = ["<webhook>", "the webhook's name"] as const;

export const commands = [
  command(
    "webhook create",
    "create a webhook and print its signing key",
    "deploys --url https://hooks.example.com/holdfast --event secret.changed --prefix prod/",
    "slack -e prod --format slack --url-file slack-url.txt",
    "alerts --format slack --url-file slack-url.txt --event rotation.failed --event backup.failed",
  )
    .details(
      `Event types: secret.created, secret.changed, secret.metadata_changed, secret.deleted,
secret.restored, secret.purged, secret.expiring, rotation.succeeded, rotation.failed,
rotation.overdue, certificate.expiring, credential.expiring, region.lagging,
backup.failed, lease.stuck, lease.failing, access.requested, access.decided,
access.break_glass, change.proposed, change.decided, protection.ended,
protection.overridden, key.deletion_scheduled, token.created, sync.failing,
sync.repaired.
Slack gets one message for each batch of changes, with its author.
The webhook receives only what you are allowed to see.
With the level own, you can create one for your own environments or folders.`,
    )
    .argument("<name>", "1 to 64 letters, digits, hyphens and underscores")
    .addOption(new Option("--url <url>", "the receiver's HTTPS URL").conflicts("urlFile"))
    .option("--url-file <file>", "read a URL that is a credential from a file; - for stdin")
    .addOption(
      new Option("--format <format>", "the body's shape; eventbridge by default").choices([
        "eventbridge",
        "slack",
      ]),
    )
    .option("--event <type>", "an event type, or a group such as rotation.*; repeatable", collect)
    .option("--prefix <prefix>", "only secrets whose name has this prefix; repeatable", collect)
    .option(
      "-e, --environment <environment>",
      "only this environment, with what it includes or uses",
      soleEnvironment,
    )
    .option("--inherited", "also changes of what the environments under --prefix include or use")
    .option("--trust <file>", "the CA certificates for the receiver, in PEM")
    .option("--signing-key-file <file>", "use a key that the receiver already has; - for stdin")
    .call(async (client, typed: string, options: CreateOptions) => {
      const { format, event: eventTypes, trust } = options;
      const inherited = options.environment === undefined ? options.inherited : true;
      const secretPrefixes = await listPrefixes(options);
      const name = toFullName(typed, options, secretPrefixes);
      const url = await urlOf(options);
      const input = { what: "certificates", limitBytes: 65_536 };
      const caCertificates = trust === undefined ? undefined : await readText(trust, input);
      const request = { name, url, format, eventTypes, secretPrefixes, caCertificates };
      const signingKey = await signingKeyOf(options);
      const message = await client.createWebhook({ ...request, inherited, signingKey });
      if (signingKey !== undefined) {
        return reply("CreateWebhookResponse", { webhook: message.webhook });
      }
      if (format !== "slack") printErr("Store the signing key now: it is not shown again.\n");
      return reply("CreateWebhookResponse", message);
    }),

  command(
    "webhook list",
    "list the region's webhooks, or those that send your folders' events",
    "",
  ).call(async (client) => {
    const fields = ["Name", "Origin", "Format", "State", "LastDeliveryDate", "Dropped"];
    const message = await client.listWebhooks();
    if (message.webhooks.some(({ state }) => state === "failing")) fields.push("LastFailure");
    if (message.webhooks.some(({ readOnly }) => readOnly)) fields.push("ReadOnly");
    return reply("ListWebhooksResponse", message, { columns: ["Webhooks", ...fields] });
  }),

  command("webhook show", "show a webhook's last delivery, failures and backlog", "alerts")
    .argument(...nameArgument)
    .call(async (client, name: string) =>
      reply("DescribeWebhookResponse", await client.describeWebhook({ name })),
    ),

  command("webhook test", "send a test event; exit with 1 if it is not delivered", "alerts")
    .argument(...nameArgument)
    .call(
      async (client, name: string) => {
        const message = await client.testWebhook({ name });
        return reply("TestWebhookResponse", message, { isFailure: message.delivered !== true });
      },
      // The receiver has 10 seconds to respond.
      { deadlineMs: 15_000 },
    ),

  command("webhook delete", "delete a webhook and its backlog", "alerts")
    .argument(...nameArgument)
    .call(async (client, name: string) =>
      reply("DeleteWebhookResponse", await client.deleteWebhook({ name })),
    ),
];

/** An environment's webhook belongs to its application, also if an administrator creates it. */
function toFullName(
  name: string,
  { prefix }: CreateOptions,
  [folder]: readonly string[] = [],
): string {
  if (prefix !== undefined || folder === undefined || name.includes("/")) return name;
  return folder.slice(0, folder.indexOf("/") + 1) + name;
}

async function listPrefixes({ prefix, environment }: CreateOptions): Promise<string[] | undefined> {
  if (environment === undefined) return prefix;
  const { environmentOf } = await import("../run/project.ts");
  return [...(prefix ?? []), ...(await environmentOf(environment)).folders];
}

async function signingKeyOf({ signingKeyFile: file }: CreateOptions): Promise<string | undefined> {
  if (file === undefined) return undefined;
  return (await readText(file, { what: "the signing key", limitBytes: 256 })).trim();
}

async function urlOf({ url, urlFile, format }: CreateOptions): Promise<string> {
  if (urlFile !== undefined) {
    return (await readText(urlFile, { what: "the URL", limitBytes: 4_096 })).trim();
  }
  if (url === undefined) throw new UsageError("The webhook has no URL: use --url or --url-file");
  if (format !== "slack") return url;
  throw new UsageError(
    "A Slack URL is a credential, and other users can see a command's arguments: use --url-file",
  );
}
