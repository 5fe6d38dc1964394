// What both ends of a connection tell each other at its beginning (RFC 9113 6.5).
import { callsPerConnection } from "../server/grpc/call-limits.ts";
import { ConnectionError, errorCode, frameBytesMost, windowMost } from "./frames.ts";
import { fieldBytesMost } from "./header-decoder.ts";

export const setting = {
  push: 2,
  streams: 3,
  window: 4,
  frameBytes: 5,
  fieldBytes: 6,
} as const;

const settingBytes = 6;

/** What is not in it is as the standard has it. */
export const ownSettings: Buffer = Buffer.concat([
  settingOf(setting.streams, callsPerConnection),
  settingOf(setting.fieldBytes, fieldBytesMost),
]);

export function settingOf(name: number, value: number): Buffer {
  const bytes = Buffer.alloc(settingBytes);
  bytes.writeUInt16BE(name);
  bytes.writeUInt32BE(value, 2);
  return bytes;
}

/**
 * How much the far end takes of a stream at first, if it says so. Nothing else that it may say
 * changes what is sent to it. Throws a `ConnectionError` for what nobody may say.
 */
export function initialWindow(settings: Buffer): number | undefined {
  if (settings.length % settingBytes !== 0) {
    throw new ConnectionError(errorCode.frameSize, "a setting is cut off");
  }
  let window: number | undefined;
  for (let at = 0; at < settings.length; at += settingBytes) {
    const name = settings.readUInt16BE(at);
    const value = settings.readUInt32BE(at + 2);
    const isWrong =
      (name === setting.push && value > 1) ||
      (name === setting.frameBytes && (value < frameBytesMost || value >= 2 ** 24));
    if (isWrong) throw new ConnectionError(errorCode.protocol, "a setting has no such value");
    if (name !== setting.window) continue;
    if (value > windowMost) {
      throw new ConnectionError(errorCode.flowControl, "a window is wider than any may be");
    }
    window = value;
  }
  return window;
}
