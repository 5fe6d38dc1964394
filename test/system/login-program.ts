// An application that knows nothing of Holdfast or of regions: the AWS SDK with its settings from
// the environment, one ARN, and a database. It prints a line for each round until its input ends.
import { setTimeout as pause } from "node:timers/promises";
import { GetSecretValueCommand, SecretsManagerClient } from "@aws-sdk/client-secrets-manager";
import { Client } from "pg";

export interface Round {
  /** "ok", or the name of the SDK's error. */
  readonly read: string;
  readonly arn: string | undefined;
  readonly versionId: string | undefined;
  /** "ok", or the database's error. */
  readonly login: string;
}

interface Login {
  readonly username: string;
  readonly password: string;
  readonly host: string;
  readonly port: number;
  readonly sslrootcert: string;
}

async function logIn({
  username: user,
  password,
  host,
  port,
  sslrootcert,
}: Login): Promise<string> {
  const ssl = { ca: sslrootcert };
  const database = new Client({ user, password, host, port, database: "postgres", ssl });
  await database.connect();
  await database.end();
  return "ok";
}

const secrets = new SecretsManagerClient();
const command = new GetSecretValueCommand({ SecretId: process.argv[2] });
process.stdin.resume();
let secret = await secrets.send(command);
while (!process.stdin.readableEnded) {
  // As applications do, it keeps the last value while it cannot get a newer one.
  let read = "ok";
  try {
    secret = await secrets.send(command);
  } catch (error) {
    read = error instanceof Error ? error.name : String(error);
  }
  const login = await logIn(JSON.parse(secret.SecretString ?? "") as Login).catch(String);
  const round: Round = { read, arn: secret.ARN, versionId: secret.VersionId, login };
  console.log(JSON.stringify(round));
  await pause(100);
}
secrets.destroy();
