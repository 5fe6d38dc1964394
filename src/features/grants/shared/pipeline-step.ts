// Writes the pipelines and shell commands that use a service token. They contain no credential, and
// they install the `holdfast` command if the server offers it.
import { shareHolder } from "../../../base/share-holders.ts";
import { commandLine } from "../../../contract/commands/remedy.ts";
import { installLines } from "../../../contract/install-line.ts";
import { shellWord } from "../../../base/env-file.ts";
import { isOfPullRequests } from "./pull-request-subject.ts";
import { defaultAudience } from "../../../contract/environment-metadata.ts";

export interface Server {
  /** For a token, this is `host:port` of the gRPC API. For an access key, it is the HTTPS URL. */
  readonly address: string;
  /** The PEM text of the server's CA. It is absent if the machine's own CAs are enough. */
  readonly ca: string | undefined;
  readonly region: string | undefined;
  /** Its CA is not the gRPC API's if a proxy with a public certificate is in front of it. */
  readonly installer?: { readonly url: string; readonly ca?: string | undefined } | undefined;
}

/** The workload that a service token trusts. A pipeline without one stores HOLDFAST_TOKEN. */
export interface Trust {
  readonly provider?: string | undefined;
  readonly subject?: string | undefined;
  readonly audience?: string | undefined;
}

export type Platform = "github" | "gitlab";

/** A provider can have any name, so the form of the subject counts first. */
export function findPlatform({ provider, subject = "" }: Trust): Platform | undefined {
  if (subject.startsWith("repo:")) return "github";
  if (subject.startsWith("project_path:")) return "gitlab";
  return provider === "github" || provider === "gitlab" ? provider : undefined;
}

/** The pipeline must set HOLDFAST_TOKEN. The command `npm start` stands for the application. */
export function toHoldfastStep(server: Server, folder: string): string {
  const run = formatRun(folder, "npm", "start");
  return [...prepareShell(server), run].join("\n");
}

/** Returns a whole workflow, in which `./deploy.sh` stands for the application. */
export function toGitHubWorkflow(server: Server, folder: string, trust?: Trust): string {
  const { address, ca, installer } = server;
  const { audience = defaultAudience, subject } = trust ?? {};
  // For the later steps, the installer sets the PATH, its own CA, and the endpoint at its own host.
  const isAtInstaller =
    installer && address.replace(/:\d+$/, "") === new URL(installer.url).hostname;
  const exportCa = 'echo "HOLDFAST_CA_FILE=$HOLDFAST_CA_FILE" >> "$GITHUB_ENV"';
  const setUp = [
    ...(installer ? installLines(installer.url, installer.ca) : []),
    ...(ca === undefined || ca === installer?.ca
      ? []
      : [...saveCa("HOLDFAST_CA_FILE", ca), exportCa]),
  ];
  const variables = [
    ...(isAtInstaller ? [] : [`HOLDFAST_ENDPOINT: ${JSON.stringify(address)}`]),
    ...(audience === defaultAudience ? [] : [`HOLDFAST_AUDIENCE: ${JSON.stringify(audience)}`]),
  ];
  const environment = findName(subject, ":environment:");
  return [
    "name: Deploy",
    `on: ${chooseTrigger(subject)}`,
    `permissions: { ${trust ? "id-token: write, " : ""}contents: read }`,
    "jobs:",
    "  deploy:",
    "    runs-on: ubuntu-latest",
    ...(environment === undefined ? [] : [`    environment: ${environment}`]),
    ...(variables.length === 0 ? [] : [`    env: { ${variables.join(", ")} }`]),
    "    steps:",
    "      - uses: actions/checkout@v7",
    ...formatScript("      - run:", setUp),
    ...formatScript(
      "      - run:",
      previewScript(folder, subject) ?? [formatRun(folder, "./deploy.sh")],
    ),
    ...(trust ? [] : ['        env: { HOLDFAST_TOKEN: "${{ secrets.HOLDFAST_TOKEN }}" }']),
  ].join("\n");
}

/** With a token of `shop/previews/`, each pull request gets an environment of its own. */
function previewScript(folder: string, subject = ""): readonly string[] | undefined {
  const [, application] = /^([\w/-]+\/)previews\/$/.exec(folder) ?? [];
  if (application === undefined || !isOfPullRequests(subject)) return undefined;
  const [preview, include] = [`${folder}0/`, `${application}staging/`];
  return [
    `# First, an owner runs: ${commandLine("access grant", shareHolder(folder), "read", include)}`,
    `${commandLine("env show", preview)} 2> /dev/null || ${commandLine("env create", preview, { include, yes: true })}`,
    formatRun(preview, "./deploy.sh"),
  ].map((line) => line.replaceAll(preview, () => `${folder}\${{ github.event.number }}/`));
}

