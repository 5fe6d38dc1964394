// The drills of `doctor --config`, on the files of a node that is not running.
import { execSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { administratorOf, mintCredentials } from "../../../cluster/local/credentials.ts";
import { findFreePorts } from "../../../cluster/local/free-ports.ts";
import { hostAndPort } from "../../../src/base/host-and-port.ts";
import { runHoldfast, type Run } from "../../cli/run-holdfast.ts";
import { writeConfiguration } from "../../conformance/one-node-region.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";
import { findingsOf, problemsIn, type CheckId, type Drill, type Site } from "./drill.ts";

export class NodeSite implements Site {
  /** Another program on the node's machine. */
  readonly neighbour = createServer().unref();
  readonly #folder: string;
  printed = "";

  constructor(folder: string) {
    this.#folder = folder;
  }

  async write(): Promise<void> {
    const [grpc = "", https = "", peer = ""] = (await findFreePorts(3)).map(
      (port) => `127.0.0.1:${port}`,
    );
    const administrator = administratorOf(mintCredentials("administrator"));
    const tls = await loopbackCertificate();
    await writeConfiguration(this.#folder, { listen: { grpc, https, peer }, tls, administrator });
    this.configure({ disk: { lowSpaceMiB: 1 } });
  }

  at(name: string): string {
    return join(this.#folder, name);
  }

  get configuration(): { readonly listen: { readonly https: string } } {
    return JSON.parse(readFileSync(this.at("config.json"), "utf8")) as NodeSite["configuration"];
  }

  configure(settings: object): void {
    writeFileSync(this.at("config.json"), JSON.stringify({ ...this.configuration, ...settings }));
  }

  holdfast(_region: string, words: readonly string[]): Promise<Run> {
    return runHoldfast(words, {});
  }

  async problems(check: CheckId): Promise<string> {
    const doctor = this.holdfast("", ["doctor", "--config", this.at("config.json"), "-o", "json"]);
    return (this.printed = problemsIn(await findingsOf(doctor), check));
  }
}

function keyProgram(script: string): (site: NodeSite) => void {
  const unseal = [{ kind: "command", program: ["sh", "-c", script], timeoutMs: 60_000 }];
  return (site) => {
    site.configure({ rootKeyFile: undefined, unseal });
  };
}

export const nodeDrills: readonly Drill<NodeSite>[] = [
  {
    check: "node/configuration",
    when: "an invalid key",
    cause: (site) => {
      site.configure({ members: [] });
    },
    prints: /^error: .* members is no longer used.* remove it/,
    remedy: (site) => {
      site.configure({ members: undefined });
    },
  },
  {
    check: "node/certificates",
    when: "a key of another certificate",
    cause: (site) => {
      copyFileSync(site.at("peer.key"), site.at("server.key"));
    },
    prints: /^error: The server certificate .* cannot be used.* Replace its files/,
    remedy: async (site) => {
      const { cert, key } = await loopbackCertificate();
      writeFileSync(site.at("server.crt"), cert);
      writeFileSync(site.at("server.key"), key);
    },
  },
  {
    check: "node/file-modes",
    when: "a key that others can read",
    cause: (site) => {
      chmodSync(site.at("peer.key"), 0o644);
    },
    prints: /^warning: .* Run: chmod o-rwx \S+peer\.key$/,
    remedy: ({ printed }) => execSync(printed.replace(/.* Run: /, "")),
  },
  {
    check: "node/key-program",
    when: "a program that fails",
    cause: keyProgram("exit 3"),
    prints: /^warning: .* exit code 3\. Repair it/,
    remedy: keyProgram("cat"),
  },
  {
    check: "node/disk",
    when: "a file in place of the data directory",
    cause: (site) => {
      writeFileSync(site.at("rows"), "");
    },
    prints: /^error: Cannot write to .* Make it a directory/,
    remedy: (site) => {
      rmSync(site.at("rows"));
      mkdirSync(site.at("rows"));
    },
  },
  {
    check: "node/ports",
    when: "a port in use",
    cause: ({ neighbour, configuration }) =>
      once(neighbour.listen(hostAndPort(configuration.listen.https)), "listening"),
    prints: /^error: .* the port is in use; stop /,
    remedy: ({ neighbour }) => once(neighbour.close(), "close"),
  },
];
