// A real kube-apiserver with its etcd, on loopback. No controller or kubelet runs: it validates and
// stores objects, and it is the OIDC issuer of its service account tokens.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import type { Context } from "mocha";
import { freePort, requireProgram, startServer, type RunningServer } from "./private-server.ts";
import { folderInMemory } from "./temporary-folder.ts";
import { loopbackCertificate } from "./test-certificates.ts";
import { hangMs } from "./waiting.ts";

export interface KubeResponse {
  readonly status: number;
  /** Parsed, if it is JSON. */
  readonly body: unknown;
}

export interface ServiceAccount {
  /** Default: `default`. */
  readonly namespace?: string;
  readonly name: string;
  readonly audience: string;
}

export interface KubeApiServer extends AsyncDisposable {
  /** `https://127.0.0.1:PORT`. Also the issuer: its discovery document and JWKS are public. */
  readonly url: string;
  /** The CA certificate of `url`, in PEM. */
  readonly ca: string;
  readonly caFile: string;
  /** The path of an administrator's kubeconfig. */
  readonly kubeconfig: string;
  /** Calls the API as the administrator. */
  call(method: string, path: string, body?: object): Promise<KubeResponse>;
  /** Creates the namespace and the service account if needed. The token is valid for an hour. */
  serviceAccountToken(account: ServiceAccount): Promise<string>;
}

export interface KubeOptions {
  /** The API groups to serve beside `v1`, such as `apps/v1`. Default: all, which starts slower. */
  readonly apiGroups?: readonly string[];
  /** The feature gates to turn on. */
  readonly featureGates?: readonly string[];
}

/** A program on PATH or in /opt/platform. Skips the tests aloud without it. */
export function platformProgram(test: Context, program: string, packageName = program): string {
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), "/opt/platform/bin"];
  return requireProgram(test, {
    places: folders.map((folder) => join(folder, program)),
    install: `micromamba create -y -p /opt/platform -c conda-forge ${packageName}`,
  });
}

export async function startKubeApiServer(
  test: Context,
  options: KubeOptions = {},
): Promise<KubeApiServer> {
  const etcd = platformProgram(test, "etcd");
  const apiserver = platformProgram(test, "kube-apiserver", "kubernetes-server");
  const started: AsyncDisposable[] = [];
  const stop = async (): Promise<void> => {
    for (const each of started.splice(0).reverse()) await each[Symbol.asyncDispose]();
  };
  try {
    const folder = await folderInMemory();
    started.push(folder);
    const etcdUrl = `http://127.0.0.1:${await freePort()}`;
    started.push(await startEtcd(etcd, folder.path, etcdUrl));
    const url = `https://127.0.0.1:${await freePort()}`;
    const access = await writeFiles(folder.path, url);
    const flags = apiserverFlags(folder.path, { url, etcdUrl, ...options });
    const environment = { GOGC: "400" };
    const server = await startServer(apiserver, flags, { ready: /Serving securely/, environment });
    started.push(server);
    const call: KubeApiServer["call"] = (method, path, body) => send(access, method, path, body);
    await untilReady(call, server);
    return {
      url,
      ca: access.ca,
      caFile: join(folder.path, "tls.crt"),
      kubeconfig: join(folder.path, "kubeconfig"),
      call,
      serviceAccountToken: (account) => serviceAccountToken(call, account),
      [Symbol.asyncDispose]: stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function startEtcd(program: string, folder: string, url: string): Promise<RunningServer> {
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  const flags = [
    `--data-dir=${join(folder, "etcd")}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=default=${peerUrl}`,
  ];
  return startServer(program, flags, { ready: /ready to serve client requests/ });
}

interface Access {
  readonly url: string;
  readonly ca: string;
  readonly token: string;
}

async function writeFiles(folder: string, url: string): Promise<Access> {
  const { cert, key } = await loopbackCertificate();
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const isPublic = (nonResourcePath: string): string =>
    JSON.stringify({
      apiVersion: "abac.authorization.kubernetes.io/v1beta1",
      kind: "Policy",
      spec: { group: "system:unauthenticated", readonly: true, nonResourcePath },
    });
  const files = {
    "tls.crt": cert,
    "tls.key": key,
    "signing.key": privateKey.export({ type: "pkcs8", format: "pem" }),
    "tokens.csv": `${token},admin,admin,system:masters\n`,
    "policy.jsonl": ["/.well-known/*", "/openid/*"].map(isPublic).join("\n"),
    kubeconfig: JSON.stringify({
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "test", cluster: { server: url, "certificate-authority": "tls.crt" } }],
      users: [{ name: "admin", user: { token } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "admin" } }],
      "current-context": "test",
    }),
  };
  for (const [name, content] of Object.entries(files)) {
    writeFileSync(join(folder, name), content, { mode: 0o600 });
  }
  return { url, ca: cert, token };
}

