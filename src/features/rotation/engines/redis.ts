// Redis and Valkey, with ACL users. A user can have two passwords, so clients with the previous one
// keep working until the next rotation. ACL commands carry only hashes.
import { createHash } from "node:crypto";
import { systemEntropy } from "../../../base/entropy.ts";
import { isSameSecret } from "../../../base/same-secret.ts";
import type {
  Credential,
  DatabaseEngine,
  PasswordChange,
  Session,
  TwinChange,
} from "../strategies/database-engine.ts";
import { forgottenOnRestart, sentinelLockedOut } from "../functions/four-steps.ts";
import { quoted } from "../functions/login.ts";
import {
  ignoreLasting,
  isLasting,
  isLoginRejection,
  misconfigured,
  RotationError,
} from "../functions/rotation-function.ts";
import { neighborsOf, openNodes, openRedis, placeOf, type RedisClient } from "./redis-client.ts";

export const redis: DatabaseEngine = {
  title: "Redis",
  engines: ["redis", "valkey"],
  port: 6379,
  longestNameBytes: 128,
  cloneSuffix: "_clone",
  // Each node is changed separately, and then saves its users in another command.
  changesInParts: true,
  keepsFormerPassword: true,
  open: async (login, signal) => sessionOf(await openRedis(login, signal), signal),
};

function sessionOf(seed: RedisClient, signal: AbortSignal): Session {
  /** Changes no node before all have shown that they know the user and pass `prepare`. */
  const onEveryNode = async (
    username: string,
    prepare: (node: RedisClient) => Promise<readonly string[]>,
    ...changes: readonly ((node: RedisClient) => Promise<unknown>)[]
  ): Promise<readonly string[]> => {
    await using nodes = await openNodes(seed, signal);
    const untried = nodes.isComplete ? [] : [unseenNodes];
    for (const node of nodes.clients) {
      await requireUser(node, username, node === seed ? "logged_in" : "unknown");
      untried.push(...(await prepare(node)));
    }
    for (const change of changes) {
      for (const node of nodes.clients) await change(node);
    }
    return [...new Set(untried)];
  };
  return {
    prove: () => requirePassword(seed),
    async holdsPassword({ username, password }) {
      const held = (await rulesOf(seed, username))?.includes(hashRule(password));
      return held === true ? "all" : "none";
    },
    hasSeveralLogins: async () =>
      [...((await neighborsOf(seed)) ?? []), ...(seed.login.nodes ?? [])].length > 0,
    setPassword: (change) =>
      onEveryNode(
        change.username,
        save,
        (node) => setPassword(node, change, signal),
        (node) => updateReplicationLogin(node, change),
      ),
    setTwin: (change) => onEveryNode(change.twin, save, (node) => setTwin(node, change, signal)),
    tryPassword: (change) =>
      onEveryNode(change.username, (node) => tryChange(node, change, change.username)),
    tryTwin: (change) =>
      onEveryNode(
        change.twin,
        (node) => tryChange(node, change, change.twin, change.username),
        (node) => rulesOfBoth(node, change),
      ),
    [Symbol.asyncDispose]: () => seed[Symbol.asyncDispose](),
  };
}

const unseenNodes =
  "Replicas and cluster nodes were not discovered. Allow the user the command INFO.";

/** Changes no user. Only saving shows that the file is writable, which a set-up's dry run omits. */
async function tryChange(
  node: RedisClient,
  { isReadOnly }: Pick<PasswordChange, "isReadOnly">,
  ...users: readonly [string, ...string[]]
): Promise<readonly string[]> {
  // Without rules, this command only needs the permission.
  await node.run("ACL", "SETUSER", users[0]);
  return [...(await (isReadOnly ? trySave : save)(node)), ...(await findSentinel(node, users))];
}

/** A Sentinel gives its connections names that start with `sentinel-`. */
async function findSentinel(
  { run }: RedisClient,
  users: readonly string[],
): Promise<readonly string[]> {
  const clients = await run("CLIENT", "LIST").catch(ignoreLasting);
  if (typeof clients !== "string") {
    return ["Sentinels were not discovered. Allow the user the command CLIENT LIST."];
  }
  const isOfUser = (line: string): boolean =>
    line.includes(" name=sentinel-") &&
    users.some((user) => line.split(" ").includes(`user=${user}`));
  return clients.split("\n").some(isOfUser) ? [sentinelLockedOut] : [];
}

async function setPassword(
  node: RedisClient,
  change: PasswordChange,
  signal: AbortSignal,
): Promise<void> {
  const { username, password, former } = change;
  await node.run("ACL", "SETUSER", username, "resetpass", hashRule(password), hashRule(former));
  await save(node);
  await testLogin(node, change, signal);
}

/**
 * Updates `masterauth`. A replica that uses this login would be locked out by the next rotation.
 */
async function updateReplicationLogin({ run }: RedisClient, change: PasswordChange): Promise<void> {
  const setting = async (name: string): Promise<string> => {
    const [, value = ""] = [await run("CONFIG", "GET", name).catch(ignoreLasting)].flat();
    return String(value);
  };
  const isOfUser =
    isSameSecret(Buffer.from(await setting("masterauth")), Buffer.from(change.former)) &&
    ((await setting("masteruser")) || "default") === change.username;
  if (!isOfUser) return;
  await run("CONFIG", "SET", "masterauth", change.password);
  await run("CONFIG", "REWRITE").catch(ignoreLasting);
}

