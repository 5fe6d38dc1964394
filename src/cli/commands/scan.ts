// `holdfast scan`: looks for the values of secrets where they must not be.
import { relative } from "node:path";
import { InvalidArgumentError, type Command } from "commander";
import { prefixForm } from "../../features/scan/shared/load-values.ts";
import { collect, command } from "../core/command.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { reportFailure, SilentExit, UsageError } from "../core/errors.ts";
import { print, type Output } from "../core/output.ts";
import { printErr } from "../../base/terminal.ts";
import type { ScanOptions } from "../scan/scan.ts";

export const commands = [
  command(
    "scan",
    "find secret values and Holdfast tokens in files, commits or pasted text",
    ". --prefix prod/",
    "--install-hook",
    "--commit origin/main..HEAD",
    "-",
    "--reuse",
  )
    .argument("[path...]", "files, folders, or - for standard input; default: the current folder")
    .option("--staged", "scan the files that are staged in Git")
    .option("--commit <revision>", "scan a commit, or a range such as main..HEAD")
    .option("--history", "scan every commit of every branch and tag")
    .option("--exclude <pattern>", "skip paths such as vendor or '*.jar'; repeatable", collect)
    .option("--prefix <prefix>", "look for the secrets with this prefix; repeatable", collectPrefix)
    .option("--secret <secret>", "look for this secret, without listing; repeatable", collect)
    .option("--ignore-field <key>", "do not look for this JSON field; repeatable", collect)
    .option("--include-plain", "also look for hosts, users and what the tag holdfast:plain marks")
    .option("--readable-only", "do not fail because of secrets that you may not read")
    .option("--reuse", "group the secrets that have equal values")
    .option("--install-hook", "scan each commit for the values of the project's environments")
    .option(
      "--hook [project]",
      "run as a commit hook, for one project file or for all in the repository",
    )
    .details(
      "Reads the values with your permissions, and never prints one. Each read is audited.\nThe exit code is 1 if anything was found, or if the scan is incomplete.",
    )
    .run(async (paths: readonly string[], options: ScanOptions, self: Command) => {
      if (options.installHook === true) {
        if (paths.length + Object.keys(options).length > 1) {
          throw new UsageError(
            "--install-hook takes no other option: the project file names the secrets",
          );
        }
        return (await import("../scan/install-hook.ts")).installHook();
      }
      if (options.hook !== undefined) return runHook(options.hook, self);
      using client = await connectToRegion(self);
      return await (await import("../scan/scan.ts")).scan(client, paths, options);
    }),
];

/** Another region has only some of the secrets. */
function connectToRegion(self: Command): ReturnType<typeof connect> {
  return connect({ ...clientOptionsOf(self), otherRegions: [] });
}

async function runHook(project: string | true, self: Command): Promise<Output | undefined> {
  const { checkVariable, projectFiles } = await import("../scan/hook.ts");
  if (checkVariable in process.env) return { text: checkVariable, isFailure: true };
  const { scanCommit } = await import("../scan/scan.ts");
  try {
    const files = project === true ? await projectFiles() : [project];
    if (files.length === 0) {
      printErr("Holdfast scanned nothing: this checkout has no project file.\n");
    }
    for (const file of files) {
      // The project file chooses the login, and each may name another server.
      self.setOptionValue("hook", file);
      using client = await connectToRegion(self);
      await print(await scanCommit(client, relative(".", file)), self, "stderr");
    }
    return undefined;
  } catch (error) {
    const exitCode = reportFailure(error, self);
    printErr('Holdfast stopped this commit. "git commit --no-verify" skips the scan.\n');
    throw new SilentExit(exitCode);
  }
}

function collectPrefix(text: string, before?: readonly string[]): readonly string[] {
  if (prefixForm.test(text)) return collect(text, before);
  throw new InvalidArgumentError("Expected the start of a name, such as prod/.");
}
