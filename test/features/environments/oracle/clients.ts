// Every way to read an environment, each with its comparison against the model.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { GetSecretValueCommand, SecretsManagerClient } from "@aws-sdk/client-secrets-manager";
import { HoldfastClient, optionsFromEnvironment } from "../../../../src/client/client.ts";
import { foldersIn, secretIn } from "../../../../src/features/environments/shared/load.ts";
import { resultsOf } from "../../../../src/features/environments/shared/results.ts";
import {
  formatOrigin,
  type FolderSecret,
} from "../../../../src/features/environments/shared/variables.ts";
import type { DevNode } from "../../../cli/dev-node.ts";
import { runHoldfast, type Run } from "../../../cli/run-holdfast.ts";
import { hangMs } from "../../../support/waiting.ts";
import type { Cause, Reading, Rights, Variables } from "./model.ts";

/** One principal in one region. */
export class Caller {
  readonly rights: Rights;
  readonly region: string;
  readonly environment: Variables;
  readonly grpc: HoldfastClient;
  readonly sdk: SecretsManagerClient;

  constructor(node: DevNode, credentials: Variables, rights: Rights) {
    const { HOLDFAST_TOKEN = "", AWS_ACCESS_KEY_ID = "", AWS_SECRET_ACCESS_KEY = "" } = credentials;
    const setting = (name: string): string => node.environment[name] ?? assert.fail(name);
    this.rights = rights;
    this.region = setting("AWS_REGION");
    this.environment = { ...node.environment, HOLDFAST_TOKEN };
    const options = optionsFromEnvironment(this.environment);
    this.grpc = new HoldfastClient({ ...options, deadlineMs: hangMs });
    this.sdk = new SecretsManagerClient({
      endpoint: setting("AWS_ENDPOINT_URL_SECRETS_MANAGER"),
      region: this.region,
      credentials: { accessKeyId: AWS_ACCESS_KEY_ID, secretAccessKey: AWS_SECRET_ACCESS_KEY },
      maxAttempts: 1,
      requestHandler: { httpsAgent: { ca: readFileSync(setting("HOLDFAST_CA_FILE"), "utf8") } },
    });
  }

  type(...words: string[]): Promise<Run> {
    return runHoldfast(words, { environment: this.environment });
  }

  close(): void {
    this.grpc.close();
    this.sdk.destroy();
  }
}

export interface Answer {
  readonly variables?: Variables;
  readonly origins?: Variables;
  readonly versionId?: string | undefined;
  /** The AWS type of the error, or the exit code. */
  readonly error?: string;
  readonly message?: string;
}

export interface Client {
  readonly name: string;
  /** The share of all possible reads that it makes, by what a read costs. */
  readonly share: number;
  readonly readsOne?: true;
  /** Without this, it reads a plain folder where the caller sees no definition. */
  readonly needsDefinition?: true;
  /** It reads one value at a time, and leaves out the variables that it does not know. */
  readonly isGradual?: true;
  /** The errors that it may give. It must succeed if there are none. */
  errors(reading: Reading): string[];
  read(caller: Caller, folder: string, variable: string): Promise<Answer>;
}

const awsTypes: Record<Cause, string> = {
  undefined: "ResourceNotFoundException",
  denied: "AccessDeniedException",
  unresolved: "InvalidRequestException",
  outside: "InvalidRequestException",
  guarded: "InvalidRequestException",
};
const serverErrors = ({ causes }: Reading): string[] => [...causes].map((each) => awsTypes[each]);

const exitCodes = ({ causes }: Reading): string[] =>
  [...causes].some((each) => each !== "undefined") ? ["1"] : [];

function rejected(error: unknown): Answer {
  const { awsType, name, message } = error as Error & { awsType?: string };
  return { error: awsType ?? name, message };
}

function printed({ exitCode, stdout, stderr }: Run, parse: (text: string) => Variables): Answer {
  if (exitCode === 0) return { variables: parse(stdout) };
  assert.equal(stdout, "", "a failed command printed a part of its result");
  return { error: String(exitCode), message: stderr };
}

