// The SETTINGS that both endpoints exchange at the start of a connection (RFC 9113 6.5).
import { ConnectionError, errorCode, maxFrameBytes, maxWindow } from "./frames.ts";
import { maxFieldBytes } from "./header-decoder.ts";

const setting = {
  tableBytes: 1,
  push: 2,
  streams: 3,
  window: 4,
  frameBytes: 5,
  fieldBytes: 6,
} as const;

const settingBytes = 6;

/** The peer's settings that affect what we send. Undefined if the frame omits one. */
export interface Settings {
  /** The maximum number of concurrent streams. */
  readonly streams: number | undefined;
  /** The initial window of each stream. */
  readonly windowBytes: number | undefined;
  /** The size of the HPACK table with which the peer decodes our headers. */
  readonly tableBytes: number | undefined;
}

export type OwnSettings = Record<"streams" | "windowBytes", number>;

/** The payload of our SETTINGS frame. Omitted settings keep the protocol's defaults. */
export function ownSettings({ streams, windowBytes }: OwnSettings): Buffer {
  return Buffer.concat([
    streams === 0 ? settingOf(setting.push, 0) : settingOf(setting.streams, streams),
    settingOf(setting.window, windowBytes),
    settingOf(setting.fieldBytes, maxFieldBytes),
  ]);
}

function settingOf(name: number, value: number): Buffer {
  const bytes = Buffer.alloc(settingBytes);
  bytes.writeUInt16BE(name);
  bytes.writeUInt32BE(value, 2);
  return bytes;
}

/** Throws `ConnectionError` for a truncated or out-of-range setting. */
export function parseSettings(settings: Buffer): Settings {
  if (settings.length % settingBytes !== 0) {
    throw new ConnectionError(errorCode.frameSize, "a setting is cut off");
  }
  const said = new Map<number, number>();
  for (let at = 0; at < settings.length; at += settingBytes) {
    const name = settings.readUInt16BE(at);
    const value = settings.readUInt32BE(at + 2);
    requirePossible(name, value);
    said.set(name, value);
  }
  return {
    streams: said.get(setting.streams),
    windowBytes: said.get(setting.window),
    tableBytes: said.get(setting.tableBytes),
  };
}

function requirePossible(name: number, value: number): void {
  const isWrong =
    (name === setting.push && value > 1) ||
    (name === setting.frameBytes && (value < maxFrameBytes || value >= 2 ** 24));
  if (isWrong) throw new ConnectionError(errorCode.protocol, "a setting has no such value");
  if (name === setting.window && value > maxWindow) {
    throw new ConnectionError(errorCode.flowControl, "a window is wider than any may be");
  }
}
