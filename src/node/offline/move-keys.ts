// `holdfast cluster move-keys`: moves the unseal key and the credentials out of a node's data
// directory, while the node runs. Each file is durable at its destination, and named in the
// configuration, before the original is deleted. So the command can be repeated after a crash.
import {
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { syncFolder, writeDurableFile } from "../../base/whole-file.ts";
import type { MoveKeysOrder } from "../../contract/local/offline-order.ts";
import { becomeOwnerOf } from "../become-owner.ts";
import { readConfiguration } from "../config/config.ts";
import {
  isInside,
  nodeDirectory,
  storeConfiguration,
  storedConfiguration,
} from "../config/node-directory.ts";
import { listExposedFiles } from "../key-storage.ts";
import { requireWritableDirectory } from "../start-check.ts";
import { OfflineRefusal, type Report } from "./report.ts";

export async function moveKeys({ dataDir, to }: MoveKeysOrder): Promise<Report> {
  const directory = nodeDirectory(dataDir);
  const stored = storedConfiguration(directory);
  if (stored?.tls.peer.managed !== true) {
    throw new OfflineRefusal(`${dataDir} is not the --data-dir of a node. Nothing was changed`);
  }
  const configuration = readConfiguration(directory.config);
  const unsafe = [dataDir, configuration.backup?.to].find((each) => each && isInside(to, each));
  if (unsafe !== undefined) {
    throw new OfflineRefusal(`Choose a folder outside ${unsafe} for --to. Nothing was changed`);
  }
  createFolderFor(to, dataDir);
  becomeOwnerOf(dataDir, directory.config);
  requireWritableDirectory(to);

  const exposed = [...listExposedFiles(configuration), directory.joinTokens].filter(existsSync);
  const files = [...new Set(exposed.map((path) => realpathSync(path)))];
  // After a rekey, two keys may share a name. So `new/unseal.key` becomes `new%2Funseal.key`.
  const destinationOf = (path: string): string =>
    join(to, encodeURIComponent(relative(realpathSync(dataDir), realpathSync(path))));
  // The members of a Compose file share one folder, so it may have the same key already.
  const clash = files.find(
    (path) =>
      existsSync(destinationOf(path)) &&
      !readFileSync(destinationOf(path)).equals(readFileSync(path)),
  );
  if (clash !== undefined) {
    throw new OfflineRefusal(
      `${destinationOf(clash)} exists, and differs from ${clash}. Choose another folder. Nothing was changed`,
    );
  }
  for (const path of files) writeDurableFile(destinationOf(path), readFileSync(path), "owner");
  const unseal = stored.unseal?.map((source) =>
    source.kind === "key_file" && exposed.includes(resolve(dataDir, source.file))
      ? { ...source, file: destinationOf(resolve(dataDir, source.file)) }
      : source,
  );
  storeConfiguration(directory, { ...stored, unseal });
  const moved = files.map((path) => basename(destinationOf(path)));
  for (const path of files) rmSync(path);
  await syncFolder(dataDir);
  return {
    facts: [
      ["Folder", "Folder", to],
      ["Moved", "Moved", moved.join(", ") || "nothing"],
    ],
    text: "The node needs no restart. Earlier copies of its data directory still have these files.",
  };
}

/** Root creates the folder for the node's user, who must be able to reach and to write it. */
function createFolderFor(folder: string, dataDir: string): void {
  if (existsSync(folder)) return;
  mkdirSync(resolve(folder, ".."), { recursive: true });
  mkdirSync(folder, { mode: 0o700 });
  const { uid, gid } = statSync(join(dataDir, "config.json"));
  if (process.geteuid?.() === 0) chownSync(folder, uid, gid);
}
