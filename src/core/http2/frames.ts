// HTTP/2 constants (RFC 9113): frame types, flags and error codes.

export const frameType = {
  body: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const flag = {
  endStream: 0x1,
  acknowledged: 0x1,
  endHeaders: 0x4,
  padded: 0x8,
  prioritized: 0x20,
} as const;

export const errorCode = {
  none: 0,
  protocol: 1,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  cancel: 8,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

export type ErrorCode = (typeof errorCode)[keyof typeof errorCode];

/** The frame header: length, type, flags and stream ID. */
export const frameHeadBytes = 9;
/** The maximum frame payload in both directions: the default, which we never raise. */
export const maxFrameBytes = 16_384;
/** The initial flow-control window of a stream and of a connection, in bytes. */
export const firstWindow = 65_535;
export const maxWindow: number = 2 ** 31 - 1;

/** Ends the connection. A server sends the code and the reason to its peer in GOAWAY. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly code: ErrorCode;

  constructor(code: ErrorCode, reason: string) {
    super(reason);
    this.code = code;
  }
}
