// The gRPC examples, built from the installed package with the commands of their guide.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Context } from "mocha";
import { installedFromTarball } from "../support/installed-package.ts";
import { requireProgram } from "../support/private-server.ts";
import { Server } from "../support/server-machine.ts";

export const languages = ["Go", "Python", "Java"] as const;
type Language = (typeof languages)[number];

export const python = "/opt/grpc-python/bin";
const jars = [
  ..."api context core netty protobuf protobuf-lite stub".split(" ").map((part) => `grpc-${part}`),
  ..."buffer codec codec-http codec-http2 common handler handler-proxy resolver tcnative transport"
    .split(" ")
    .map((part) => `netty-${part}`),
  ..."geronimo-annotation-1.3-spec gson guava perfmark-api protobuf".split(" "),
].map((name) => `/usr/share/java/${name}.jar`);

export function requireTools(test: Context): void {
  for (const place of [
    ...["go", "javac", "protoc", "protoc-gen-go", "protoc-gen-go-grpc", "grpc_java_plugin"].map(
      (name) => `/usr/bin/${name}`,
    ),
    `${python}/python`,
    ...jars,
  ]) {
    requireProgram(test, { places: [place], install: ".ci/run installs it" });
  }
}

/** A reader's project in one language. */
export interface Project {
  readonly language: Language;
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** The guide's last command, which starts the example. */
  readonly command: string;
}

export async function buildProject(language: Language, root: string): Promise<Project> {
  const { folder } = await installedFromTarball();
  const guide = readFileSync(join(folder, "docs/guides/grpc.md"), "utf8");
  const section = guide.split(/^#+ /m).find((each) => each.startsWith(`${language}\n`)) ?? "";
  const script = section.match(/(?<=^```sh\n).*?(?=^```)/gms)?.join("") ?? "";
  const [, build, command] = /^(.*)\n([^\n]+)\n$/s.exec(script) ?? [];
  assert.ok(build !== undefined && command !== undefined, `the guide has commands for ${language}`);
  const cwd = join(root, "src/example.com/app");
  const env = {
    HOME: process.env["HOME"],
    PATH: `${language === "Python" ? `${python}:` : ""}/usr/bin:/bin`,
    HOLDFAST: folder,
    CLASSPATH: [".", ...jars].join(":"),
    JAVA_TOOL_OPTIONS: `-XX:TieredStopAtLevel=1 -Djava.library.path=${cwd}`,
    // Debian's Go libraries are not modules, and its gRPC predates retries by default.
    GO111MODULE: "off",
    GOPATH: `${root}:/usr/share/gocode`,
    GRPC_GO_RETRY: "on",
    CGO_ENABLED: "0",
  };
  mkdirSync(cwd, { recursive: true });
  // Debian's Netty negotiates HTTP/2 only through this library, and looks for it by another name.
  await shell({ cwd, env }, "cp /usr/lib/*/jni/libnetty-tcnative.so libnetty_tcnative.so");
  await shell({ cwd, env }, build);
  return { language, cwd, env, command };
}

export async function shell(where: Pick<Project, "cwd" | "env">, script: string): Promise<void> {
  await promisify(execFile)("bash", ["--norc", "-ec", script], where);
}

export const hostName = "secrets.test";

/** A running example, with an environment of its own. */
export class Example extends Server {
  readonly folder: string;
  /** How many lines it was given. */
  sent = 0;
  #isWriting = false;

  /** In its private mount namespace, `hostName` has these addresses and DNS stays on loopback. */
  constructor(project: Project, addresses: readonly string[], variables: NodeJS.ProcessEnv) {
    const { cwd, env, language, command } = project;
    writeFileSync(join(cwd, "hosts"), addresses.map((each) => `${each} ${hostName}\n`).join(""));
    writeFileSync(join(cwd, "resolv.conf"), `nameserver ${addresses[0]}\n`);
    const script = `mount --bind hosts /etc/hosts; mount --bind resolv.conf /etc/resolv.conf
      exec ${command.replace("shop/dev/", `${language}/`)}`;
    super(spawn("unshare", ["-rm", "sh", "-ec", script], { cwd, env: { ...variables, ...env } }));
    this.folder = `${language}/`;
    // `printed` reports an example that has exited, with its output.
    this.child.stdin?.on("error", () => undefined);
    this.child.stdout?.on("data", () => {
      if (this.#isWriting) this.keepWriting();
    });
  }

  /** The rest of each complete line that starts with this word. */
  lines(word: string): string[] {
    return this.output.match(new RegExp(`(?<=^${word} ).*(?=\n)`, "gm")) ?? [];
  }

  /** Keeps its input ahead of it, so that a write is always in flight. */
  keepWriting(): void {
    this.#isWriting = true;
    const goal = this.lines("wrote").length + 5;
    while (this.sent < goal) this.write();
  }

  write(): void {
    this.child.stdin?.write(`KEY_${Math.floor(this.sent / 25)}=s3cret-${this.sent}\n`);
    this.sent += 1;
  }

  stopWriting(): void {
    this.#isWriting = false;
  }
}