function apiserverFlags(
  folder: string,
  {
    url,
    etcdUrl,
    apiGroups,
    featureGates = [],
  }: KubeOptions & { readonly url: string; readonly etcdUrl: string },
): string[] {
  // Its start-up hooks need these. Without networking, the server exits after a minute.
  const needed = ["apiregistration", "apiextensions", "networking"].map(
    (each) => `${each}.k8s.io/v1`,
  );
  const served = ["v1", ...needed, ...(apiGroups ?? [])];
  const groups = ["api/all=false", ...served.map((each) => `${each}=true`)];
  return [
    `--etcd-servers=${etcdUrl}`,
    "--bind-address=127.0.0.1",
    "--advertise-address=127.0.0.1",
    `--secure-port=${new URL(url).port}`,
    `--tls-cert-file=${join(folder, "tls.crt")}`,
    `--tls-private-key-file=${join(folder, "tls.key")}`,
    `--token-auth-file=${join(folder, "tokens.csv")}`,
    "--authorization-mode=ABAC",
    `--authorization-policy-file=${join(folder, "policy.jsonl")}`,
    `--service-account-issuer=${url}`,
    `--service-account-jwks-uri=${url}/openid/v1/jwks`,
    `--service-account-key-file=${join(folder, "signing.key")}`,
    `--service-account-signing-key-file=${join(folder, "signing.key")}`,
    "--service-cluster-ip-range=10.96.0.0/16",
    "--endpoint-reconciler-type=none",
    "--enable-priority-and-fairness=false",
    "--watch-cache=false",
    "--profiling=false",
    ...featureGates.map((gate) => `--feature-gates=${gate}=true`),
    // The first needs a controller that creates default accounts; the others need API groups.
    "--disable-admission-plugins=ServiceAccount" +
      (apiGroups === undefined ? "" : `,${pluginsOfOtherGroups.join(",")}`),
    ...(apiGroups === undefined ? [] : [`--runtime-config=${groups.join(",")}`]),
  ];
}

const pluginsOfOtherGroups = [
  "MutatingAdmissionWebhook",
  "ValidatingAdmissionWebhook",
  "ValidatingAdmissionPolicy",
  "Priority",
  "RuntimeClass",
  "DefaultStorageClass",
  "PersistentVolumeClaimResize",
  "DefaultIngressClass",
];

async function send(
  { url, ca, token }: Access,
  method: string,
  path: string,
  body: object | undefined,
): Promise<KubeResponse> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const sent = request(`${url}${path}`, { method, ca, headers, agent: false });
  sent.end(body && JSON.stringify(body));
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const content = await text(response);
  const isJson = response.headers["content-type"]?.includes("json") === true;
  return { status: response.statusCode ?? 0, body: isJson ? JSON.parse(content) : content };
}

async function untilReady(call: KubeApiServer["call"], server: RunningServer): Promise<void> {
  const deadline = Date.now() + hangMs;
  // The server creates this namespace once it has started.
  while ((await call("GET", "/api/v1/namespaces/default")).status !== 200) {
    if (Date.now() > deadline) throw new Error(`kube-apiserver is not ready: ${server.said()}`);
    await pause(100);
  }
}

async function serviceAccountToken(
  call: KubeApiServer["call"],
  { namespace = "default", name, audience }: ServiceAccount,
): Promise<string> {
  const accounts = `/api/v1/namespaces/${namespace}/serviceaccounts`;
  await call("POST", "/api/v1/namespaces", { metadata: { name: namespace } });
  await call("POST", accounts, { metadata: { name } });
  const spec = { audiences: [audience], expirationSeconds: 3_600 };
  const { status, body } = await call("POST", `${accounts}/${name}/token`, { spec });
  if (status !== 201) throw new Error(`No token for ${name}: ${JSON.stringify(body)}`);
  return (body as { status: { token: string } }).status.token;
}
