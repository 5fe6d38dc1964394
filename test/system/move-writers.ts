// The clients that write throughout a planned move, each with its default retry policy.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { HoldfastClient } from "../../src/client/client.ts";
import { Server } from "../support/server-machine.ts";
import { hangMs } from "../support/waiting.ts";
import { PlainClient, projectFolder } from "./plain-client.ts";

/** Writes a new value to the secret, and rejects if the application would see an error. */
export type Write = (name: string) => Promise<unknown>;

export interface MoveWriters extends Disposable {
  /** By the name under which the test prints each. */
  readonly writes: Readonly<Record<string, Write>>;
}

export interface Deployment {
  /** The variables of `admin.env`. */
  readonly admin: Readonly<Record<string, string>>;
  /** The file with the CAs of both regions. */
  readonly caFile: string;
  readonly balancer: string;
  readonly primaryHosts: readonly string[];
  readonly standbyHost: string;
  /** A Python that has boto3. */
  readonly python: string;
}

const writeIntervalMs = 250;

const boto3Program = `
import boto3, sys
client = boto3.client("secretsmanager", endpoint_url=sys.argv[1], verify=sys.argv[2])
print("started", flush=True)
for name in sys.stdin:
    try:
        client.put_secret_value(SecretId=name.strip(), SecretString="next")
        print("wrote", flush=True)
    except Exception as error:
        print("failed:", error, flush=True)
`;

/** `variables` chooses between boto3's present retries and those that AWS has announced. */
async function startBoto3(
  { admin, caFile, balancer, python }: Deployment,
  variables: Readonly<Record<string, string>>,
): Promise<Server> {
  const env = {
    AWS_DEFAULT_REGION: "us-east-1",
    AWS_ACCESS_KEY_ID: admin["AWS_ACCESS_KEY_ID"],
    AWS_SECRET_ACCESS_KEY: admin["AWS_SECRET_ACCESS_KEY"],
    AWS_EC2_METADATA_DISABLED: "true",
    ...variables,
  };
  const words = ["-c", boto3Program, `https://${balancer}:7401`, caFile];
  return new Server(spawn(python, words, { env })).printed(/^started/m);
}

function writeWithBoto3(program: Server): Write {
  return async (name) => {
    program.output = "";
    program.child.stdin?.write(`${name}\n`);
    await program.printed(/^(wrote|failed:.*)\n/m);
    assert.match(program.output, /^wrote/m, program.output);
  };
}

/** The library chooses the region for each of these three operations in a different way. */
function libraryWrites(label: string, client: HoldfastClient): Record<string, Write> {
  const secretString = "next";
  return {
    [`${label}, PutSecretValue`]: (secretId) => client.putSecretValue({ secretId, secretString }),
    [`${label}, CreateSecret`]: () =>
      client.createSecret({ name: `created/${randomUUID()}`, secretString }),
    [`${label}, ChangeSecrets`]: (name) =>
      client.changeSecrets({ changes: [{ name, action: "update", versions: [{ secretString }] }] }),
  };
}

export async function startMoveWriters(deployment: Deployment): Promise<MoveWriters> {
  const { admin, caFile, balancer, primaryHosts, standbyHost } = deployment;
  const token = admin["HOLDFAST_TOKEN"] ?? assert.fail("admin.env has a token");
  const access = { token, ca: readFileSync(caFile, "utf8") };
  const serviceConfig = readFileSync(join(projectFolder(), "proto/service-config.json"), "utf8");
  const plain = new PlainClient(
    `${balancer}:7400`,
    { ...access, host: balancer },
    {
      "grpc.service_config": serviceConfig,
      "grpc.primary_user_agent": "shop/1.0",
    },
  );
  // The library retries until its deadline, which must not depend on how busy the machine is.
  const library = { ...access, deadlineMs: hangMs };
  const balanced = new HoldfastClient({ ...library, endpoints: [`${balancer}:7400`] });
  const direct = new HoldfastClient({
    ...library,
    endpoints: primaryHosts.map((host) => `${host}:7400`),
    otherRegions: [{ ...access, endpoints: [`${standbyHost}:7400`] }],
  });
  const boto3 = await startBoto3(deployment, {});
  const nextBoto3 = await startBoto3(deployment, { AWS_NEW_RETRIES_2026: "true" });
  return {
    writes: {
      boto3: writeWithBoto3(boto3),
      "boto3 with three attempts": writeWithBoto3(nextBoto3),
      "grpc-js": (secretId) =>
        plain.call("PutSecretValue", {
          secretId,
          secretString: "next",
          clientRequestToken: randomUUID(),
        }),
      ...libraryWrites("The library behind the balancer", balanced),
      ...libraryWrites("The library with both regions", direct),
    },
    [Symbol.dispose]() {
      for (const client of [plain, balanced, direct]) client[Symbol.dispose]();
      for (const { child } of [boto3, nextBoto3]) child.kill();
    },
  };
}

/** Writes until the move is over, prints the longest write, and returns the first error, if any. */
export async function writeDuring(
  move: Promise<unknown>,
  what: string,
  put: () => Promise<unknown>,
): Promise<readonly string[]> {
  const isOver = move.then(() => true);
  const errors: string[] = [];
  let longestMs = 0;
  do {
    const startMs = performance.now();
    await put().catch((error: unknown) => errors.push(`${what}: ${String(error).slice(-400)}`));
    longestMs = Math.max(longestMs, performance.now() - startMs);
  } while (!(await Promise.race([isOver, sleep(writeIntervalMs, false)])));
  const seconds = (longestMs / 1_000).toFixed(1);
  console.log(`      ${what}: longest pause ${seconds} s, ${errors.length} errors`);
  return errors.slice(0, 1);
}
