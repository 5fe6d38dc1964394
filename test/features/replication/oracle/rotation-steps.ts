// A rotated password differs between two runs, because a failover may lose a rotation. So each run
// checks that its secret logs in, unless `doctor` says that it does not.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { inFourSteps } from "../../../../src/features/rotation/functions/four-steps.ts";
import { misconfigured } from "../../../../src/features/rotation/functions/rotation-function.ts";
import { RotationScheduler } from "../../../../src/features/rotation/rotation-scheduler.ts";
import { clientOf } from "./clients.ts";
import type { Step } from "./workload.ts";
import { RegionInProcess } from "../region-in-process.ts";

export const rotatedName = "app/rotated";
const secretId = rotatedName;

/** An account with a superuser, and the rotation function that changes its password. */
export class RotatedAccount {
  /** Runs once the pending value is stored, and before the password changes. */
  meanwhile: (() => Promise<void>) | undefined;
  #password = "password-0";
  #count = 0;
  readonly #function = inFourSteps("account", {
    next: async () => `password-${(this.#count += 1)}`,
    set: async (call, pending) => {
      const current = await call.secrets.getSecretValue(call.secretArn);
      const isKnown = [current, pending].includes(this.#password);
      if (!isKnown && call.isAccountProven !== true) throw misconfigured("No value logs in.");
      await this.meanwhile?.();
      await call.confirm?.();
      this.#password = pending;
    },
    test: async (_call, pending) => {
      if (pending !== this.#password) throw misconfigured("The value does not log in.");
    },
    tryCurrent: async (_call, current) => ({
      verdict: current === this.#password ? "works" : "repairable",
    }),
  });

  /** Lets the region's leader do what is due, without waiting for longer than a replica does. */
  async work(region: RegionInProcess): Promise<void> {
    const { parts, service, group } = region;
    if (group.view.secret(secretId) === undefined) return;
    const due = new Set<() => void>();
    const errors: unknown[] = [];
    const host: ConstructorParameters<typeof RotationScheduler>[0] = {
      services: parts,
      caller: service.caller,
      functionAt: () => this.#function,
      later: (ms, callback) => {
        if (ms <= 100) due.add(callback);
        return () => due.delete(callback);
      },
      onEvent: () => undefined,
      onInternalError: (error) => errors.push(error),
      onJobError: (error) => errors.push(error),
    };
    const scheduler = new RotationScheduler(host);
    scheduler.poll();
    while (due.size > 0) {
      const callbacks = [...due];
      due.clear();
      for (const callback of callbacks) callback();
      await nextTurn();
      scheduler.poll();
    }
    await scheduler.close();
    [region.waiting, region.logins] = [scheduler.waiting, new RotationScheduler(host).logins];
    assert.deepEqual(errors, []);
  }

  /** `isSettled`: every region is back, so nothing may be left to repair. */
  async check(region: RegionInProcess, { isSettled }: { isSettled: boolean }): Promise<void> {
    await this.work(region);
    if (!region.group.view.secret(secretId) || (await region.value(secretId)) === this.#password) {
      return;
    }
    const { findings } = await clientOf(region).checkHealth({});
    const isSaid = findings.some(
      ({ status, message }) => status === "error" && message?.includes(secretId),
    );
    assert.ok(
      isSaid && !isSettled,
      `${secretId} does not log in, and doctor ${isSaid ? "says so" : "is silent"}`,
    );
  }
}

export function rotate(text = `Rotate ${secretId}`): Step {
  return {
    text,
    changes: [],
    run: async ({ region, client, account }) => {
      await account.work(region);
      await client.rotateSecret({ secretId, rotationLambdaArn: "random-value" });
      await account.work(region);
      await account.check(region, { isSettled: true });
    },
  };
}

/** The replicas see it in progress. A real rotation follows, since only that allows a repair. */
export function rehearse(kind: "test" | "cancelled"): Step {
  return {
    text: `Rotate ${secretId} (${kind})`,
    changes: [],
    run: async (context) => {
      const { region, client, account, operator } = context;
      await account.work(region);
      await client.rotateSecret({
        secretId,
        rotationLambdaArn: "random-value",
        rotateImmediately: kind !== "test",
      });
      await operator.replicate();
      if (kind === "cancelled") {
        await client.cancelRotateSecret({ secretId });
        await operator.replicate();
        await client.rotateSecret({ secretId, rotateImmediately: false });
      }
      await account.work(region);
      await operator.replicate();
      await rotate().run(context);
    },
  };
}

export function createRotated(): Step {
  const { text, run } = rotate(`Create and rotate ${secretId}`);
  return {
    text,
    changes: [],
    run: async (context) => {
      await context.client.createSecret({ name: secretId, secretString: "password-0" });
      return run(context);
    },
  };
}
