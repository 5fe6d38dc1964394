// Two regions in process, with leased logins. They can return to an earlier state, so a test can
// try a rotation or an override, and then go on as if it had not.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { HoldfastClient } from "../../../../../src/client/client.ts";
import { refuseCall } from "../../../../../src/contract/errors/errors.ts";
import { functionAt } from "../../../../../src/features/rotation/function-at.ts";
import { RotationScheduler } from "../../../../../src/features/rotation/rotation-scheduler.ts";
import { stateFrom } from "../../../../support/kept-state.ts";
import { authenticate, clientOf } from "../../../replication/oracle/clients.ts";
import { from, ProtectedFleet, to } from "../../../replication/protected-fleet.ts";
import { foundersOf } from "../../../replication/region-in-process.ts";
import { writeWith, type Credentials, type Outcome, type Stage, type Write } from "./stage.ts";

/** The longest wait that passes while a rotation runs: between two checks of the replicas. */
const shortWaitMs = 100;

export class FleetStage implements Stage {
  readonly apis = ["gRPC"] as const;
  readonly hasLeases = true;
  readonly regions: ProtectedFleet;
  /** This region takes the writes. */
  #active: string = from;

  private constructor(regions: ProtectedFleet) {
    this.regions = regions;
  }

  static async open(): Promise<FleetStage> {
    return new FleetStage(await ProtectedFleet.open());
  }

  get view(): Stage["view"] {
    return this.regions.fleet.region(this.#active).group.view;
  }

  client(credentials?: Credentials, regionName = this.#active): HoldfastClient {
    const region = this.regions.fleet.region(regionName);
    if (credentials === undefined) return clientOf(region);
    const principal = authenticate(region, { token: credentials.token });
    if (principal !== undefined) return clientOf(region, principal);
    // A service token ends with its environment.
    const call = () => Promise.reject(refuseCall("unrecognized_client", {}));
    return clientOf({ name: region.name, parts: region.parts, call } as unknown as typeof region);
  }

  write(write: Write): Promise<Outcome> {
    return writeWith(this.client(write.writer), write);
  }

  async finishRotations(): Promise<void> {
    const { parts, service } = this.regions.fleet.region(this.#active);
    const due = new Set<() => void>();
    const errors: unknown[] = [];
    const scheduler = new RotationScheduler({
      services: parts,
      caller: service.caller,
      functionAt: (place) => functionAt(place, parts.functionRules),
      later: (ms, callback) => {
        if (ms <= shortWaitMs) due.add(callback);
        return () => due.delete(callback);
      },
      onEvent: () => undefined,
      onInternalError: (error) => errors.push(error),
      onJobError: (error) => errors.push(error),
    });
    scheduler.poll();
    while (due.size > 0) {
      const callbacks = [...due];
      due.clear();
      for (const callback of callbacks) callback();
      await nextTurn();
      scheduler.poll();
    }
    await scheduler.close();
    assert.deepEqual(errors, []);
  }

  async failOver(): Promise<void> {
    const { regions } = this;
    await regions.europe.call("SetStandIn", { region: from, enabled: true });
    await regions.protect({ standby: true });
    await regions.europe.call("FailOver", { from });
    this.#active = to;
  }

  /** Returns a function that brings both regions back to their present state. */
  mark(): () => Promise<void> {
    const { fleet } = this.regions;
    const marks = fleet.regions.map((region) => ({
      region,
      kept: region.keep(),
      proposed: region.group.proposed.length,
    }));
    return async () => {
      for (const { region, kept, proposed } of marks) {
        if (region.group.proposed.length === proposed) continue;
        await fleet.lead(region, stateFrom(kept, foundersOf(region.name), kept.keptAt, []));
      }
    };
  }
}
