// A server in place of a database, whose responses a test writes byte by byte.
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";

/** A test that connects sets the port. */
export const login = {
  host: "127.0.0.1",
  port: 1,
  username: "app",
  password: "first",
  dbname: undefined,
  tls: "off",
  authority: undefined,
} as const;

interface Target extends AsyncDisposable {
  readonly port: number;
  /** Everything it was told. */
  heard(): string;
}

export async function target(meet: (socket: Socket) => void): Promise<Target> {
  const heard: Buffer[] = [];
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("data", (bytes: Buffer) => heard.push(bytes));
    // A connection that we cut is what these tests are about.
    socket.on("error", () => undefined);
    meet(socket);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    port: (server.address() as AddressInfo).port,
    heard: () => Buffer.concat(heard).toString("latin1"),
    [Symbol.asyncDispose]: async () => {
      for (const socket of sockets) socket.destroy();
      server.close();
      await once(server, "close");
    },
  };
}

/** A packet of MySQL's: its length, its number, its bytes. */
export function mysqlPacket(
  number: number,
  ...parts: readonly (string | readonly number[])[]
): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part as string, "latin1")));
  return Buffer.concat([Buffer.from([body.length, 0, 0, number]), body]);
}

/** Protocol 10, without TLS, but with plugins for passwords. Collation 33 is UTF-8. */
export function mysqlGreeting({ collation = 33, plugin = "mysql_native_password" } = {}): Buffer {
  return mysqlPacket(
    ...[0, "\x0a8.0.0\0", [1, 0, 0, 0], "saltsalt\0"],
    [0xff, 0xf7, collation, 2, 0, 0xff, 0x81, 21],
    ...["\0".repeat(10), "saltsaltsalt\0", `${plugin}\0`],
  );
}

export function mysqlOk(number: number): Buffer {
  return mysqlPacket(number, [0, 0, 0, 2, 0, 0, 0]);
}
