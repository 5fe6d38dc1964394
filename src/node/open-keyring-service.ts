// Builds the node's keyring service from its configuration: the sources of the unseal key, and the
// socket on which the operator can supply one.
import { dirname } from "node:path";
import type { Later } from "../base/clock.ts";
import { systemEntropy } from "../base/entropy.ts";
import { revokeGroupAccess } from "../base/private-file.ts";
import { nodeSocketOf, type NodeOrder } from "../contract/local/node-order.ts";
import type { RaftGroup } from "../core/consensus/raft-group.ts";
import type { JobDeps } from "../core/services/background-job.ts";
import { KeyringService } from "../core/services/unsealing/keyring-service.ts";
import { OperatorService } from "../core/services/unsealing/operator-service.ts";
import { NextStart, type NextStartDeps } from "./next-start.ts";
import { sourcesOf } from "./unseal-sources.ts";
import { listenForOperator } from "../core/transport/operator-socket.ts";
import type { RecoveryToken } from "./recovery-token.ts";

export interface KeyringServiceSetting extends Omit<NextStartDeps, "keys"> {
  readonly group: RaftGroup;
  readonly recoveryToken: RecoveryToken;
  readonly later: Later;
  readonly onJobError: JobDeps["onJobError"];
  /** Called after an operator command, which may have sealed or unsealed the node. */
  readonly onOrder: (order: NodeOrder["kind"], outcome: "done" | "refused") => void;
}

export interface OpenedKeyringService {
  readonly keys: KeyringService;
  readonly nextStart: NextStart;
  readonly close: () => Promise<void>;
}

/** Throws `ConfigurationError` if the operator socket cannot be opened. */
export async function openKeyringService(
  deps: KeyringServiceSetting,
): Promise<OpenedKeyringService> {
  const { configuration, group, log, clock, later, onJobError, onOrder } = deps;
  const { clusterId, region, nodeId, dataDir, operatorSocket } = configuration;
  const shared = {
    group,
    home: { clusterId, region },
    sources: sourcesOf(configuration),
    clock,
    entropy: systemEntropy,
    later,
  };
  const keys = new KeyringService({
    ...shared,
    onTrouble: (reason) => {
      log.warn("The node is sealed", { reason });
    },
    onProgramFailure: (reason) => {
      log.error("The key program failed its test: the node would stay sealed after a restart", {
        reason,
      });
    },
    onJobError,
  });
  const nextStart = new NextStart({ ...deps, keys });
  const restartProblem = () => nextStart.firstProblem();
  const operator = new OperatorService({ ...shared, keys, nodeId, restartProblem });
  // The default directory is the node's own. One that the configuration names may be shared.
  if (operatorSocket === undefined) revokeGroupAccess(dirname(nodeSocketOf(dataDir)));
  const socket = await listenForOperator({
    path: operatorSocket ?? nodeSocketOf(dataDir),
    answer: async (order) => {
      const response = await (order.kind === "make_administrator"
        ? deps.recoveryToken.issue(keys)
        : operator.answer(order));
      if (order.kind !== "status") {
        log.notice("Received an operator command", { operation: order.kind });
        onOrder(order.kind, response.kind === "refused" ? "refused" : "done");
      }
      return response;
    },
    onInternalError: (error) => {
      log.error("An operator command failed with an internal error", { error });
    },
  });
  return {
    keys,
    nextStart,
    close: async () => {
      await socket.close();
      operator[Symbol.dispose]();
      keys[Symbol.dispose]();
    },
  };
}
