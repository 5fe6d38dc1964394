// A whole node, with what the AWS SDK and the AWS CLI need to reach it and nothing else.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Context } from "mocha";
import { HoldfastClient } from "../../../../src/client/client.ts";
import type { ConfigurationFile } from "../../../../src/node/config/config.ts";
import { grpcFace } from "../../../conformance/grpc-face.ts";
import { home, startWholeNode, untilServing } from "../../../conformance/one-node-region.ts";
import { requireProgram } from "../../../support/private-server.ts";
import { findAwsClis } from "../../../system/secret-clients.ts";

export type AwsNode = Awaited<ReturnType<typeof startAwsNode>>;

let installed: ReturnType<typeof findAwsClis> | undefined;

/** An older CLI would send a profile's web identity token to AWS, whatever endpoint it is given. */
async function currentAwsCli(test: Context): Promise<string> {
  installed ??= findAwsClis();
  const found = (await installed).find((each) => each.takesEndpointFromEnvironment);
  const install = "put AWS CLI 1.29 or 2.13 or later on PATH";
  return found?.program ?? requireProgram(test, { places: ["/nonexistent/aws"], install });
}

export async function startAwsNode({
  limits,
  rotation,
}: Pick<ConfigurationFile, "limits" | "rotation"> = {}) {
  const whole = await startWholeNode(undefined, limits, rotation);
  const access = { ca: whole.tls.cert, token: whole.credentials.token };
  await using face = grpcFace(whole.grpc, access);
  await untilServing(face);
  const admin = new HoldfastClient({ endpoints: [whole.grpc], ...access });
  const endpoint = `https://127.0.0.1:${whole.httpsPort}`;
  const requestHandler = { httpsAgent: { ca: whole.tls.cert, keepAlive: false } };
  return {
    whole,
    admin,
    /** For an SDK client, without credentials. */
    sdk: { endpoint, region: home.region, maxAttempts: 1, requestHandler },
    /** Runs the AWS CLI and parses its output. */
    aws: async (test: Context, words: readonly string[], more: NodeJS.ProcessEnv) => {
      const program = await currentAwsCli(test);
      const env = {
        PATH: process.env["PATH"],
        HOME: whole.folder,
        AWS_CA_BUNDLE: join(whole.folder, "server.crt"),
        AWS_DEFAULT_REGION: home.region,
        AWS_EC2_METADATA_DISABLED: "true",
        AWS_ENDPOINT_URL: endpoint,
        ...more,
      };
      const run = promisify(execFile)(program, words, { env });
      return JSON.parse((await run).stdout) as unknown;
    },
    [Symbol.asyncDispose]: async () => {
      admin[Symbol.dispose]();
      await whole[Symbol.asyncDispose]();
    },
  };
}
