// A key program for the transit secrets engine of HashiCorp Vault.
import { Command, Option } from "commander";
import {
  jsonField,
  KeyProgramError,
  readSetting,
  runKeyProgram,
  send,
  serviceUrl,
  type KeyService,
} from "./key-program.ts";

interface VaultOptions {
  readonly address: string;
  readonly key: string;
  readonly mount: string;
  readonly namespace?: string;
  readonly caFile?: string;
  readonly tokenFile?: string;
  readonly roleId?: string;
  readonly secretIdFile?: string;
  readonly approleMount: string;
}

interface VaultCall {
  readonly path: string;
  readonly token?: string;
  readonly body: object;
  /** Where the response has the string that is wanted. */
  readonly result: readonly string[];
}

export function runVaultTransit(): Promise<number> {
  const command = new Command("holdfast-vault-transit").description(
    "wrap and unwrap a Holdfast unseal key with a Vault transit key",
  );
  const options = [
    new Option("--address <url>", "the Vault server").env("VAULT_ADDR").makeOptionMandatory(),
    new Option("--key <name>", "the transit key").env("VAULT_TRANSIT_KEY").makeOptionMandatory(),
    new Option("--mount <path>", "the engine").env("VAULT_TRANSIT_MOUNT").default("transit"),
    new Option("--namespace <path>", "the Vault namespace").env("VAULT_NAMESPACE"),
    new Option("--ca-file <file>", "the CA bundle to trust").env("VAULT_CACERT"),
    new Option("--token-file <file>", "in place of VAULT_TOKEN").env("VAULT_TOKEN_FILE"),
    new Option("--role-id <id>", "log in with this AppRole").env("VAULT_ROLE_ID"),
    new Option("--secret-id-file <file>", "the AppRole's secret id").env("VAULT_SECRET_ID_FILE"),
    new Option("--approle-mount <path>", "the AppRole auth method").default("approle"),
  ];
  for (const option of options) command.addOption(option);
  return runKeyProgram(command, (region) => connect(command.opts<VaultOptions>(), region));
}

async function connect(options: VaultOptions, region: string): Promise<KeyService> {
  const token = await tokenOf(options);
  const associatedData = Buffer.from(`holdfast:${region}`).toString("base64");
  const transit = (action: string, input: object, output: string): Promise<string> =>
    call(options, {
      path: `${options.mount}/${action}/${encodeURIComponent(options.key)}`,
      token,
      body: { ...input, associated_data: associatedData },
      result: ["data", output],
    });
  return {
    wrap: (key) => transit("encrypt", { plaintext: key.toString("base64") }, "ciphertext"),
    unwrap: async (ciphertext) =>
      Buffer.from(await transit("decrypt", { ciphertext }, "plaintext"), "base64"),
  };
}

async function tokenOf(options: VaultOptions): Promise<string> {
  const { roleId, secretIdFile, approleMount, tokenFile } = options;
  if (roleId !== undefined) {
    const secretId = secretIdFile === undefined ? undefined : readSetting(secretIdFile);
    return call(options, {
      path: `auth/${approleMount}/login`,
      body: { role_id: roleId, secret_id: secretId },
      result: ["auth", "client_token"],
    });
  }
  const token = tokenFile === undefined ? process.env["VAULT_TOKEN"] : readSetting(tokenFile);
  if (token !== undefined && token !== "") return token.trim();
  throw new KeyProgramError("No Vault token. Give --role-id, --token-file or VAULT_TOKEN.");
}

const advice: Readonly<Record<number, string>> = {
  403: " Check that the token is valid and that its policy allows update on this path.",
  404: " Check the mount path and the namespace.",
  503: " Vault is sealed or unavailable.",
};

async function call(
  options: VaultOptions,
  { path, token, body, result }: VaultCall,
): Promise<string> {
  const { address, namespace, caFile } = options;
  const url = serviceUrl(address);
  url.pathname = `${url.pathname}/v1/${path}`.replace(/\/+/g, "/");
  const headers = {
    "content-type": "application/json",
    // Vault Agent and Vault Proxy can be set to require it.
    "x-vault-request": "true",
    ...(token === undefined ? {} : { "x-vault-token": token }),
    ...(namespace === undefined ? {} : { "x-vault-namespace": namespace }),
  };
  const response = await send(url, { method: "POST", headers, body: JSON.stringify(body), caFile });
  const value = jsonField(response.body, ...result);
  if (response.status === 200 && typeof value === "string") return value;
  const errors = jsonField(response.body, "errors");
  const cause = Array.isArray(errors) ? errors.join("; ").trim() : "not a response of Vault";
  throw new KeyProgramError(
    `${url.pathname} returned ${response.status}: ${cause}.${advice[response.status] ?? ""}`,
  );
}
