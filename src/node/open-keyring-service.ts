// Builds the node's keyring service from its configuration: the sources of the unseal key, and the
// socket on which the operator can supply one.
import { dirname } from "node:path";
import type { Clock, Later } from "../base/clock.ts";
import { systemEntropy } from "../base/entropy.ts";
import { revokeGroupAccess } from "../base/private-file.ts";
import { nodeSocketOf, type NodeOrder } from "../contract/local/node-order.ts";
import type { RaftGroup } from "../core/consensus/raft-group.ts";
import { loadUnsealKeyFile } from "../core/crypto/unseal-key-file.ts";
import type { Log } from "../core/observability/log.ts";
import { KeyringService } from "../core/services/unsealing/keyring-service.ts";
import {
  commandSource,
  keyFileSource,
  type UnsealKeySource,
} from "../core/services/unsealing/unseal-key-sources.ts";
import { OperatorService } from "../core/services/unsealing/operator-service.ts";
import type { Configuration } from "./config/config.ts";
import { listenForOperator } from "../core/transport/operator-socket.ts";
import type { RecoveryToken } from "./recovery-token.ts";

export interface KeyringServiceSetting {
  readonly configuration: Configuration;
  readonly group: RaftGroup;
  readonly recoveryToken: RecoveryToken;
  readonly log: Log;
  readonly clock: Clock;
  readonly later: Later;
  readonly onFatal: (error: unknown) => void;
  /** Called after an operator command, which may have sealed or unsealed the node. */
  readonly onOrder: (order: NodeOrder["kind"], outcome: "done" | "refused") => void;
}

export interface OpenedKeyringService {
  readonly keys: KeyringService;
  readonly close: () => Promise<void>;
}

/** Throws `UnsealKeyFileError` for an unusable key file: at startup, an operator will notice. */
export function checkKeyFiles({ unseal }: Configuration): void {
  for (const source of unseal) {
    if (source.kind === "key_file") loadUnsealKeyFile(source.file)[Symbol.dispose]();
  }
}

/** Throws `ConfigurationError` if the operator socket cannot be opened. */
export async function openKeyringService(
  deps: KeyringServiceSetting,
): Promise<OpenedKeyringService> {
  const { configuration, group, log, clock, later, onFatal, onOrder } = deps;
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
    onFatal,
  });
  const operator = new OperatorService({ ...shared, keys, nodeId });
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
    close: async () => {
      await socket.close();
      operator[Symbol.dispose]();
      keys[Symbol.dispose]();
    },
  };
}

function sourcesOf({ unseal, clusterId, region }: Configuration): readonly UnsealKeySource[] {
  const home = { clusterId, region };
  return unseal.flatMap((source) => {
    if (source.kind === "by_hand") return [];
    if (source.kind === "key_file") return [keyFileSource(source.file)];
    return [commandSource(source, { home, entropy: systemEntropy })];
  });
}
