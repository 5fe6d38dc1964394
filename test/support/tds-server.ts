// As much of SQL Server's protocol as a password change needs: logins, batches, rows of one column.
// There is no server to be had. What a batch means is for the test to say.
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import type { TestCertificate } from "./test-certificates.ts";

export interface TdsServer extends AsyncDisposable {
  readonly port: number;
}

interface Habits {
  readonly admits: (username: string, password: string) => boolean;
  /** An error that is sent before "Login failed". */
  readonly cause?: readonly [number: number, text: string];
  /** With it the server requires TLS. */
  readonly certificate?: TestCertificate;
  /** The rows for a batch. Throws an `Error` that is sent with its message and its `number`. */
  readonly answer: (batch: string, username: string) => readonly string[];
}

export async function tdsServer(habits: Habits): Promise<TdsServer> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    serve(habits.certificate ? secured(socket, habits.certificate) : socket, habits);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.asyncDispose]: async () => {
      for (const socket of sockets) socket.destroy();
      server.close();
      await once(server, "close");
    },
  };
}

/** After PRELOGIN the handshake travels inside packets, and from then on packets inside TLS. */
function secured(socket: Socket, certificate: TestCertificate): Duplex {
  let isHandshaking = true;
  const transport = new Duplex({
    read: () => undefined,
    write(bytes: Buffer, _encoding, done) {
      socket.write(isHandshaking ? packet(bytes) : bytes, done);
    },
  });
  socket.on("error", () => undefined);
  socket.once("data", () => {
    socket.write(packet(Buffer.concat([noEncryption.subarray(0, -1), Buffer.from([1])])));
    socket.on("data", (bytes: Buffer) => {
      isHandshaking &&= bytes[0] === 0x12;
      transport.push(isHandshaking ? bytes.subarray(8) : bytes);
    });
  });
  return new TLSSocket(transport, { isServer: true, ...certificate });
}

function serve(socket: Duplex, habits: Habits): void {
  let username = "";
  let heard = Buffer.alloc(0);
  let message = Buffer.alloc(0);
  // A client that hangs up is no fault.
  socket.on("error", () => undefined);
  socket.on("data", (bytes: Buffer) => {
    heard = Buffer.concat([heard, bytes]);
    while (heard.length >= 8 && heard.length >= heard.readUInt16BE(2)) {
      const length = heard.readUInt16BE(2);
      const [kind, isLast] = [heard[0], heard[1] === 1];
      message = Buffer.concat([message, heard.subarray(8, length)]);
      heard = heard.subarray(length);
      if (!isLast) continue;
      const whole = message;
      message = Buffer.alloc(0);
      if (kind === 0x12) socket.write(packet(noEncryption));
      if (kind === 0x10) {
        const login = loginOf(whole);
        username = login.username;
        const isAdmitted = habits.admits(login.username, login.password);
        const causes = habits.cause ? [failure(...habits.cause).subarray(0, -done.length)] : [];
        const denial = [...causes, failure(18_456, `Login failed for user '${username}'.`)];
        socket.write(packet(isAdmitted ? welcome : Buffer.concat(denial)));
      }
      if (kind === 0x01) socket.write(packet(reply(whole, username, habits)));
    }
  });
}

function reply(whole: Buffer, username: string, { answer }: Habits): Buffer {
  const batch = whole.subarray(whole.readUInt32LE(0)).toString("utf16le");
  try {
    const rows = answer(batch, username).map(row);
    return Buffer.concat(rows.length === 0 ? [done] : [column, ...rows, done]);
  } catch (error) {
    const { number = 50_000, message } = error as Error & { number?: number };
    return failure(number, message);
  }
}

/** Texts of LOGIN7 are found by place and length; a password has its half bytes swapped, XOR A5. */
function loginOf(whole: Buffer): { username: string; password: string } {
  const at = (place: number): Buffer => {
    const begin = whole.readUInt16LE(place);
    return Buffer.from(whole.subarray(begin, begin + whole.readUInt16LE(place + 2) * 2));
  };
  const password = at(44).map((byte) => {
    const plain = byte ^ 0xa5;
    return ((plain << 4) | (plain >> 4)) & 0xff;
  });
  return {
    username: at(40).toString("utf16le"),
    password: Buffer.from(password).toString("utf16le"),
  };
}

function packet(body: Buffer): Buffer {
  const head = Buffer.from([4, 1, 0, 0, 0, 0, 1, 0]);
  head.writeUInt16BE(body.length + 8, 2);
  return Buffer.concat([head, body]);
}

const words = (text: string): Buffer => Buffer.from(text, "utf16le");
const short = (value: number): Buffer => Buffer.from([value & 0xff, value >> 8]);

/** PRELOGIN: a version, and that encryption is not supported. */
const noEncryption = Buffer.from([0, 0, 11, 0, 6, 1, 0, 17, 0, 1, 0xff, 16, 0, 0, 0, 0, 0, 2]);
const done = Buffer.from([0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
const product = words("fake");
const welcome = Buffer.concat([
  Buffer.from([0xad]),
  short(10 + product.length),
  Buffer.from([1, 0x74, 0, 0, 4, 4]),
  product,
  Buffer.from([16, 0, 0, 0]),
  done,
]);

function failure(number: number, text: string): Buffer {
  const said = words(text);
  const body = [
    short(number),
    Buffer.from([0, 0, 1, 14]),
    short(text.length),
    said,
    Buffer.alloc(6),
  ];
  const whole = Buffer.concat(body);
  return Buffer.concat([Buffer.from([0xaa]), short(whole.length), whole, done]);
}

/** COLMETADATA of one NVARCHAR(4000) without a name. */
const column = Buffer.from([
  0x81, 1, 0, 0, 0, 0, 0, 0, 0, 0xe7, 0x40, 0x1f, 9, 4, 0xd0, 0, 0x34, 0,
]);

function row(text: string): Buffer {
  const value = words(text);
  return Buffer.concat([Buffer.from([0xd1]), short(value.length), value]);
}
