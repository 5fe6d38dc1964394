// Changes to the files of a running node, each of which would ruin the node's next start.
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { nodeSocketOf } from "../../../src/contract/local/node-order.ts";
import { distrust } from "../../../src/core/storage/watermark-file.ts";
import { createUnsealKeyFile } from "../../support/key-file.ts";
import { peerAuthority } from "../../support/peer-certificates.ts";
import { loopbackCertificate } from "../../support/test-certificates.ts";

/** The folder of a node whose files `writeConfiguration` wrote. */
export class NodeFiles {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  at(name: string): string {
    return join(this.#folder, name);
  }

  get configuration(): { readonly listen: Readonly<Record<"grpc" | "https" | "peer", string>> } {
    return JSON.parse(readFileSync(this.at("config.json"), "utf8")) as NodeFiles["configuration"];
  }

  configure(settings: object): void {
    this.write("config.json", JSON.stringify({ ...this.configuration, ...settings }));
  }

  write(name: string, text: string | Buffer): void {
    writeFileSync(this.at(name), text, { mode: 0o600 });
  }
}

export interface Breakage {
  readonly when: string;
  /** The check of the region that must report it. */
  readonly check: "certificates" | "unsealing" | "restart";
  readonly says: RegExp;
  readonly cause: (files: NodeFiles) => unknown;
  /** Only the data shows it, and `doctor` does not open the data of a stopped node. */
  readonly needsData?: true;
}

const remove = (name: string) => (files: NodeFiles) => {
  rmSync(files.at(name));
};
const write = (name: string, text: string) => (files: NodeFiles) => {
  files.write(name, text);
};
const configure = (settings: object) => (files: NodeFiles) => {
  files.configure(settings);
};

export const breakages: readonly Breakage[] = [
  {
    when: "the operator socket's path is too long",
    check: "restart",
    says: /is longer than 10\d bytes/,
    cause: configure({ operatorSocket: `sockets/${"long".repeat(30)}.sock` }),
  },
  {
    when: "a renewal copied the certificate without its key",
    check: "certificates",
    says: /server\.crt cannot be used: key values mismatch/,
    cause: async (files) => {
      files.write("server.crt", (await loopbackCertificate()).cert);
    },
  },
  {
    when: "a renewal installed a certificate that has expired",
    check: "certificates",
    says: /server\.crt expired on 2021/,
    cause: async (files) => {
      const { cert, key } = await loopbackCertificate(undefined, new Date("2021-01-02"));
      files.write("server.crt", cert);
      files.write("server.key", key);
    },
  },
  {
    when: "the server's private key is gone",
    check: "certificates",
    says: /tls\.server\.key names .* cannot be read \(ENOENT\)/,
    cause: remove("server.key"),
  },
  {
    when: "the peer certificate is another node's",
    check: "certificates",
    says: /peer\.crt cannot be used: its only subject alternative name/,
    cause: async (files) => {
      const authority = await peerAuthority();
      const { ca, cert, key } = await authority.issue(["spiffe://holdfast/other"]);
      files.write("peer-ca.crt", ca);
      files.write("peer.crt", cert);
      files.write("peer.key", key);
    },
  },
  {
    when: "the CA bundle is empty",
    check: "certificates",
    says: /the CA bundle holds no certificate/,
    cause: write("peer-ca.crt", ""),
  },
  {
    when: "the key file is gone",
    check: "unsealing",
    says: /rootKeyFile names .* cannot be read \(ENOENT\)/,
    cause: remove("root.key"),
  },
  {
    when: "other users can read the key file",
    check: "unsealing",
    says: /its mode is 644/,
    cause: (files) => {
      chmodSync(files.at("root.key"), 0o644);
    },
  },
  {
    when: "the configuration names a file with another key",
    check: "unsealing",
    says: /other\.key .*not the current unseal key/,
    needsData: true,
    cause: (files) => {
      createUnsealKeyFile(files.at("other.key"));
      files.configure({ rootKeyFile: "other.key" });
    },
  },
  {
    when: "a second key file holds no key",
    check: "unsealing",
    says: /spare\.key.*contains neither/,
    cause: (files) => {
      files.write("spare.key", "");
      const unseal = ["root.key", "spare.key"].map((file) => ({ kind: "key_file", file }));
      files.configure({ rootKeyFile: undefined, unseal });
    },
  },
  {
    when: "the configuration names a key program in place of the key file",
    check: "unsealing",
    says: /need a key file, and it has none/,
    needsData: true,
    cause: configure({
      rootKeyFile: undefined,
      unseal: [{ kind: "command", program: ["sh", "-c", "cat"] }],
    }),
  },
  {
    when: "the configuration has a misspelled key",
    check: "restart",
    says: /unknown key: "loglevl"/,
    cause: configure({ loglevl: "info" }),
  },
  {
    when: "the configuration is gone",
    check: "restart",
    says: /config\.json cannot be read \(ENOENT\)/,
    cause: remove("config.json"),
  },
  {
    when: "the configuration names another region",
    check: "restart",
    says: /belongs to region "us-east-1"/,
    cause: configure({ region: "eu-west-1" }),
  },
  {
    when: "the configuration names an empty data directory",
    check: "restart",
    says: /moved is empty/,
    cause: configure({ dataDir: "moved", start: undefined }),
  },
  {
    when: "the data is marked as corrupt",
    check: "restart",
    says: /its state differs/,
    cause: (files) => {
      distrust(files.at("rows"), "its state differs");
    },
  },
  {
    when: "the data is marked as abandoned",
    check: "restart",
    says: /its cluster was abandoned/,
    cause: write(
      "rows/abandoned",
      JSON.stringify({
        format: 1,
        successor: { clusterId: "next", address: "127.0.0.1:1", recoveredAt: "2026-01-01" },
        disregarded: [],
      }),
    ),
  },
  {
    when: "a file of the data directory is gone",
    check: "restart",
    says: /the floor file is missing/,
    cause: (files) => {
      renameSync(files.at("rows/floor"), files.at("floor"));
    },
  },
  {
    when: "the administrator's file is malformed",
    check: "restart",
    says: /administrator\.json: principalArn is missing/,
    cause: write("administrator.json", "{}"),
  },
  {
    when: "the audit collector's token is missing",
    check: "restart",
    says: /audit\.https\.tokenFile names .* cannot be read/,
    cause: configure({ audit: { https: { url: "https://127.0.0.1:9/", tokenFile: "token" } } }),
  },
  {
    when: "the audit directory cannot be made",
    check: "restart",
    says: /Cannot write to .*root\.key\/audit \(ENOTDIR\)/,
    cause: configure({ audit: { directory: "root.key/audit" } }),
  },
  {
    when: "other users can enter the directory of the operator socket",
    check: "restart",
    says: /is accessible to other users/,
    cause: (files) => {
      mkdirSync(files.at("sockets"), { recursive: true });
      chmodSync(files.at("sockets"), 0o755);
      files.configure({ operatorSocket: "sockets/node.sock" });
    },
  },
  {
    when: "two listeners have the same address",
    check: "restart",
    says: /listen\.grpc and listen\.https are the same address/,
    cause: (files) => {
      const { listen } = files.configuration;
      files.configure({ listen: { ...listen, https: listen.grpc } });
    },
  },
];

/** Changes that a start accepts, and that no check may report. */
export const harmlessChanges: Readonly<Record<string, (files: NodeFiles) => unknown>> = {
  "nothing has changed": () => undefined,
  "the log level has changed": configure({ logLevel: "fatal" }),
  // A volume of Kubernetes gives the pod's group access again, and a start takes it away.
  "the node's group can enter the default directory of the operator socket": (files) => {
    chmodSync(dirname(nodeSocketOf(files.at("rows"))), 0o770);
  },
  "the bootstrap file is gone": remove("first-start.json"),
  "the key file has moved, and the configuration says so": (files) => {
    copyFileSync(files.at("root.key"), files.at("moved.key"));
    rmSync(files.at("root.key"));
    files.configure({ rootKeyFile: "moved.key" });
  },
  "two listeners have swapped their ports": (files) => {
    const { listen } = files.configuration;
    files.configure({ listen: { ...listen, https: listen.peer, peer: listen.https } });
  },
};
