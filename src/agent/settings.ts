// All that the agent reads at startup and on SIGHUP: its configuration and the files that it names.
import { readFileSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileSettings } from "../base/file-settings.ts";
import { companionName, targetOf } from "../base/rendered-file.ts";
import { maxFileBytes, readFailure } from "../base/text-file.ts";
import type { ClientOptions } from "../client/client.ts";
import { readSetting, SettingsError, withoutOwnCredentials } from "../client/environment.ts";
import { ResolveError, type Template } from "../contract/references.ts";
import { maxTemplateBytes, templateIn, type Rendering } from "../client/template-file.ts";
import { readConfig, type AgentConfig, type ServiceConfig, type TemplateConfig } from "./config.ts";

interface Connection {
  /** Reads the token of a profile or of a CI job again. */
  readonly readToken?: ClientOptions["readToken"];
  readonly options: ClientOptions;
  /** What a nested `holdfast` needs so as not to act as another principal. */
  readonly profile: NodeJS.ProcessEnv;
}

export interface AgentOptions {
  readonly configFile: string | undefined;
  /** `--token-file`, which wins over `credentials_file_path`. */
  readonly tokenFile: string | undefined;
  /** The connection settings, with `token` in place of HOLDFAST_TOKEN. */
  readonly connection: (token: string | undefined) => Promise<Connection>;
}

export interface ReloadCommand {
  readonly argv: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** In seconds. */
  readonly timeout: number;
}

export interface TemplateFile extends Rendering {
  readonly template: Template;
  readonly command: ReloadCommand | undefined;
  /** An empty file that exists while the command is due. */
  readonly marker: string;
}

/** A change to any of these restarts the listeners and empties the caches. */
export interface ServiceSettings {
  readonly config: ServiceConfig;
  readonly ssrf: { readonly token: string; readonly file?: string | undefined };
  readonly options: ClientOptions;
  /** Where the token is renewed. */
  readonly tokenFile: string | undefined;
  /** Reads the token again, from that file or from a profile. */
  readonly readToken: () => string | undefined;
}

export interface Settings {
  readonly logging: AgentConfig["logging"];
  readonly connection: Connection;
  readonly service: ServiceSettings;
  readonly files: readonly TemplateFile[];
}

/** Rejects with `SettingsError` or `ResolveError`. */
export async function readSettings(agent: AgentOptions, previous?: Settings): Promise<Settings> {
  const { logging, capabilities, templates, state_directory: state } = readConfig(agent.configFile);
  const config = capabilities.secrets_manager;
  const ssrf = config.enabled ? readSsrfToken(config) : { token: "" };
  const credentials = agent.tokenFile === undefined ? config.credentials_file_path : undefined;
  const tokenFile = agent.tokenFile ?? credentials;
  const connection =
    previous !== undefined && isPipe(tokenFile)
      ? previous.connection
      : await agent.connection(credentials && readToken(credentials));
  const options = inRegion(connection.options, config.region);
  const tokens = [options, ...(options.otherRegions ?? [])].map(({ token }) => token);
  const env = { ...withoutOwnCredentials(process.env, tokens), ...connection.profile };
  const cwd = dirname(resolve(agent.configFile ?? "."));
  const files = templates.map((each) => templateFile(each, { env, cwd }, state));
  if (new Set(files.map(realDestination)).size < files.length) {
    throw new SettingsError("Two templates have one destination, through a symbolic link");
  }
  const service = { config, ssrf, options, tokenFile, readToken: renewal(tokenFile, connection) };
  return { logging, connection, service, files };
}

function renewal(file: string | undefined, connection: Connection): ServiceSettings["readToken"] {
  if (file === undefined) return () => connection.readToken?.();
  return () => (isPipe(file) ? undefined : readToken(file));
}

function realDestination({ destination }: TemplateFile): string | number {
  try {
    return targetOf(destination);
  } catch {
    // Rendering reports it, and its directory may yet appear.
    return destination;
  }
}

/** Whether `file` exists and is not a regular file. A pipe can be read only once. */
function isPipe(file: string | undefined): boolean {
  return file !== undefined && statSync(file, { throwIfNoEntry: false })?.isFile() === false;
}

function templateFile(
  config: TemplateConfig,
  context: Pick<ReloadCommand, "env" | "cwd">,
  state: string | undefined,
): TemplateFile {
  const { source, destination, command, command_timeout_seconds: timeout } = config;
  const argv = typeof command === "string" ? ["/bin/sh", "-c", command] : command;
  const template = readTemplate(source);
  try {
    return {
      source,
      destination,
      template,
      // A template's command may give the group access, and nobody is there to see a later refusal.
      settings: { ...fileSettings(config), keepsGroupAccess: true },
      command: argv && { argv, timeout, ...context },
      marker: join(state ?? dirname(destination), `${companionName(destination)}.due`),
    };
  } catch (error) {
    throw new SettingsError(`Cannot write "${destination}": ${readFailure(error)}`, {
      cause: error,
    });
  }
}

function readTemplate(file: string): Template {
  let problem = `it is not a regular file of at most ${maxTemplateBytes} bytes`;
  let bytes: Buffer | undefined;
  try {
    const stats = statSync(file);
    if (stats.isFile() && stats.size <= maxTemplateBytes) bytes = readFileSync(file);
  } catch (error) {
    problem = readFailure(error);
  }
  if (bytes === undefined) throw new ResolveError(`Cannot read the template "${file}": ${problem}`);
  return templateIn(bytes, file);
}

function readSsrfToken({
  security: { ssrf_env_variables: names },
}: ServiceConfig): ServiceSettings["ssrf"] {
  const name = names.find((each) => process.env[each] !== undefined) ?? "";
  const value = process.env[name] ?? "";
  const file = /^file:\/\/(.*)/s.exec(value)?.[1];
  const token = file === undefined ? value : readSetting(name, file, maxFileBytes.token).trim();
  if (token !== "") return { token, file };
  throw new SettingsError(
    `The agent has no token for its clients: set ${names.join(" or ")} to a random string, or to file://PATH`,
  );
}

/** The file holds a token alone, or the output of `holdfast access assume-role`. */
function readToken(file: string): string {
  const text = readSetting("credentials_file_path", file, maxFileBytes.token);
  const token = /\bhf[tsc]_[\w-]+/.exec(text)?.[0] ?? /^\s*(eyJ[\w.-]+)\s*$/.exec(text)?.[1];
  if (token === undefined) throw new SettingsError(`The file "${file}" has no Holdfast token`);
  return token;
}

/** Makes `region` the nearest one. Unnamed endpoints are taken to be in it. */
function inRegion(options: ClientOptions, region: string | undefined): ClientOptions {
  if (region === undefined || region === options.region) return options;
  const { otherRegions = [], ...near } = options;
  const chosen = otherRegions.find((other) => other.region === region);
  if (chosen !== undefined) {
    return { ...chosen, otherRegions: [near, ...otherRegions.filter((other) => other !== chosen)] };
  }
  if (options.region === undefined) return { ...options, region };
  throw new SettingsError(
    `The configuration's region "${region}" is neither HOLDFAST_REGION nor in HOLDFAST_OTHER_REGIONS`,
  );
}
