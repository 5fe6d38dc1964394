// The encryption feature of a region in process. Its job runs only when a test says so.
import assert from "node:assert/strict";
import { extend } from "../../../src/core/feature/feature.ts";
import {
  startEncryption,
  type RunningEncryption,
} from "../../../src/features/encryption/feature.ts";
import type { RegionServiceDeps } from "../../../src/features/replication/known-regions.ts";
import type { BackupStatus } from "../../../src/generated/public-contract.ts";

export class EncryptionInProcess {
  readonly #running: RunningEncryption;

  constructor(
    { services, caller, dispatcher = assert.fail() }: RegionServiceDeps,
    backup: () => BackupStatus,
  ) {
    this.#running = startEncryption({
      services,
      caller,
      backup,
      later: () => () => undefined,
      onJobError: (error) => {
        throw error;
      },
      send: (node, request) => dispatcher.call("NoteKeyUse", node, request),
    });
    extend(services.extensions, this.#running.hooks);
  }

  get handlers(): RunningEncryption["handlers"] {
    return this.#running.handlers;
  }

  get checks(): RunningEncryption["checks"] {
    return this.#running.checks;
  }

  /** Resolves when no report of a key's use is in progress. The job stops for good. */
  async settle(): Promise<void> {
    await this.#running.close?.();
  }

  /** Runs a round as the timer or a change of a record would. It may find no reason to scan. */
  runRound(): Promise<number> {
    return this.#running.provides.round();
  }

  /** Runs a round that scans every key, as one does each minute. */
  async runJob(): Promise<void> {
    this.#running.hooks.applicationKeys.checkSoon();
    await this.runRound();
  }
}
