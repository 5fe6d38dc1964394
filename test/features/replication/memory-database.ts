// The database that the regions of a simulation lease logins from. It goes by the simulated clock.
import assert from "node:assert/strict";
import type { Clock } from "../../../src/base/clock.ts";
import {
  leaseEngine,
  type LeasingEngine,
  type LeasingSession,
} from "../../../src/features/leases/engines/leasing-engines.ts";

/** `passwords`: those of the leased users, by name. */
export function memoryEngine(clock: Clock, passwords: Map<string, string>): LeasingEngine {
  const succeed = (): Promise<void> => Promise.resolve();
  const unused = (): never => assert.fail("leases rotate nothing");
  const session: LeasingSession = {
    leased: {
      now: async () => clock.now(),
      list: async (prefix) => [...passwords.keys()].filter((name) => name.startsWith(prefix)),
      checkRole: async () => [],
      foreign: async () => [],
      survey: async () => ({ replicas: 0, definers: [], events: [] }),
      isControlledBy: async () => false,
      align: async () => [],
      withoutRole: async () => [],
      tryAsUser: async () => [],
      create: async (_role, users) => {
        for (const { username, password } of users) passwords.set(username, password);
      },
      drop: async (_role, usernames) => {
        for (const username of usernames) passwords.delete(username);
        return {};
      },
    },
    prove: succeed,
    setPassword: unused,
    setTwin: unused,
    tryPassword: unused,
    tryTwin: unused,
    [Symbol.asyncDispose]: succeed,
  };
  return { ...leaseEngine("postgres"), open: async () => session };
}