/** Any other event would start a job with another subject, which the server rejects. */
function chooseTrigger(subject: string | undefined): string {
  if (subject !== undefined && isOfPullRequests(subject)) return "pull_request";
  const tag = findName(subject, ":ref:refs/tags/");
  if (tag !== undefined) return `{ push: { tags: [${tag}] } }`;
  return `{ push: { branches: [${findName(subject, ":ref:refs/heads/") ?? "main"}] } }`;
}

/** Returns a whole job, in which `./deploy.sh` stands for the application. */
export function toGitLabJob(server: Server, folder: string, trust?: Trust): string {
  const { audience = defaultAudience, subject } = trust ?? {};
  const ref = findName(subject, ":ref:")?.replaceAll('"', "") ?? "main";
  const run = formatRun(folder, "./deploy.sh");
  return [
    "deploy:",
    `  rules: [{ if: $CI_COMMIT_REF_NAME == "${ref}" }]`,
    ...(trust ? [`  id_tokens: { HOLDFAST_TOKEN: { aud: ${formatScalar(audience)} } }`] : []),
    ...formatScript("  script:", [...prepareShell(server), run]),
  ].join("\n");
}

/**
 * A runner gives the program two pipes, which `run` cannot tell from those of a dump. The variable
 * is set for this command alone, so that a later line which does write data still fails.
 */
function formatRun(folder: string, ...program: string[]): string {
  return `HOLDFAST_MASK=1 ${commandLine("run", ...program, { environment: folder })}`;
}

/** A shell gets nothing from the installer, which is its child, so it sets its own variables. */
function prepareShell({ address, ca, installer }: Server): readonly string[] {
  const isCaSaved = ca !== undefined && ca === installer?.ca;
  return [
    ...(installer
      ? [...installLines(installer.url, installer.ca), 'export PATH="$HOME/.local/bin:$PATH"']
      : []),
    `export HOLDFAST_ENDPOINT=${shellWord(address)}`,
    // The installer's lines have written the CA to the file that `$ca` names.
    ...(isCaSaved ? ['export HOLDFAST_CA_FILE="$ca"'] : saveCa("HOLDFAST_CA_FILE", ca)),
  ];
}

/**
 * Returns the name that follows `marker` in a subject, as a YAML scalar. A name with unusual
 * characters is left out, because it could be an expression or a pattern in a pipeline.
 */
function findName(subject: string | undefined, marker: string): string | undefined {
  const [, name] = /^([\w ./-]+)(?::|$)/.exec(subject?.split(marker)[1] ?? "") ?? [];
  return name === undefined ? undefined : formatScalar(name);
}

function formatScalar(text: string): string {
  const isPlain = /^(?!(?:true|false|null|yes|no|on|off)$)[a-z][\w./-]*$/i.test(text);
  return isPlain ? text : JSON.stringify(text);
}

/** `key` is a YAML key with its indentation. A script without lines needs no key. */
function formatScript(key: string, script: readonly string[]): readonly string[] {
  const lines = script.flatMap((each) => each.split(/\r?\n/));
  if (lines.length <= 1) return lines.map((line) => `${key} ${line}`);
  const indent = " ".repeat(key.search(/\w/) + 2);
  return [`${key} |`, ...lines.map((line) => indent + line)];
}

/** The pipeline must set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. */
export function toAwsStep({ address, ca, region = "REGION" }: Server, secretId: string): string {
  // Older releases of the AWS CLI ignore the variable for the endpoint, and would call AWS itself.
  const options = `--endpoint-url ${shellWord(address)} --region ${shellWord(region)}`;
  return [
    ...saveCa("AWS_CA_BUNDLE", ca),
    `aws secretsmanager get-secret-value ${options} --secret-id ${shellWord(secretId)}`,
  ].join("\n");
}

function saveCa(variable: string, ca: string | undefined): readonly string[] {
  if (ca === undefined) return [];
  const certificates = ca.match(
    /-----BEGIN CERTIFICATE-----[\sA-Za-z\d+/=]+-----END CERTIFICATE-----/g,
  );
  return [
    `export ${variable}="$(mktemp)"`,
    `cat > "$${variable}" <<'END'`,
    ...(certificates ?? []),
    "END",
  ];
}
