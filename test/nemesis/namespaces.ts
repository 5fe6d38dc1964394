// Cuts by the kernel: each node in a network namespace, joined by a veth pair to the nemesis,
// which routes between them or drops their packets. The nemesis has namespaces of its own for that
// (network, mounts, processes): it touches nothing of the machine's, and however it ends, the
// kernel takes away all that it made.
import { execFileSync, spawnSync } from "node:child_process";

const enclosedMark = "HOLDFAST_NEMESIS_ENCLOSED";

const furnishing = [
  // For the names of namespaces, and for temporary files.
  "mount -t tmpfs -o mode=755 tmpfs /run",
  "ip link set lo up",
  "echo 1 > /proc/sys/net/ipv4/ip_forward",
  `${enclosedMark}=1 TMPDIR=/run exec "$@"`,
].join(" && ");

/** For `setpriv`: what follows runs in new namespaces, and dies with whoever started it. */
const enclosure = [
  ..."--pdeathsig KILL unshare --net --mount-proc --pid --kill-child".split(" "),
  ...["sh", "-c", furnishing, "sh"],
];

/** Whether this process was started by `runEnclosed`. */
export const isEnclosed: boolean = process.env[enclosedMark] === "1";

/** Why there can be no such cuts here; nothing when there can. */
export function whyNoNamespaces(): string | undefined {
  const trial = "ip netns add trial && ip link add type veth && ip rule add blackhole";
  const words = [...enclosure, "sh", "-c", trial];
  const { status, error, stderr } = spawnSync("setpriv", words, { encoding: "utf8" });
  if (status === 0) return undefined;
  return `they take Linux, root, util-linux and iproute2 (${error?.message ?? stderr.trim()})`;
}

/** Runs this program once more, enclosed and with the library preloaded. Returns its exit code. */
export function runEnclosed(library: string): number {
  const program = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const words = [...enclosure, "env", `LD_PRELOAD=${library}`, ...program];
  return spawnSync("setpriv", words, { stdio: "inherit" }).status ?? 1;
}

interface Member {
  readonly id: string;
  /** Both as host:port. */
  readonly grpc: string;
  readonly peer: string;
}

/** The namespaces of one region's nodes. Each method throws when `ip` fails. */
export class Namespaces implements Disposable {
  /** For the preloaded library: in which namespace each port is. */
  readonly routes: string;
  readonly #ids: readonly string[];
  readonly #rules = new Set<string>();

  /** Throws in a process that is not enclosed. */
  constructor(members: readonly Member[]) {
    if (!isEnclosed) throw new Error("the network of the machine itself is not to be changed");
    this.#ids = members.map(({ id }) => id);
    for (const [at, id] of this.#ids.entries()) {
      const gateway = `10.0.${at}.1`;
      ip([
        `netns add ${id}`,
        `link add node${at} type veth peer name wire netns ${id}`,
        `address add ${gateway}/24 dev node${at}`,
        `link set node${at} up`,
      ]);
      const up = ["link set lo up", "link set wire up", `route add default via ${gateway}`];
      ip([`address add ${this.#addressOf(id)}/24 dev wire`, ...up], ["-netns", id]);
    }
    this.routes = members
      .flatMap(({ id, grpc, peer }) => {
        const ports = [grpc, peer].map((address) => Number(address.split(":")[1]));
        return ports.map((port) => `${port}=${port}@${this.#addressOf(id)}`);
      })
      .join(",");
    // The clients are in this process.
    process.env["HOLDFAST_FAULT_ROUTES"] = this.routes;
  }

  /** Packets from one node to another vanish, and neither is told. */
  cut(from: string, to: string): void {
    const rule = `from ${this.#addressOf(from)} to ${this.#addressOf(to)} blackhole`;
    if (!this.#rules.has(rule)) ip([`rule add ${rule}`]);
    this.#rules.add(rule);
  }

  heal(): void {
    ip([...this.#rules].map((rule) => `rule delete ${rule}`));
    this.#rules.clear();
  }

  [Symbol.dispose](): void {
    this.heal();
    ip(this.#ids.flatMap((id, at) => [`link delete node${at}`, `netns delete ${id}`]));
    delete process.env["HOLDFAST_FAULT_ROUTES"];
  }

  #addressOf(id: string): string {
    return `10.0.${this.#ids.indexOf(id)}.2`;
  }
}

function ip(commands: readonly string[], options: readonly string[] = []): void {
  execFileSync("ip", [...options, "-batch", "-"], { input: `${commands.join("\n")}\n` });
}
