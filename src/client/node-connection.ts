// The connection to one node, opened on first use. Callers check `isReady` before they send, so a
// call that finds no connection is known to have had no effect.
import { checkServerIdentity, connect } from "node:tls";
import {
  Client,
  connectivityState,
  credentials,
  type ChannelOptions,
  type Metadata,
  type ServiceError,
  type VerifyOptions,
} from "@grpc/grpc-js";
import type { Clock } from "../base/clock.ts";
import { follow, textIfRegular } from "../base/followed-file.ts";
import type { Message } from "../base/message-shape.ts";
import { serverNameOf } from "../base/host-and-port.ts";
import { systemCas, systemContext, textIn } from "../base/system-cas.ts";
import type { PublicMethod } from "../contract/public-services.ts";
import { isFromHoldfast } from "./call-errors.ts";
import { placeOf } from "./endpoints.ts";
import { withRegionCas } from "./region-cas.ts";
import { findProxyRoute, type ProxyRoute } from "./proxy-route.ts";
import { oldestFeatureLevel } from "../contract/feature-levels.ts";

export interface Trust {
  /** The CA bundle, in PEM. Undefined: the system's CAs. */
  readonly ca: string | undefined;
  readonly caFile?: string | undefined;
  readonly regionCasFile?: string | undefined;
  /** As in `ClientOptions`. */
  readonly onContact?: (() => void) | undefined;
}

export interface EncodedCall {
  readonly definition: PublicMethod;
  readonly request: Message;
  readonly metadata: Metadata;
}

export type UnaryResult =
  | {
      readonly ok: true;
      readonly reply: Message;
      readonly caDigest: string;
      readonly index: number | undefined;
      readonly isOnHold: boolean;
      readonly isUnconfirmed: boolean;
      /** When the token expires, in ISO 8601. It is empty unless the server warns of that. */
      readonly tokenExpiry: string;
    }
  | { readonly ok: false; readonly error: ServiceError };

const channelOptions: ChannelOptions = {
  // Only client-calls.ts retries, because it knows which calls are safe to repeat.
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 2_000,
  // Pings only during calls: a dead host is detected, and an idle client sends nothing.
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 5_000,
  // With HTTP/2's default window of 64 KiB, a backup over a high-latency link would take hours.
  "grpc-node.flow_control_window": 1024 * 1024,
  // A replacement connection must not share the stalled subchannel of the one that it replaces.
  "grpc.use_local_subchannel_pool": 1,
};

/** These settings of gRPC do not apply to the TLS context that the process shares. */
const grpcTlsVariables = ["GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", "GRPC_SSL_CIPHER_SUITES"];

/** The connect timeout: its initial value, and its maximum after repeated stalls. */
const connectingMs = { first: 1_500, most: 12_000 } as const;

/** TLS errors that mean another kind of listener, in place of OpenSSL's wording. */
const wrongPorts: Readonly<Record<string, string>> = {
  ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL:
    "this is not the gRPC port: it has TLS but no HTTP/2, as the HTTPS port does",
  ERR_SSL_WRONG_VERSION_NUMBER: "this is not the gRPC port: it has no TLS",
  ERR_SSL_PACKET_LENGTH_TOO_LONG: "this is not the gRPC port: it has no TLS",
};

export class NodeConnection {
  readonly endpoint: string;
  /** Whether the server of the present connection is known to be new enough for this client. */
  isKnownSupported = false;
  readonly #latestCa: () => string | undefined;
  readonly #clock: Clock;
  readonly #onContact: Trust["onContact"];
  /** What `#client` trusts. */
  #ca: string | undefined;
  readonly #options: ChannelOptions;
  readonly #proxy: ProxyRoute | undefined;
  /** If there is a proxy, attempts alternate between it and a direct connection until one works. */
  #isProxied = false;
  #client: Client;
  #connectingSince: number | undefined;
  #isClosed = false;
  #timeoutMs: number = connectingMs.first;

