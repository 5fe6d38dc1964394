// What `holdfast server init` asks on a terminal, if its flags do not say where a new region keeps
// its key and its backups. The node stores the answers, so a restart needs neither flag.
import { homedir } from "node:os";
import { resolve } from "node:path";
import {
  chooseAdminDir,
  isUnsealedManually,
  usualKeyFile,
  usualKeyFolder,
  type InitOrder,
} from "../../contract/local/launch-order.ts";
import { promptForLine } from "../core/input.ts";
import { location } from "./server-flags.ts";

/** Backups have no default, so without an answer the node shows a complete command. */
export async function askForMissingFlags(given: InitOrder): Promise<InitOrder> {
  let order = given;
  if (!isUnsealedManually(order) && (order.keyFile ?? order.keyProgram) === undefined) {
    const answer = await ask(`A file for the unseal key [${usualKeyFile}]`);
    order = { ...order, keyFile: resolve(answer ?? usualKeyFile) };
  } else if (chooseAdminDir(order) === order.dataDir) {
    const answer = await ask(`A folder for admin.env and the join tokens [${usualKeyFolder}]`);
    order = { ...order, adminDir: resolve(answer ?? usualKeyFolder) };
  }
  if (order.backupTo !== undefined || order.noBackups) return order;
  const answer = await ask('A directory or an s3:// URL for backups, or "none"');
  return answer === "none"
    ? { ...order, noBackups: true }
    : { ...order, backupTo: answer && location(answer) };
}

async function ask(question: string): Promise<string | undefined> {
  const answer = await promptForLine(`${question}: `);
  return answer === "" ? undefined : answer.replace(/^~(?=\/)/, () => homedir());
}
