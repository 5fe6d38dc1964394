import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import type { Socket } from "node:net";
import { describe, it } from "mocha";
import { closedPort } from "../../../support/private-server.ts";
import { RotatedSecret } from "./rotated-secret.ts";
import { mysqlGreeting, mysqlOk, mysqlPacket, target } from "./scripted-target.ts";

const password = "known to the user alone";

async function secretFor(
  engine: "postgres" | "mariadb" | "redis",
  port: number,
  more: object = { ssl: false },
): Promise<RotatedSecret> {
  const value = { engine, host: "127.0.0.1", port, username: "app", password, ...more };
  const secret = new RotatedSecret(`${engine}-single-user`, value);
  secret.begin();
  await secret.run("createSecret");
  return secret;
}

/** A message of PostgreSQL's: its kind, its length with these four bytes, its text. */
function message(kind: string, body: Uint8Array, length = body.length + 4): Buffer {
  const head = Buffer.alloc(5, kind);
  head.writeUInt32BE(length, 1);
  return Buffer.concat([head, body]);
}

const authentication = (request: number, salt = 0) =>
  message("R", Buffer.from([0, 0, 0, request, ...Buffer.alloc(salt)]));
const readyForQuery = message("Z", Buffer.from("I"));

describe("a PostgreSQL target", () => {
  const rows: readonly (readonly [what: string, Buffer, failure: string, says: RegExp])[] = [
    ["that asks for the password itself", authentication(3), "misconfigured", /password in clear/],
    ["that asks for MD5 without TLS", authentication(5, 4), "misconfigured", /as MD5 without TLS/],
    [
      "that lets everybody in",
      Buffer.concat([authentication(0), readyForQuery]),
      "misconfigured",
      /accepts "app" without a password/,
    ],
  ];
  for (const [what, answer, failure, says] of rows) {
    it(`${what} gets no password`, async () => {
      await using server = await target((socket) => {
        socket.once("data", () => socket.write(answer));
      });
      const secret = await secretFor("postgres", server.port);

      await assert.rejects(secret.run("setSecret"), { failure, message: says });

      assert(!server.heard().includes(password));
    });
  }

  it("without TLS is not spoken to, unless the secret says so", async () => {
    await using server = await target((socket) => {
      socket.once("data", () => socket.write("N"));
    });
    const secret = await secretFor("postgres", server.port, {});

    await assert.rejects(secret.run("setSecret"), {
      failure: "misconfigured",
      message: /does not support TLS/,
    });
    assert(!server.heard().includes("app"));
  });
});

describe("a MySQL target", () => {
  it("that asks for the password itself gets no password", async () => {
    await using server = await target((socket) => {
      socket.write(mysqlGreeting());
      socket.once("data", () => socket.write(mysqlPacket(2, "\xfemysql_clear_password\0")));
    });
    const secret = await secretFor("mariadb", server.port);

    await assert.rejects(secret.run("setSecret"), {
      failure: "misconfigured",
      message: /mysql_clear_password/,
    });

    assert.match(server.heard(), /app/);
    assert(!server.heard().includes(password));
  });

  it("that asks for a file gets none", async () => {
    await using server = await target((socket) => {
      socket.write(mysqlGreeting());
      socket.once("data", () => {
        socket.write(mysqlOk(2));
        socket.once("data", () => {
          socket.write(mysqlPacket(1, "\xfb/etc/passwd"));
          socket.once("data", () => socket.write(mysqlOk(3)));
        });
      });
    });
    const secret = await secretFor("mariadb", server.port);

    await assert.rejects(secret.run("setSecret"), { message: /requested the local file/ });

    assert.match(server.heard(), /sql_mode/);
    assert(!server.heard().includes("root:"));
  });

  it("without TLS is not spoken to, unless the secret says so", async () => {
    await using server = await target((socket) => socket.write(mysqlGreeting()));
    const secret = await secretFor("mariadb", server.port, {});

    await assert.rejects(secret.run("setSecret"), {
      failure: "misconfigured",
      message: /does not support TLS/,
    });
    assert(!server.heard().includes("app"));
  });
});

describe("a Redis target", () => {
  it("that is read-only for a while is tried again with the same value", async () => {
    let logins = 0;
    await using server = await target((socket) => {
      socket.on("data", (bytes) => {
        if (bytes.includes("SETUSER")) socket.write("-READONLY You can't write here.\r\n");
        else socket.write((logins += 1) === 1 ? "-WRONGPASS Not yet.\r\n" : "+OK\r\n");
      });
    });
    const secret = await secretFor("redis", server.port);

    await assert.rejects(secret.run("setSecret"), { failure: "transport", message: /READONLY/ });
  });
});

