// The process that works on backups, audit trails and the data of stopped nodes. The command line
// starts it (`holdfast backup verify`, `backup restore`, `cluster inspect`, `cluster
// force-new-cluster`, `cluster make-administrator`, `audit verify`, `audit search`) with two
// arguments: an `OfflineOrder` as JSON, and the output format.
import { InvariantViolation } from "../../base/assert.ts";
import { offlineExitCodes, type OfflineOrder } from "../../contract/local/offline-order.ts";
import { printErr, printOut, printValue } from "../../base/terminal.ts";
import { exitCodeFor } from "../exit.ts";
import { inspectData, forceCluster } from "./force-new-cluster.ts";
import { followAudit, searchAudit } from "./audit-tools.ts";
import { verifyAudit } from "./verify-audit.ts";
import { fetchCredentials } from "./fetch-credentials.ts";
import { lintPolicies } from "./lint-policies.ts";
import { makeAdministrator } from "./make-administrator.ts";
import { moveKeys } from "./move-keys.ts";
import { extractSecret, listBackup } from "./read-secrets.ts";
import { reinstateNode } from "./reinstate.ts";
import { OfflineRefusal, reportIn, type Report } from "./report.ts";
import { restoreBackup, verifyBackup } from "./restore-backup.ts";
import { DataAtRestError } from "../../core/storage/data-at-rest.ts";
import { summarizeArchive } from "./summarize-archive.ts";

function carryOut(order: OfflineOrder, form: string): Promise<Report | undefined> {
  switch (order.kind) {
    case "verify_backup":
      return verifyBackup(order);
    case "restore_backup":
      return restoreBackup(order);
    case "list_backup":
      return listBackup(order);
    case "extract_secret":
      return extractSecret(order).then(async (secret) => {
        await printValue(JSON.stringify(secret));
        return undefined;
      });
    case "inspect_data":
      return inspectData(order);
    case "verify_audit":
      return verifyAudit(order);
    case "search_audit":
      return searchAudit(order);
    case "summarize_archive":
      return summarizeArchive(order);
    case "follow_audit":
      return followAudit(order, form);
    case "lint_policy":
      return lintPolicies(order);
    case "make_administrator":
      return makeAdministrator(order);
    case "fetch_credentials":
      return fetchCredentials(order);
    case "force_new_cluster":
      return forceCluster(order);
    case "reinstate":
      return reinstateNode(order);
    case "move_keys":
      return moveKeys(order);
  }
}

/** Whether the operator can act on the error, so that its message suffices without a stack. */
function isForPeople(error: unknown): error is Error {
  if (error instanceof OfflineRefusal || error instanceof DataAtRestError) return true;
  const isSystemError = error instanceof Error && "syscall" in error;
  return isSystemError || (!(error instanceof InvariantViolation) && exitCodeFor(error) !== 70);
}

async function main(order = "", form = "table"): Promise<number> {
  try {
    const report = await carryOut(JSON.parse(order) as OfflineOrder, form);
    if (report === undefined) return 0;
    await printOut(reportIn(form, report));
    return report.isFailure === true ? offlineExitCodes.refused : 0;
  } catch (error) {
    if (!isForPeople(error)) throw error;
    if (error instanceof OfflineRefusal && error.report) {
      await printOut(reportIn(form, error.report));
    }
    const Message = error.message.replace(/\.$/, "");
    const failure = { Code: "command_failed", Message, ExitCode: offlineExitCodes.refused };
    printErr(`${form === "json" ? JSON.stringify({ Error: failure }) : Message}\n`);
    return offlineExitCodes.refused;
  }
}

// A process that runs out of work before the tool has finished must not report success.
process.exitCode = offlineExitCodes.refused;
void main(...process.argv.slice(2)).then((exitCode) => {
  process.exitCode = exitCode;
});
