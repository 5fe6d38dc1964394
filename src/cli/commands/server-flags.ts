// The flags of `holdfast server dev`, `init`, `join`, `restore` and `auto`. Each has an
// environment variable, for containers and systemd: `--backup-to` is HOLDFAST_BACKUP_TO.
import { isIPv6 } from "node:net";
import { resolve } from "node:path";
import { InvalidArgumentError, Option, type Command } from "commander";
import {
  defaultBasePort,
  joinWords,
  type HostAndBasePort,
  type NodeFlags,
} from "../../contract/local/launch-order.ts";
import { wholeNumber } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { fixedTime, seconds } from "../core/time.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

export function flag(flags: string, description: string): Option {
  const option = new Option(flags, description);
  return option.env(`HOLDFAST_${option.name().toUpperCase().replaceAll("-", "_")}`);
}

export function pathFlag(flags: string, description: string): Option {
  return flag(flags, description).argParser((text) => {
    if (text === "") throw new InvalidArgumentError("Expected a path.");
    return resolve(text);
  });
}

/** May be repeated, or hold several values with commas between them. */
function listFlag(flags: string, description: string, parse: (text: string) => unknown): Option {
  return flag(flags, `${description}; repeatable`).argParser(
    (text, before: readonly unknown[] | undefined) => [
      ...(before ?? []),
      ...text
        .split(",")
        .filter(Boolean)
        .map((each) => parse(each.trim())),
    ],
  );
}

export function advertiseFlag(): Option {
  return flag(
    "--advertise <host[:port]>",
    `where clients and other nodes reach this node; it uses four ports from ${defaultBasePort}, or from the one given`,
  ).argParser((text) => {
    const address = hostAndBasePort(text);
    if (address.host !== "0.0.0.0" && address.host !== "::") return address;
    throw new InvalidArgumentError(
      "Expected an address that others can reach; --listen binds all.",
    );
  });
}

/** These flags choose another seal than a key file. */
export const otherSeals = ["keyProgram", "passphrase", "passphraseFile", "shares"] as const;

export function nodeFlags(): Option[] {
  const only = (option: Option): Option =>
    option.conflicts(otherSeals.filter((name) => name !== option.attributeName()));
  return [
    flag("--listen <host[:port]>", "the address to bind, if not the advertised one").argParser(
      hostAndBasePort,
    ),
    flag("--site <name>", "this node's zone or data centre, which can fail as a whole"),
    flag("--prefer-leader", "take the lead when healthy, unless an operator chose the leader"),
    new Option("--no-prefer-leader", "end an earlier --prefer-leader"),
    listFlag(
      "--host-name <name>",
      "another name that clients use, such as a load balancer's",
      String,
    ),
    pathFlag("--tls-cert <file>", "your own certificate for clients, instead of the region's"),
    pathFlag("--tls-key <file>", "its private key"),
    pathFlag("--tls-ca <file>", "its CA, for admin.env and for a warning before that CA expires"),
    listFlag("--trusted-proxy <cidr>", "a proxy whose X-Forwarded-For is trusted", String),
    flag("--backup-to <dir|s3-url>", "take scheduled backups, and store them here").argParser(
      location,
    ),
    flag("--backup-every <duration>", "the interval between backups; 6h by default"),
    flag("--backup-keep <count>", "how many backups to keep; 28 by default").argParser(wholeNumber),
    flag("--no-backups", "take no scheduled backups"),
    flag(
      "--audit-archive <dir|s3-url>",
      "archive the audit log here; may equal --backup-to",
    ).argParser(location),
    listFlag(
      "--peer <id=host[:port]>",
      "another member's new address, after all nodes moved",
      peer,
    ),
    flag("--log-level <level>", "the least severe level to log").choices([
      "error",
      "warn",
      "info",
      "debug",
    ]),
    pathFlag(
      "--key-file <file>",
      "the unseal key, outside the data directory; a new region creates it",
    ),
    only(
      flag(
        "--key-program <command>",
        "a program that wraps the unseal key, with its arguments",
      ).argParser(words),
    ),
    only(pathFlag("--passphrase-file <file>", "unseal with the passphrase in this file")),
    devFlag(),
  ];
}

export function devFlag(): Option {
  return flag(
    "--dev",
    "for a trial: keep the key and credentials with the data, and need no backups",
  );
}

