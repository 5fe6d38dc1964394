// As much of MongoDB as a password change needs: there is no server to be had from Debian or npm.
// Users log in with SCRAM-SHA-256, and with the right to change users if their role is `admin`.
import { createHash, createHmac, pbkdf2Sync, randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { BSON, type Document } from "mongodb";

interface User {
  pwd: string;
  roles: readonly string[];
  /** Where it has to log in; absent: anywhere. */
  database?: string;
}

export interface MongodbServer extends AsyncDisposable {
  readonly port: number;
  readonly users: Map<string, User>;
}

/** One client: who it is, and who it is about to prove to be. */
interface Visit {
  user?: string;
  claim?: { user: string; text: string; nonce: string; salt: Buffer };
}

const rounds = 4096;
const unauthorized = { ok: 0, code: 13, codeName: "Unauthorized", errmsg: "not authorized" };
const refused = {
  ok: 0,
  code: 18,
  codeName: "AuthenticationFailed",
  errmsg: "Authentication failed.",
};

export async function mongodbServer(users: Readonly<Record<string, User>>): Promise<MongodbServer> {
  const known = new Map(Object.entries(users));
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    serve(socket, known);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    port: (server.address() as AddressInfo).port,
    users: known,
    [Symbol.asyncDispose]: async () => {
      for (const socket of sockets) socket.destroy();
      server.close();
      await once(server, "close");
    },
  };
}

/** Messages have their length first: OP_QUERY once, for the greeting, and OP_MSG from then on. */
function serve(socket: Socket, users: Map<string, User>): void {
  const visit: Visit = {};
  let heard = Buffer.alloc(0);
  // A client that hangs up is no fault.
  socket.on("error", () => undefined);
  socket.on("data", (bytes: Buffer) => {
    heard = Buffer.concat([heard, bytes]);
    while (heard.length >= 16 && heard.length >= heard.readInt32LE(0)) {
      const message = heard.subarray(0, heard.readInt32LE(0));
      heard = heard.subarray(message.length);
      const isQuery = message.readInt32LE(12) === 2004;
      const begin = isQuery ? message.indexOf(0, 20) + 9 : 21;
      const length = message.readInt32LE(begin);
      const command = BSON.deserialize(message.subarray(begin, begin + length));
      const answer = BSON.serialize(answerTo(command, visit, users));
      const head = Buffer.alloc(isQuery ? 36 : 21);
      head.writeInt32LE(head.length + answer.length, 0);
      head.writeInt32LE(message.readInt32LE(4), 8);
      head.writeInt32LE(isQuery ? 1 : 2013, 12);
      if (isQuery) head.writeInt32LE(1, 32);
      socket.write(Buffer.concat([head, answer]));
    }
  });
}

function answerTo(command: Document, visit: Visit, users: Map<string, User>): Document {
  // DocumentDB knows no restrictions.
  if (Object.keys(command).some((key) => key.endsWith("Restrictions"))) {
    return { ok: 0, code: 2, errmsg: "not a valid argument" };
  }
  const [kind = ""] = Object.keys(command);
  if (/^(hello|ismaster)$/i.test(kind)) return greeting;
  if (kind === "saslStart") return begin(command, visit, users);
  if (kind === "saslContinue") return proveIt(payloadOf(command), visit, users);
  if (["ping", "endSessions"].includes(kind)) return { ok: 1 };
  return mayChange(kind, command, visit, users)
    ? changeUsers(kind, String(command[kind]), command, users)
    : unauthorized;
}

/** Everybody may change the own password, and `admin` may do anything. */
function mayChange(
  kind: string,
  command: Document,
  { user = "" }: Visit,
  users: Map<string, User>,
): boolean {
  const isOwn = kind === "updateUser" && command[kind] === user;
  return isOwn || users.get(user)?.roles.includes("admin") === true;
}

function payloadOf({ payload }: Document): string {
  return Buffer.from((payload as BSON.Binary).buffer).toString();
}

function changeUsers(
  kind: string,
  subject: string,
  { pwd, roles }: Partial<User>,
  users: Map<string, User>,
): Document {
  const user = users.get(subject);
  if (kind === "usersInfo") {
    return { ok: 1, users: user === undefined ? [] : [{ user: subject, roles: user.roles }] };
  }
  if (kind === "dropUser") return { ok: users.delete(subject) ? 1 : 0 };
  if ((kind === "createUser") === (user !== undefined)) return { ok: 0, code: 11, errmsg: "no" };
  const next = { roles: [], pwd: "", ...user, ...(pwd && { pwd }), ...(roles && { roles }) };
  users.set(subject, next);
  return { ok: 1 };
}

const greeting = {
  ok: 1,
  helloOk: true,
  isWritablePrimary: true,
  ismaster: true,
  maxWireVersion: 21,
  minWireVersion: 0,
  maxBsonObjectSize: 16_777_216,
  maxMessageSizeBytes: 48_000_000,
  maxWriteBatchSize: 100_000,
  saslSupportedMechs: ["SCRAM-SHA-256"],
};

function begin(command: Document, visit: Visit, users: Map<string, User>): Document {
  const first = payloadOf(command).slice("n,,".length);
  const [, name = "", theirs = ""] = /^n=(.*),r=(.*)$/s.exec(first) ?? [];
  const user = name.replaceAll("=2C", ",").replaceAll("=3D", "=");
  const known = users.get(user);
  const isHere = known?.database === undefined || known.database === command["$db"];
  if (known === undefined || !isHere) return refused;
  const [salt, nonce] = [randomBytes(16), theirs + randomBytes(9).toString("base64")];
  const reply = `r=${nonce},s=${salt.toString("base64")},i=${rounds}`;
  visit.claim = { user, nonce, salt, text: `${first},${reply}` };
  return { ok: 1, conversationId: 1, done: false, payload: Buffer.from(reply) };
}

function proveIt(last: string, visit: Visit, users: Map<string, User>): Document {
  const { claim } = visit;
  const at = last.lastIndexOf(",p=");
  const user = users.get(claim?.user ?? "");
  if (claim === undefined || user === undefined) return refused;
  const hmac = (key: Buffer, text: string): Buffer =>
    createHmac("sha256", key).update(text).digest();
  const salted = pbkdf2Sync(user.pwd, claim.salt, rounds, 32, "sha256");
  const clientKey = hmac(salted, "Client Key");
  const text = `${claim.text},${last.slice(0, at)}`;
  const signature = hmac(createHash("sha256").update(clientKey).digest(), text);
  const proof = Buffer.from(clientKey.map((byte, index) => byte ^ (signature[index] ?? 0)));
  if (!timingSafeEqual(proof, Buffer.from(last.slice(at + 3), "base64"))) return refused;
  visit.user = claim.user;
  const answer = `v=${hmac(hmac(salted, "Server Key"), text).toString("base64")}`;
  return { ok: 1, conversationId: 1, done: true, payload: Buffer.from(answer) };
}