describe("any target", () => {
  it("is not told by a leader that was held up after it had asked whether it may", async () => {
    let logins = 0;
    await using server = await target((socket) => {
      socket.on("data", () => socket.write((logins += 1) === 1 ? "-WRONGPASS No.\r\n" : "+OK\r\n"));
    });
    const secret = await secretFor("redis", server.port);
    const confirm = () => new Promise<void>((resolve) => setTimeout(resolve, 2_100));

    await assert.rejects(secret.setWith({ confirm }), {
      failure: "transport",
      message: /the target was not changed/,
    });

    assert(!server.heard().includes("SETUSER"));
  });

  it("that is not there is tried again later", async () => {
    const secret = await secretFor("postgres", closedPort);

    await assert.rejects(secret.run("setSecret"), {
      failure: "transport",
      message: /cannot be reached: ECONNREFUSED/,
    });
  });

  it("that is silent is given up with the step", async () => {
    await using server = await target(() => undefined);
    const secret = await secretFor("postgres", server.port);

    await assert.rejects(secret.setWith({ signal: AbortSignal.timeout(100) }), {
      failure: "transport",
    });
  });

  it("that never stops talking is cut off", async () => {
    const piece = message("E", Buffer.alloc(64 * 1024, "a"), 2 ** 30);
    let sentBytes = 0;
    await using server = await target((socket) => {
      const talk = () => {
        while (socket.write(piece)) sentBytes += piece.length;
        sentBytes += piece.length;
      };
      socket.on("drain", talk);
      socket.once("data", talk);
    });
    const secret = await secretFor("postgres", server.port);

    await assert.rejects(secret.run("setSecret"), {
      failure: "transport",
      message: /sent more than 1 MiB/,
    });
    assert(sentBytes < 20 * 1024 * 1024);
  });
});

/** An error of PostgreSQL's without the end of its fields: the driver looks for it for ever. */
const endless = message("E", Buffer.from("S"));

/** Answers once, and then tells when it was cut off. */
function answering(answer: Uint8Array, afterwards: () => void) {
  let cut: () => void = () => undefined;
  const isCut = new Promise<void>((resolve) => (cut = resolve));
  const meet = (socket: Socket) => {
    socket.once("close", cut);
    socket.once("data", () => socket.write(answer, () => setTimeout(afterwards, 200)));
  };
  return { meet, isCut };
}

describe("a target that its driver is no match for", () => {
  it("is given up with the step when it holds the driver for good", async () => {
    const step = new AbortController();
    const { meet, isCut } = answering(endless, () => {
      step.abort();
    });
    await using server = await target(meet);
    const secret = await secretFor("postgres", server.port);

    await assert.rejects(secret.setWith({ signal: step.signal }), { failure: "transport" });

    await isCut;
  });

  it("holds nothing for good when the node is gone", async () => {
    const { meet, isCut } = answering(endless, () => node.kill("SIGKILL"));
    await using server = await target(meet);
    const file = new URL(
      "../../../../src/features/rotation/engines/target-process.ts",
      import.meta.url,
    );
    const login = { host: "127.0.0.1", port: server.port, username: "app", password, tls: "off" };
    const program = `
      import(${JSON.stringify(file)}).then(async ({ inOwnProcess }) => {
        const engine = inOwnProcess("postgres", {});
        await engine.open(${JSON.stringify(login)}, new AbortController().signal);
      });`;
    const node = spawn(process.execPath, ["--eval", program]);

    await isCut;
  });

  it("fails the step when it ends the driver", async () => {
    await using server = await target((socket) => {
      socket.once("data", () => socket.write(authentication(99)));
    });
    const secret = await secretFor("postgres", server.port);

    await assert.rejects(secret.run("setSecret"), {
      failure: "transport",
      message: /the driver process ended \(exit code 1\)/,
    });
  });

  it("fails the step when it fills the memory", async () => {
    const piece = Buffer.alloc(1024 * 1024, "a");
    let sentBytes = 0;
    await using server = await target((socket) => {
      const talk = () => {
        do sentBytes += piece.length;
        while (socket.write(piece));
      };
      socket.on("drain", talk);
      socket.once("data", () => {
        socket.write(`$${2 ** 30}\r\n`);
        talk();
      });
    });
    const secret = await secretFor("redis", server.port);

    await assert.rejects(secret.run("setSecret"), {
      failure: "transport",
      message: /the driver process ended \(SIGKILL\)/,
    });
    assert(sentBytes < 2 ** 30);
  });
});
