// Where the services tell of what nobody outside has asked for: what they do by themselves, and
// what one part of this program asks of them. What callers ask, the wires record.
import type { AuditFields } from "../audit/audit-event.ts";
import type { ServiceEventMembers, ServiceEventName } from "../audit/service-event.ts";
import type { Caller } from "./authorization/caller.ts";
import type { DraftOf, PublicOperationName, ResponseOf } from "../contract/operations.ts";

export interface NodeTrail {
  /** Nobody waits for it. */
  tell(name: ServiceEventName, told?: AuditFields, members?: ServiceEventMembers): void;

  /**
   * Resolves when one record of each is on the disk: before what they tell of is done. Refuses
   * `audit_unavailable`.
   */
  tellFirst(name: ServiceEventName, each: readonly AuditFields[]): Promise<void>;

  /**
   * Carries out an operation that a part of this program asks for, under the same rules as if it
   * had come by a wire.
   */
  recorded<Name extends PublicOperationName>(
    operation: Name,
    caller: Caller,
    draft: DraftOf<Name>,
    run: (caller: Caller) => Promise<ResponseOf<Name>>,
  ): Promise<ResponseOf<Name>>;
}