  constructor(endpoint: string, trust: Trust, clock: Clock) {
    this.endpoint = endpoint;
    this.#ca = trust.ca;
    this.#latestCa = follow(trust.ca, () => storedCa(trust));
    this.#clock = clock;
    this.#onContact = trust.onContact;
    const { host } = placeOf(endpoint);
    this.#options = { ...channelOptions, "grpc.ssl_target_name_override": serverNameOf(host) };
    this.#proxy = findProxyRoute(endpoint, placeOf(endpoint));
    this.#client = this.#connection();
  }

  /** Whether the connection is established, or becomes so within `timeoutMs`. */
  async isReady(timeoutMs: number): Promise<boolean> {
    const end = Date.now() + timeoutMs;
    if (await this.#connect(end)) return true;
    if (this.#proxy === undefined || this.#isClosed) return false;
    const state = this.#client.getChannel().getConnectivityState(false);
    if (state === connectivityState.TRANSIENT_FAILURE) this.#reconnectByOtherRoute();
    return Date.now() < end && this.#connect(end);
  }

  async #connect(end: number): Promise<boolean> {
    if (this.#isClosed) return false;
    this.#followCa();
    const channel = this.#client.getChannel();
    let state = channel.getConnectivityState(true);
    while (state !== connectivityState.READY) {
      // After a failover or a restore, the address may lead to another release.
      this.isKnownSupported = false;
      this.#connectingSince ??= this.#clock.monotonicMs();
      const changed = await stateLeft(channel, state, end);
      if (!changed) {
        this.#replaceHangingConnection();
        return false;
      }
      state = channel.getConnectivityState(false);
      // A channel that had failed before this call may be reconnecting, but a failure now is a
      // failed attempt. SHUTDOWN means that it was closed, or replaced by a call that timed out.
      if (state === connectivityState.SHUTDOWN) return false;
      if (state === connectivityState.TRANSIENT_FAILURE) {
        this.#connectingSince = undefined;
        // grpc-js does not report whether the certificate was the cause.
        if (this.#onContact !== undefined) await this.explain(Math.max(end - Date.now(), 1));
        return false;
      }
      state = channel.getConnectivityState(true);
    }
    this.#connectingSince = undefined;
    this.#timeoutMs = connectingMs.first;
    return true;
  }

  call(
    { definition, request, metadata }: EncodedCall,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<UnaryResult> {
    return new Promise((resolve) => {
      let response: Message = {};
      const sent = this.#client.makeUnaryRequest(
        definition.path,
        definition.requestSerialize,
        definition.responseDeserialize,
        request,
        metadata,
        { deadline: Date.now() + timeoutMs },
        (error, reply) => {
          if (error === null || isFromHoldfast(error)) this.#onContact?.();
          if (error !== null) resolve({ ok: false, error });
          else response = (reply ?? {}) as Message;
        },
      );
      signal?.addEventListener("abort", () => {
        sent.cancel();
      });
      // The response's metadata is in the trailers, which arrive last, with the status.
      sent.on("status", (end) => {
        const [level] = end.metadata.get("holdfast-feature-level");
        if (Number(level) >= oldestFeatureLevel) this.isKnownSupported = true;
        const isOnHold = end.metadata.get("holdfast-on-hold").length > 0;
        const isUnconfirmed = end.metadata.get("holdfast-unconfirmed").length > 0;
        const index = indexIn(end.metadata);
        const caDigest = end.metadata.get("holdfast-ca-digest").join();
        const tokenExpiry = end.metadata.get("holdfast-token-expires").join();
        resolve({
          ok: true,
          reply: response,
          caDigest,
          index,
          isOnHold,
          isUnconfirmed,
          tokenExpiry,
        });
      });
    });
  }

  /** Yields messages with backpressure from the consumer. Throws a `ServiceError`. */
  async *stream(
    { definition, request, metadata }: EncodedCall,
    signal?: AbortSignal,
  ): AsyncGenerator<Message> {
    const { path, requestSerialize, responseDeserialize } = definition;
    const call = this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      metadata,
    );
    const cancel = (): void => {
      call.cancel();
    };
    signal?.addEventListener("abort", cancel);
    try {
      for await (const message of call) yield message as Message;
    } finally {
      signal?.removeEventListener("abort", cancel);
      call.cancel();
    }
  }

  /** Returns a human-readable reason why the node cannot be reached. */
  explain(timeoutMs: number): Promise<string> {
    if (this.#isClosed) return Promise.resolve("the client was closed");
    const { host, port } = placeOf(this.endpoint);
    return new Promise((resolve) => {
      const socket = connect({
        host,
        port,
        servername: serverNameOf(host),
        checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
        ca: this.#trusted(),
        ALPNProtocols: ["h2"],
        timeout: timeoutMs,
      });
      const finish = (reason: string): void => {
        socket.destroy();
        const proxied =
          "through the proxy in HTTPS_PROXY it failed too, as it does with a wrong CA";
        resolve(this.#proxy ? `${reason}; ${proxied}` : reason);
      };
      socket.once("error", (error: NodeJS.ErrnoException) => {
        if ((socket.authorizationError as Error | null) !== null) this.#onContact?.();
        const known = wrongPorts[error.code ?? ""];
        finish(known ?? (error.message === "" ? "connection refused" : error.message));
      });
      socket.once("timeout", () => {
        finish("no answer");
      });
      socket.once("secureConnect", () => {
        finish("the connection was lost");
      });
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
  }

  #connection(): Client {
    const { host } = placeOf(this.endpoint);
    const checks: VerifyOptions = {
      // Verify the certificate against the endpoint's host, whatever name was sent in SNI.
      checkServerIdentity: (_shown, certificate) => checkServerIdentity(host, certificate),
    };
    const trust =
      this.#ca === undefined && grpcTlsVariables.every((name) => !(name in process.env))
        ? credentials.createFromSecureContext(systemContext(), checks)
        : credentials.createSsl(Buffer.from(this.#trusted()), null, null, checks);
    const route = this.#isProxied ? this.#proxy : undefined;
    return new Client(route?.target ?? this.endpoint, trust, {
      ...this.#options,
      ...route?.options,
    });
  }

  #reconnectByOtherRoute(): void {
    this.#isProxied = this.#proxy !== undefined && !this.#isProxied;
    this.#client.close();
    this.#client = this.#connection();
    this.#connectingSince = undefined;
  }

  #trusted(): string {
    return this.#ca ?? systemCas() + textIn(process.env["GRPC_DEFAULT_SSL_ROOTS_FILE_PATH"]);
  }

  /** A connection that is established stays. */
  #followCa(): void {
    if (this.#client.getChannel().getConnectivityState(false) === connectivityState.READY) return;
    const ca = this.#latestCa();
    if (ca === this.#ca) return;
    this.#ca = ca;
    this.#client.close();
    this.#client = this.#connection();
  }

  /**
   * grpc-js has no connect timeout. Without this, a connection that is accepted but gets no
   * response, or whose host has died, would hang until TCP gives up.
   */
  #replaceHangingConnection(): void {
    if (this.#isClosed) return;
    const since = this.#connectingSince;
    const state = this.#client.getChannel().getConnectivityState(false);
    if (since === undefined || state !== connectivityState.CONNECTING) return;
    if (this.#clock.monotonicMs() - since < this.#timeoutMs) return;
    this.#reconnectByOtherRoute();
    // Back off: each stalled attempt leaves a socket behind, and a slow link needs more time.
    this.#timeoutMs = Math.min(2 * this.#timeoutMs, connectingMs.most);
  }
}

function storedCa({ caFile, regionCasFile }: Trust): string | undefined {
  const ca = caFile === undefined ? undefined : textIfRegular(caFile);
  return ca === undefined || regionCasFile === undefined ? ca : withRegionCas(ca, regionCasFile);
}

function stateLeft(
  channel: ReturnType<Client["getChannel"]>,
  state: connectivityState,
  end: number,
): Promise<boolean> {
  return new Promise((resolve) => {
    channel.watchConnectivityState(state, end, (error) => {
      resolve(error === undefined);
    });
  });
}

/** The log index that a response reflects, if the node reports one. */
function indexIn(metadata: Metadata): number | undefined {
  const [text] = metadata.get("holdfast-index");
  return text === undefined ? undefined : Number(text);
}
