// The words of HTTP/2 (RFC 9113): kinds of frames, their flags, and the codes that end streams and
// connections.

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

/** Length, kind, flags and stream. */
export const frameHeadBytes = 9;
/** What a frame may hold, both ways: nobody is told of another figure. */
export const frameBytesMost = 16_384;
/** What may be sent at first before the far end has taken any of it, on a stream or on all. */
export const firstWindow = 65_535;
export const windowMost: number = 2 ** 31 - 1;

/** Ends the connection; the far end is told the code and the reason. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly code: ErrorCode;

  constructor(code: ErrorCode, reason: string) {
    super(reason);
    this.code = code;
  }
}