export const printVariables = ["--no-mask", "--", "/usr/bin/env", "-0"];

/** What `printVariables` shows beyond the variables that the command line was started with. */
export function addedVariables(output: string, environment: Variables): Variables {
  const inherited = [
    "",
    "PATH",
    "XDG_CONFIG_HOME",
    "HOLDFAST_PROFILE",
    ...Object.keys(environment),
  ];
  const entries = output.split("\0").map((each) => each.split(/=([^]*)/, 2) as [string, string]);
  return Object.fromEntries(entries.filter(([name]) => !inherited.includes(name)));
}

/** Reveals the values one by one. What the grid has once claimed must stay true. */
async function readGrid({ grpc }: Caller, name: string): Promise<Answer> {
  const response = await grpc.getEnvironment({ name, view: "secrets", withDetails: true });
  const [folders, used] = [foldersIn(response), response.used.map(secretIn)];
  const variables: Record<string, string> = {};
  const origins: Record<string, string> = {};
  const read = ({ name: secretId }: FolderSecret) =>
    grpc.getSecretValue({ secretId }).catch(() => undefined);
  const secrets = [...folders.flatMap((each) => each.secrets), ...used];
  const values = await Promise.all(secrets.map(read));
  for (const [at, secret] of secrets.entries()) {
    Object.assign(secret, { value: values[at]?.secretString });
    for (const [variable, result] of resultsOf(folders, used)) {
      const { problem: message } = result;
      const error = message?.includes("outside the environment") ? "outside" : "unresolved";
      if (message !== undefined) return { error, message };
      if (typeof result.resolved !== "string") continue;
      assert.equal((variables[variable] ??= result.resolved), result.resolved, variable);
      origins[variable] = formatOrigin(result);
    }
  }
  return { variables, origins };
}

export const clients: readonly Client[] = [
  {
    name: "the AWS SDK",
    share: 0.2,
    needsDefinition: true,
    errors: serverErrors,
    read: ({ sdk }, SecretId) =>
      sdk.send(new GetSecretValueCommand({ SecretId })).then(
        ({ SecretString = "", VersionId }) => ({
          variables: JSON.parse(SecretString) as Variables,
          versionId: VersionId ?? assert.fail("no version ID"),
        }),
        rejected,
      ),
  },
  {
    name: "GetEnvironment",
    share: 0.2,
    needsDefinition: true,
    errors: serverErrors,
    read: ({ grpc }, folder) =>
      grpc.getEnvironment({ name: folder }).then(
        ({ variables, versionId }) => ({
          variables: Object.fromEntries(
            variables.map(({ name = "", value = "" }) => [name, value]),
          ),
          origins: Object.fromEntries(
            variables.map(({ name = "", origin = "" }) => [name, origin]),
          ),
          versionId: versionId ?? assert.fail("no version ID"),
        }),
        rejected,
      ),
  },
  {
    name: "the grid",
    share: 0.1,
    isGradual: true,
    errors: ({ causes }) => [...causes],
    read: readGrid,
  },
  {
    name: "export",
    share: 0.04,
    errors: exitCodes,
    read: async (caller, folder) => {
      const run = await caller.type("export", "-", "--format", "json", "-e", folder);
      if (run.stderr.includes("no variable to export")) return { variables: {} };
      return printed(run, (text) => JSON.parse(text) as Variables);
    },
  },
  {
    name: "get",
    share: 0.04,
    readsOne: true,
    errors: exitCodes,
    read: async (caller, folder, variable) =>
      printed(await caller.type("get", variable, "-e", folder), (text) => ({
        [variable]: text.replace(/\n$/, ""),
      })),
  },
  {
    name: "run",
    share: 0.015,
    errors: (reading) => ("NODE_OPTIONS" in reading.variables ? ["1", "2"] : exitCodes(reading)),
    read: async (caller, folder) =>
      printed(await caller.type("run", "-e", folder, ...printVariables), (text) =>
        addedVariables(text, caller.environment),
      ),
  },
];