async function setTwin(node: RedisClient, change: TwinChange, signal: AbortSignal): Promise<void> {
  const { username, password, twin } = change;
  const { own, ofTwin } = await rulesOfBoth(node, change);
  const rules = (own ?? ofTwin).filter((rule) => !rule.startsWith("#") && rule !== "nopass");
  // One command, so that the user never lacks its permissions.
  await node.run("ACL", "SETUSER", username, "reset", ...rules, hashRule(password));
  if (own !== undefined) {
    const passwords = ofTwin.filter((rule) => rule.startsWith("#"));
    await node.run("ACL", "SETUSER", twin, "reset", ...rules, ...passwords);
  }
  await save(node);
  await testLogin(node, change, signal);
}

/** `own` is set only for an existing first user. Throws if that is `off` and its clone is not. */
async function rulesOfBoth(
  node: RedisClient,
  { username, twin, rights }: TwinChange,
): Promise<{ own: readonly string[] | undefined; ofTwin: readonly string[] }> {
  const own = rights === "own" ? await rulesOf(node, username) : undefined;
  const ofTwin = (await rulesOf(node, twin)) ?? [];
  if (own?.includes("off") !== true || ofTwin.includes("off")) return { own, ofTwin };
  throw misconfigured(
    `${quoted(username)} is off at ${placeOf(node.login)}. Enable it with ACL SETUSER.`,
  );
}

/** Skips a user that is `off`: it rejects every password, and a rotation does not enable it. */
async function testLogin(
  node: RedisClient,
  { username, password }: Credential,
  signal: AbortSignal,
): Promise<void> {
  if ((await rulesOf(node, username).catch(ignoreLasting))?.includes("off") === true) return;
  const client = await openRedis({ ...node.login, username, password }, signal).catch(
    (error: unknown) => {
      // `refused` would wrongly mean that the server has not stored the password.
      throw isLoginRejection(error) ? new RotationError("transport", error.message) : error;
    },
  );
  await client[Symbol.asyncDispose]();
}

function hashRule(password: string): string {
  return `#${createHash("sha256").update(password).digest("hex")}`;
}

/** The rules of a user as `ACL LIST` has them: "user NAME on #… ~keys +get". */
async function rulesOf(
  { run }: RedisClient,
  username: string,
): Promise<readonly string[] | undefined> {
  const lines = [await run("ACL", "LIST")].flat().map(String);
  return lines
    .map((line) => line.split(" "))
    .find(([, name]) => name === username)
    ?.slice(2);
}

async function requireUser(
  node: RedisClient,
  username: string,
  known: "logged_in" | "unknown",
): Promise<void> {
  const listing = rulesOf(node, username);
  const rules = await (known === "logged_in" ? listing.catch(ignoreLasting) : listing);
  if (rules?.includes("nopass") === true) throw withAnyPassword(username);
  if (rules !== undefined || known === "logged_in") return;
  throw misconfigured(
    `The replica or cluster node ${placeOf(node.login)} has no user ${quoted(username)}: create it there.`,
  );
}

/** Throws for a `nopass` user, which accepts any password, so that none can be verified. */
async function requirePassword({ run, login: { username } }: RedisClient): Promise<void> {
  const isLetIn = await run("AUTH", username, systemEntropy.uuid()).then(
    () => true,
    (error: unknown) => {
      if (isLoginRejection(error)) return false;
      throw error;
    },
  );
  if (isLetIn) throw withAnyPassword(username);
}

function withAnyPassword(username: string): RotationError {
  return misconfigured(
    `Redis accepts any password for ${quoted(username)}. Remove nopass from the user.`,
  );
}

/**
 * Makes the node persist its users to its ACL or configuration file. A node with neither loses them
 * on restart: that is returned as a message, and is not a failure.
 */
async function save({ run, login }: RedisClient): Promise<readonly string[]> {
  for (const [words, hasNoFile] of [
    [["ACL", "SAVE"], /not configured to use an ACL file|unknown (sub)?command/i],
    [["CONFIG", "REWRITE"], /without a config file|unknown (sub)?command/i],
  ] as const) {
    try {
      await run(...words);
      return [];
    } catch (error) {
      if (!isLasting(error)) throw error;
      if (hasNoFile.test(error.message)) continue;
      throw cannotSave(words, error.message);
    }
  }
  return notPersisted(login);
}

/** Predicts `save` from the node's settings, which do not show whether a file is writable. */
async function trySave({ run, login }: RedisClient): Promise<readonly string[]> {
  const [, aclFile] = [await run("CONFIG", "GET", "aclfile").catch(ignoreLasting)].flat();
  const server = await run("INFO", "server").catch(ignoreLasting);
  if (aclFile === undefined || (aclFile === "" && typeof server !== "string")) {
    return [
      `Whether ${placeOf(login)} persists its users is unknown. Allow the user the commands CONFIG GET and INFO.`,
    ];
  }
  if (aclFile === "" && String(server).includes("\nconfig_file:\r")) return notPersisted(login);
  const words = aclFile === "" ? ["CONFIG", "REWRITE"] : ["ACL", "SAVE"];
  // Redis 6 has no ACL DRYRUN.
  const reply = await run("ACL", "DRYRUN", login.username, ...words).catch(ignoreLasting);
  if (typeof reply === "string" && reply !== "OK") throw cannotSave(words, reply);
  return [];
}

function cannotSave(words: readonly string[], cause: string): RotationError {
  return misconfigured(
    `${words.join(" ")} failed, so a restart would lose a new password. Make the file writable, and allow the command: ${cause}`,
  );
}

function notPersisted(login: RedisClient["login"]): readonly string[] {
  return [
    `${placeOf(login)} does not persist its users, so a restart loses the new password. Configure aclfile.`,
    forgottenOnRestart,
  ];
}
