// Every node hands out the command line of its own version: a script, and the files that it needs.
import { packageVersion, readPackageFile, runningExecutable } from "../../base/package-folder.ts";
import { installScriptPath } from "../../contract/install-line.ts";
import { defineFeature, type NodeParts, type Running } from "../../core/feature/feature.ts";
import { OfferedFiles, type FileSources } from "./offered-files.ts";
import { installerLimits, InstallerRoutes } from "./routes.ts";
import { fillScript, originNamedBy } from "./script.ts";
import type { InstallerSection } from "./settings.ts";

interface Settings {
  readonly installer: InstallerSection;
  readonly hostNames: readonly string[];
  readonly console: { readonly url?: string | undefined };
}

interface Node extends NodeParts<Settings> {
  readonly consoleSettings: { readonly url: string };
  /** The port at which clients reach the gRPC API. */
  readonly grpcPort: number;
}

export const installer = defineFeature({
  name: "installer",
  dependents: {},
  start(node: Node): Running {
    const { configuration, consoleSettings, grpcPort, clock, log, metrics } = node;
    if (!configuration.installer.enabled) return {};
    const version = packageVersion();
    const readArchive = (): Buffer => readPackageFile("dist/holdfast-cli.tar.gz");
    const { folder } = configuration.installer;
    const files = new OfferedFiles({ version, readArchive, own: findOwnExecutable(), folder }, log);
    let template: string | undefined;
    const writeScript = async (host: string): Promise<string> => {
      template ??= readPackageFile("dist/bundled/install.sh").toString();
      const server =
        configuration.console.url === undefined
          ? originNamedBy(host, configuration.hostNames)
          : consoleSettings.url;
      return fillScript(template, { version, server, grpcPort, files: await files.list() });
    };
    const deps = { files, writeScript, clock, limits: installerLimits };
    return {
      status: () => ({ installUrl: consoleSettings.url + installScriptPath }),
      routes: (proxies) =>
        new InstallerRoutes({ ...deps, proxies, onLimit: metrics.countLimit }).list(),
    };
  },
});

/** On Linux, the link in /proc leads to the running version even after an upgrade on disk. */
function findOwnExecutable(): FileSources["own"] {
  const path = runningExecutable();
  if (path === undefined) return undefined;
  const { platform, arch } = process;
  return { platform: `${platform}-${arch}`, path: platform === "linux" ? "/proc/self/exe" : path };
}
