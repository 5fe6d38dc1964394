// Adapts a call to the objects that grpc-js handlers expect, for each kind of method.
import {
  Metadata,
  status as code,
  type ServerInterceptingCallInterface,
  type StatusObject,
  type UntypedHandleCall,
} from "@grpc/grpc-js";
import { EventEmitter } from "node:events";
import { Duplex } from "node:stream";

type Call = ServerInterceptingCallInterface;
type Listener = Parameters<Call["start"]>[0];
type Status = Pick<StatusObject, "code" | "details"> & { readonly metadata: Metadata | null };

export interface ServedMethod {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly handle: UntypedHandleCall;
}

type Respond = (error: unknown, reply?: unknown, trailer?: Metadata) => void;
/** The common signature of the four kinds of handler. */
type Handle = (call: object, respond: Respond) => void;

export function serveCall(call: Call, method: ServedMethod): void {
  call.start(method.requestStream ? streamOfRequests(call, method) : oneRequest(call, method));
}

/** What unary and streaming calls both expose to their handler. */
interface CallAttributes {
  readonly path: string;
  readonly metadata: Metadata;
  readonly request?: unknown;
}

class UnaryCall extends EventEmitter {
  readonly metadata: Metadata;
  readonly request: unknown;
  cancelled = false;
  readonly #call: Call;
  readonly #path: string;

  constructor(call: Call, { path, metadata, request }: CallAttributes) {
    super();
    this.#call = call;
    this.#path = path;
    this.metadata = metadata;
    this.request = request;
  }

  getPath(): string {
    return this.#path;
  }

  getPeer(): string {
    return this.#call.getPeer();
  }

  getDeadline(): ReturnType<Call["getDeadline"]> {
    return this.#call.getDeadline();
  }

  cancel(): void {
    this.cancelled = true;
    this.emit("cancelled", "cancelled");
  }
}

/** The handler writes responses to it and, for a client-streaming method, reads requests. */
class StreamedCall extends Duplex {
  readonly metadata: Metadata;
  readonly request: unknown;
  cancelled = false;
  readonly #call: Call;
  readonly #path: string;
  #ending: Status = { code: code.OK, details: "OK", metadata: null };

  constructor(call: Call, { path, metadata, request }: CallAttributes) {
    super({ objectMode: true });
    this.#call = call;
    this.#path = path;
    this.metadata = metadata;
    this.request = request;
    // A streaming handler fails its call by emitting `error`.
    this.on("error", (error: unknown) => {
      this.#ending = statusOf(error);
      this.end();
    });
  }

  getPath(): string {
    return this.#path;
  }

  getPeer(): string {
    return this.#call.getPeer();
  }

  getDeadline(): ReturnType<Call["getDeadline"]> {
    return this.#call.getDeadline();
  }

  cancel(): void {
    this.cancelled = true;
    this.emit("cancelled", "cancelled");
    this.destroy();
  }

  /** `trailer`: the trailing metadata. */
  override end(trailer?: unknown): this {
    if (trailer instanceof Metadata) this.#ending = { ...this.#ending, metadata: trailer };
    return super.end();
  }

  override _read(): void {
    this.#call.startRead();
  }

  override _write(message: unknown, _encoding: string, callback: () => void): void {
    this.#call.sendMessage(message, callback);
  }

  override _final(callback: () => void): void {
    callback();
    this.#call.sendStatus(this.#ending);
  }
}

function oneRequest(call: Call, method: ServedMethod): Listener {
  const { path, responseStream } = method;
  let metadata: Metadata | undefined;
  let request: unknown;
  let served: UnaryCall | StreamedCall | undefined;
  return {
    onReceiveMetadata: (received: Metadata) => {
      metadata = received;
      call.startRead();
    },
    onReceiveMessage: (message: unknown) => {
      if (request === undefined) {
        request = message;
        call.startRead();
      } else refuse(call, `Received a second request message for server streaming method ${path}`);
    },
    onReceiveHalfClose: () => {
      if (request === undefined || metadata === undefined) {
        refuse(call, `Received no request message for server streaming method ${path}`);
        return;
      }
      const facts = { path, metadata, request };
      served = responseStream ? new StreamedCall(call, facts) : new UnaryCall(call, facts);
      hand(served, call, method);
    },
    onCancel: () => {
      served?.cancel();
    },
  };
}

function streamOfRequests(call: Call, method: ServedMethod): Listener {
  let served: StreamedCall | undefined;
  return {
    onReceiveMetadata: (metadata: Metadata) => {
      served = new StreamedCall(call, { path: method.path, metadata });
      hand(served, call, method);
    },
    onReceiveMessage: (message: unknown) => {
      served?.push(message);
    },
    onReceiveHalfClose: () => {
      served?.push(null);
    },
    onCancel: () => {
      served?.cancel();
    },
  };
}

function refuse(call: Call, details: string): void {
  call.sendStatus({ code: code.UNIMPLEMENTED, details });
}

/** Runs the handler. A synchronous exception becomes UNKNOWN, and reveals nothing to the caller. */
function hand(served: object, call: Call, { handle }: ServedMethod): void {
  const respond: Respond = (error, reply, trailer) => {
    if (error) call.sendStatus(statusOf(error, trailer));
    else {
      call.sendMessage(reply, () => {
        call.sendStatus({ code: code.OK, details: "OK", metadata: trailer ?? null });
      });
    }
  };
  try {
    (handle as Handle)(served, respond);
  } catch {
    call.sendStatus({ code: code.UNKNOWN, details: "Unknown error" });
  }
}

/** Converts a handler's failure, an error or a status, in the same way as grpc-js. */
function statusOf(error: unknown, trailer?: Metadata): Status {
  const { code: given, details, message, metadata } = error as Partial<StatusObject & Error>;
  const isStatus = typeof given === "number" && Number.isInteger(given);
  return {
    code: isStatus ? given : code.UNKNOWN,
    details: (isStatus ? details : undefined) ?? message ?? "Unknown Error",
    metadata: trailer ?? metadata ?? null,
  };
}
