// OpenTofu with the real AWS provider. One provider process serves every run, so there is no
// `init`, which would hash the provider's 1.3 GB, and no registry is contacted.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "mocha";
import { platformProgram } from "./kube-apiserver.ts";
import { requireProgram, startServer } from "./private-server.ts";
import { folderInMemory } from "./temporary-folder.ts";
import { hangMs } from "./waiting.ts";

export interface TofuRun {
  /** Each planned change as `ACTION ADDRESS`, sorted. Reads of data sources are left out. */
  readonly planned: readonly string[];
  readonly outputs: Readonly<Record<string, unknown>>;
}

export interface OpenTofu extends AsyncDisposable {
  /** The working directory. */
  readonly folder: string;
  /** Fails with OpenTofu's diagnostics unless it succeeds. */
  run(
    command: "plan" | "apply" | "destroy",
    variables: Record<string, string>,
    ...flags: readonly string[]
  ): Promise<TofuRun>;
}

/** One line of `-json` output. */
interface Message {
  readonly type: string;
  readonly change?: { readonly action: string; readonly resource: { readonly addr: string } };
  readonly outputs?: Readonly<Record<string, { readonly value: unknown }>>;
}

const mirror = "/opt/platform/plugins/registry.terraform.io/hashicorp/aws";

/** In debug mode, each of these loggers would otherwise trace. */
const loggers =
  "SDK SDK_PROTO SDK_MUX SDK_FRAMEWORK SDK_HELPER_SCHEMA PROVIDER PROVIDER_AWS AWS_BASE";
const quiet = Object.fromEntries(loggers.split(" ").map((name) => [`TF_LOG_${name}`, "off"]));

export function requireOpenTofu(test: Context): { tofu: string; provider: string } {
  const platform = `${process.platform}_${process.arch.replace("x64", "amd64")}`;
  const versions = existsSync(mirror) ? readdirSync(mirror) : ["6.46.0"];
  const provider = requireProgram(test, {
    places: versions.map((each) => join(mirror, each, platform, `terraform-provider-aws_v${each}`)),
    install: "run scripts/install-programs.sh",
  });
  return { tofu: platformProgram(test, "tofu", "opentofu"), provider };
}

/** `aws` is the provider's environment. It has to send every service to a loopback endpoint. */
export async function startOpenTofu(
  test: Context,
  aws: Readonly<Record<string, string> & { AWS_ENDPOINT_URL: string }>,
): Promise<OpenTofu> {
  const { tofu, provider } = requireOpenTofu(test);
  const folder = await folderInMemory();
  const unset = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]));
  // Both programs spend most of their time collecting the provider's schema as garbage.
  const common = { HOME: folder.path, TMPDIR: folder.path, GOGC: "400", GOMAXPROCS: "1" };
  const server = await startServer(provider, ["-debug"], {
    ready: /TF_REATTACH_PROVIDERS='.*'/,
    environment: { ...unset, ...common, ...quiet, ...aws, AWS_EC2_METADATA_DISABLED: "true" },
  });
  const [, attachment = ""] = /TF_REATTACH_PROVIDERS='(.*)'/.exec(server.said()) ?? [];
  writeFileSync(join(folder.path, ".tofurc"), "");
  const env = {
    ...common,
    CHECKPOINT_DISABLE: "1",
    TF_REATTACH_PROVIDERS: attachment.replace("registry.terraform.io", "registry.opentofu.org"),
  };
  return {
    folder: folder.path,
    async run(command, variables, ...flags) {
      const words = [command, "-json", ...flags, ...(command === "plan" ? [] : ["-auto-approve"])];
      const given = Object.entries(variables).map(
        ([name, value]) => [`TF_VAR_${name}`, value] as const,
      );
      const options = { cwd: folder.path, env: { ...env, ...Object.fromEntries(given) } };
      const { error, stdout } = await new Promise<{ error: Error | null; stdout: string }>(
        (resolve) => {
          execFile(
            tofu,
            words,
            { ...options, timeout: hangMs, killSignal: "SIGKILL" },
            (failure, text) => {
              resolve({ error: failure, stdout: text });
            },
          );
        },
      );
      const lines = stdout.split("\n").filter((line) => line.startsWith("{"));
      const diagnostics = lines.filter((line) => line.includes('"type":"diagnostic"'));
      assert.ok(error === null, [error?.message, ...diagnostics].join("\n"));
      return summaryOf(lines.map((line) => JSON.parse(line) as Message));
    },
    [Symbol.asyncDispose]: async () => {
      await server[Symbol.asyncDispose]();
      await folder[Symbol.asyncDispose]();
    },
  };
}

function summaryOf(messages: readonly Message[]): TofuRun {
  const planned = messages.flatMap(({ type, change }) =>
    type === "planned_change" && change !== undefined && change.action !== "read"
      ? [`${change.action} ${change.resource.addr}`]
      : [],
  );
  const outputs = Object.entries(
    messages.findLast(({ type }) => type === "outputs")?.outputs ?? {},
  );
  return {
    planned: planned.sort(),
    outputs: Object.fromEntries(outputs.map(([name, { value }]) => [name, value])),
  };
}
