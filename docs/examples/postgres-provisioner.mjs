// A managing service: creates a PostgreSQL user and owns its secret. See ../managed-secrets.md.
//
//   node postgres-provisioner.mjs create USER
//   node postgres-provisioner.mjs drop USER
//
// Either command can be run again after a failure.
import { createHash, createHmac, pbkdf2Sync, randomBytes } from "node:crypto";
import { SecretsManager } from "@aws-sdk/client-secrets-manager";
import pg from "pg";

const superuserSecret = "postgres/superuser";
const [verb, user = ""] = process.argv.slice(2);
// The name goes into SQL. The rotation function keeps the suffix for the second user.
if (!["create", "drop"].includes(verb) || !/^(?!.*_clone$)[a-z][a-z0-9_]{0,39}$/.test(user)) {
  process.stderr.write("Usage: postgres-provisioner.mjs create|drop USER (a-z, 0-9 and _)\n");
  process.exit(2);
}

const secrets = new SecretsManager();
const SecretId = `postgres!${user}`;
const read = async (id) =>
  JSON.parse((await secrets.getSecretValue({ SecretId: id })).SecretString);

const { username, password, ...server } = await read(superuserSecret);
const database = new pg.Client({
  host: server.host,
  port: server.port,
  database: server.dbname ?? "postgres",
  ssl: { ca: server.sslrootcert },
  user: username,
  password,
});
await database.connect();
try {
  await (verb === "create" ? create() : drop());
} finally {
  await database.end();
}

async function create() {
  const known = await describe();
  if (known?.RotationEnabled) return;
  const names = [user, `${user}_clone`];
  const { rowCount } = await database.query("SELECT FROM pg_roles WHERE rolname = ANY($1)", [
    names,
  ]);
  if (known === undefined) {
    if (rowCount > 0) throw new Error(`The user ${user} exists, and is not this service's`);
    // The secret comes first, so that the database never has a password that nobody knows.
    const login = { username: user, password: randomBytes(24).toString("hex") };
    const SecretString = JSON.stringify({ ...server, ...login, masterarn: superuserSecret });
    await secrets.createSecret({ Name: SecretId, SecretString });
  }
  if (rowCount === 0) {
    const verifier = scramVerifier((await read(SecretId)).password);
    await database.query(`CREATE ROLE "${user}" LOGIN PASSWORD '${verifier}'`);
  }
  // Rules alone: the function is the one that the service was registered with.
  await secrets.rotateSecret({ SecretId, RotationRules: { AutomaticallyAfterDays: 30 } });
}

async function drop() {
  const known = await describe();
  if (known === undefined) return;
  if (known.RotationEnabled) await secrets.cancelRotateSecret({ SecretId });
  await database.query(`DROP ROLE IF EXISTS "${user}_clone", "${user}"`);
  await secrets.deleteSecret({ SecretId, ForceDeleteWithoutRecovery: true });
}

async function describe() {
  const found = await secrets.describeSecret({ SecretId }).catch((error) => {
    if (error.name !== "ResourceNotFoundException") throw error;
  });
  if (found === undefined || found.OwningService === "postgres") return found;
  throw new Error(`The secret ${SecretId} exists, and is not this service's`);
}

/** What PostgreSQL stores (RFC 5803). The password itself would end up in its statement log. */
function scramVerifier(plain) {
  const salt = randomBytes(16);
  const salted = pbkdf2Sync(plain, salt, 4096, 32, "sha256");
  const key = (label) => createHmac("sha256", salted).update(label).digest();
  const storedKey = createHash("sha256").update(key("Client Key")).digest("base64");
  const serverKey = key("Server Key").toString("base64");
  return `SCRAM-SHA-256$4096:${salt.toString("base64")}$${storedKey}:${serverKey}`;
}
