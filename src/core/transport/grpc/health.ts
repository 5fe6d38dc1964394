// The gRPC health service (grpc.health.v1): each service by name, and all of them under the empty
// name. Callers are unauthenticated, so a request leaves no state except its open stream.
import {
  status,
  type ServerWritableStream,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { service as healthDefinition } from "grpc-health-check";

export const healthService: ServiceDefinition = healthDefinition;

/** The names of the protocol's enum values. */
export type Health = "SERVING" | "NOT_SERVING";

/** The limit on open `Watch` streams, across all callers. Further callers must use `Check`. */
const maxWatchers = 256;

interface HealthRequest {
  readonly service: string;
}

type HealthStream = ServerWritableStream<HealthRequest, { readonly status: string }>;

export class HealthService {
  readonly #names: ReadonlySet<string>;
  readonly #watchers = new Set<(health: Health) => void>();
  #health: Health = "NOT_SERVING";

  /** All services of a node share one health status. */
  constructor(services: readonly string[]) {
    this.#names = new Set(["", ...services]);
  }

  set(health: Health): void {
    if (health === this.#health) return;
    this.#health = health;
    for (const report of this.#watchers) report(health);
  }

  handlers(): UntypedServiceImplementation {
    return {
      check: (
        { request }: { readonly request: HealthRequest },
        callback: (error: object | null, reply?: object) => void,
      ) => {
        if (this.#names.has(request.service)) callback(null, { status: this.#health });
        else callback({ code: status.NOT_FOUND, details: "There is no such service." });
      },
      list: (_call: unknown, callback: (error: null, reply: object) => void) => {
        const statuses = [...this.#names].map((name) => [name, { status: this.#health }] as const);
        callback(null, { statuses: Object.fromEntries(statuses) });
      },
      watch: (call: HealthStream) => {
        this.#watch(call);
      },
    };
  }

  #watch(call: HealthStream): void {
    if (this.#watchers.size >= maxWatchers) {
      const details = "Too many health streams are open. Use Check instead.";
      call.emit("error", { code: status.RESOURCE_EXHAUSTED, details });
      return;
    }
    // A slow reader gets only the latest status when it resumes, not every one that it missed.
    let isFull = false;
    let waiting: Health | undefined;
    const isKnown = this.#names.has(call.request.service);
    const report = (health: Health): void => {
      if (!isKnown) return;
      if (isFull) waiting = health;
      else isFull = !call.write({ status: health });
    };
    call.on("drain", () => {
      isFull = false;
      const latest = waiting;
      waiting = undefined;
      if (latest !== undefined) report(latest);
    });
    this.#watchers.add(report);
    call.once("cancelled", () => {
      this.#watchers.delete(report);
    });
    // An unknown service may appear later, so the stream stays open (grpc.health.v1).
    if (isKnown) report(this.#health);
    else call.write({ status: "SERVICE_UNKNOWN" });
  }
}