export function adminDirFlag(): Option {
  return pathFlag(
    "--admin-dir <dir>",
    "where a new region writes admin.env and its join tokens; by default beside the key",
  );
}

export function replacesFlag(): Option {
  return flag(
    "--replaces <cluster-id>",
    "start without the newest backup, which the lost cluster with this ID has left",
  );
}

/** Returns the switches as the user meant them. */
export function readSwitches(self: Command): Pick<NodeFlags, "preferLeader" | "dev" | "noBackups"> {
  const noBackups = readSwitch(self, "backups", "HOLDFAST_NO_BACKUPS");
  return {
    preferLeader: readSwitch(self, "preferLeader", "HOLDFAST_PREFER_LEADER"),
    dev: self.name() === "dev" || readSwitch(self, "dev", "HOLDFAST_DEV"),
    noBackups: self.getOptionValueSource("backups") === "env" ? noBackups : noBackups === false,
  };
}

/** Commander ignores the value of a switch's variable, even if that is "false". */
function readSwitch(self: Command, name: string, variable: string): boolean | undefined {
  if (self.getOptionValueSource(name) !== "env") return self.getOptionValue(name) as boolean;
  const text = String(process.env[variable]);
  if (/^(true|1|false|0|)$/i.test(text)) return /^[t1]/i.test(text);
  throw new UsageError(`${variable} must be true or false`);
}

export function autoFlags(): Option[] {
  return [
    listFlag(
      "--members <host[:port]>",
      "the three or five members' advertised addresses, in the same order everywhere",
      hostAndBasePort,
    ).makeOptionMandatory(),
    pathFlag(
      "--cluster-secret-file <file>",
      "the secret that the members share",
    ).makeOptionMandatory(),
    pathFlag("--settings <file>", "a JSON file with further configuration keys"),
    flag(
      "--zone <label>",
      "the platform's zone, which names the site unless --site or --settings does; may be empty",
    ),
    flag(
      "--bootstrap-until <time>",
      "create no region after this time, even if every member is empty",
    ).argParser(fixedTime),
    flag("--restore-from <backup>", "if every member is empty, restore this backup").argParser(
      location,
    ),
    replacesFlag(),
    flag("--stop-wait <duration>", "how long SIGTERM may wait while the quorum needs this node")
      .argParser(seconds)
      .default(0),
  ];
}

/** A path is made absolute; a URL and `-` stay as they are. */
export function location(text: string): string {
  return text === "-" || text.includes("://") ? text : resolve(text);
}

export function hostAndBasePort(text: string): HostAndBasePort {
  if (isIPv6(text)) return { host: text, port: undefined };
  const [, ipv6, name, digits] =
    /^(?:\[([\da-f:.]+)\]|([a-z\d.-]{1,253}))(?::(\d{1,5}))?$/i.exec(text) ?? [];
  const host = ipv6 ?? name?.toLowerCase();
  const port = digits === undefined ? undefined : Number(digits);
  if (host !== undefined && port !== 0 && (port ?? 0) <= 65_532) return { host, port };
  throw new InvalidArgumentError(
    "Expected a host name or IP address, optionally with :PORT (1 to 65532).",
  );
}

function peer(text: string): NonNullable<NodeFlags["peer"]>[number] {
  const [id, address] = text.split("=");
  if (id !== undefined && address !== undefined) return { id, address: hostAndBasePort(address) };
  throw new InvalidArgumentError("Expected NODE-ID=HOST, such as eu-west-1-n2=10.0.0.12.");
}

/** Split at white space, except inside quotes. No shell reads it. */
export function words(text: string): readonly [string, ...string[]] {
  const [program, ...rest] = [...text.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map(
    ([, double, single, bare]) => double ?? single ?? bare ?? "",
  );
  if (program === undefined) throw new InvalidArgumentError("Expected a program.");
  return [program.includes("/") ? resolve(program) : program, ...rest];
}

/** The command for another machine. The shell there fills in that machine's own host name. */
export function joinCommand(token: string, flags: NodeFlags): string {
  const { dataDir, keyFile, keyProgram, passphraseFile, dev } = flags;
  const seal = { keyFile, passphraseFile, keyProgram: keyProgram && joinWords(keyProgram) };
  const line = commandLine("server join", token, { dataDir, ...seal, dev });
  return `${line} --advertise "$(hostname -f)"`;
}
