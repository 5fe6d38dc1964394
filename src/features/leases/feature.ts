// Leased database logins: each reader of a leased secret gets a user of its own, which expires.
import { defineFeature, type NodeParts, type Running } from "../../core/feature/feature.ts";
import { rotation } from "../rotation/feature.ts";
import { leaseRequirements } from "./requirements.ts";
import { leaseTables } from "./tables.ts";
import { leaseConditions, leaseChecks } from "./health.ts";
import { Leases } from "./leases.ts";
import { leaseEngine } from "./engines/leasing-engines.ts";
import { leaseHandlers, leaseMetrics } from "./handlers.ts";
import { leaseService } from "../../contract/leases.ts";
import { loginsHeld } from "./logins-held.ts";
import type { SecretKind } from "../../core/services/extensions.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { mayHaveUsers, readLease } from "./read-lease.ts";
import { findSecret } from "../../core/services/secrets/find-secret.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { utf8 } from "../../base/bytes.ts";
import { definitionOf, listLeasedSecrets } from "./lease-definition.ts";
import { exposedLoginsAt } from "./lease-store.ts";
import { listAbsentKeys } from "./superuser-needs.ts";

export const leases = defineFeature({
  name: "leases",
  dependents: { lease: listLeasedSecrets },
  needs: [rotation],
  requirements: leaseRequirements,
  tables: leaseTables,
  start: (node: NodeParts) =>
    runningLeases(
      new Leases({
        ...node,
        engineFor: leaseEngine,
        send: (caller, request) => node.dispatcher.call("IssueLease", caller, request),
      }),
    ),
});

interface RunningLeases extends Running {
  readonly handlers: ReturnType<typeof leaseHandlers>;
  readonly checks: typeof leaseChecks;
}

export function runningLeases(all: Leases): RunningLeases {
  return {
    handlers: leaseHandlers(all),
    checks: leaseChecks,
    metrics: leaseMetrics(all),
    hooks: {
      conditions: [leaseConditions],
      secretKinds: [leasedKind(all)],
      holdings: [loginsHeld(all)],
    },
    close: () => all.close(),
  };
}

function leasedKind(all: Leases): SecretKind {
  const { services } = all.deps;
  const isInUse = (secret: SecretRecord): boolean => mayHaveUsers(services.group.view, secret);
  return {
    owningService: leaseService,
    read: readLease.bind(undefined, all.issue.bind(all)),
    absentKeys: listAbsentKeys,
    isInUse,
    async release(call, secret) {
      await all.clear(call.caller, secret);
      if (isInUse(findSecret(call, secret.arn))) throw refuseCall("leases_remain", {});
    },
    superuserReader: (secret) => utf8(definitionOf(services, secret).creator),
    exposureOf: (secret) => (exposedLoginsAt(services.group.view, secret) ? "lease" : undefined),
  };
}
