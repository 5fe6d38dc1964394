// A trail that only remembers what it was told.
import type { AuditFields } from "../../src/core/audit/audit-event.ts";
import type { Caller } from "../../src/core/services/authorization/caller.ts";
import type { NodeTrail } from "../../src/core/services/deps.ts";
import type { DraftOf, PublicOperationName, ResponseOf } from "../../src/contract/operations.ts";
import type { ServiceEventName } from "../../src/contract/service-events.ts";

export class ToldTrail implements NodeTrail {
  readonly told: (readonly [ServiceEventName, AuditFields | undefined])[] = [];
  /** Operations that a part of the program asked for, with who asked. */
  readonly operations: (readonly [PublicOperationName, Caller])[] = [];

  record(name: ServiceEventName, told?: AuditFields): void {
    this.told.push([name, told]);
  }

  async recordFirst(name: ServiceEventName, each: readonly AuditFields[]): Promise<void> {
    for (const told of each) this.record(name, told);
  }

  recorded<Name extends PublicOperationName>(
    operation: Name,
    caller: Caller,
    _draft: DraftOf<Name>,
    run: (caller: Caller) => Promise<ResponseOf<Name>>,
  ): Promise<ResponseOf<Name>> {
    this.operations.push([operation, caller]);
    return run(caller);
  }

  /** What was told under one of the names, in order. */
  of(...names: readonly ServiceEventName[]): ToldTrail["told"] {
    return this.told.filter(([name]) => names.includes(name));
  }
}
