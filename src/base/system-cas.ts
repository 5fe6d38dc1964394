// The CAs that this machine trusts. By itself, Node.js trusts only the list that it ships with, and
// so rejects a company's CA that every other program accepts.
import { readdirSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import tls, { type SecureContext } from "node:tls";

/** Of Debian and Alpine, of Red Hat, of SUSE, and of macOS and the BSDs. */
const bundles = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];

/** Each certificate in PEM, by its content. */
type Certificates = ReadonlyMap<string, string>;

let certificates: Certificates | undefined;
let bundle: string | undefined;
let context: SecureContext | undefined;

/** In PEM: OpenSSL's store, and what Node.js would trust. They are read once in a process. */
export function systemCas(): string {
  return (bundle ??= [...readSystemCas().values()].join(""));
}

function readSystemCas(): Certificates {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: folders = "", NODE_EXTRA_CA_CERTS } = process.env;
  return (certificates ??= findCertificates([
    ...tls.rootCertificates,
    // This also reads the macOS keychain.
    ...(process.platform === "linux" ? [] : tls.getCACertificates("system")),
    file ? textIn(file) : (bundles.map(textIn).find(Boolean) ?? ""),
    ...folders.split(delimiter).flatMap(hashedFilesIn).map(textIn),
    textIn(NODE_EXTRA_CA_CERTS),
  ]));
}

function findCertificates(texts: readonly string[]): Certificates {
  const found = texts.join("\n").matchAll(/-----BEGIN CERTIFICATE-----([^-]+)-----END CERT/g);
  return new Map(
    Array.from(found, ([, body = ""]) => [
      body.replace(/\s/g, ""),
      `-----BEGIN CERTIFICATE-----${body}-----END CERTIFICATE-----\n`,
    ]),
  );
}

/** Trusts exactly `systemCas()`. Parsing certificates is slow, so connections share the result. */
export function systemContext(): SecureContext {
  return (context ??= createSystemContext());
}

/**
 * Most of a system's CAs are among the roots of Node.js, which it parses once in any case. Passing
 * them as `ca` would parse them again, and that takes a third of a command's time. So this starts
 * from those roots and adds only the others. Node.js copies its store before it adds to it.
 */
function createSystemContext(): SecureContext {
  if (!trustsOwnRootsByDefault()) return tls.createSecureContext({ ca: systemCas() });
  const roots = findCertificates(tls.rootCertificates);
  const others = [...readSystemCas()].filter(([content]) => !roots.has(content));
  const created = tls.createSecureContext();
  const store = created.context as { readonly addCACert: (pem: string) => void };
  store.addCACert(others.map(([, pem]) => pem).join(""));
  return created;
}

/** An option, a distribution's build or the application may have changed the default store. */
function trustsOwnRootsByDefault(): boolean {
  const { config, env, execArgv } = process;
  const settings = JSON.stringify([execArgv, env["NODE_OPTIONS"], config.target_defaults]);
  if (/use.(openssl|system).ca|NODE_OPENSSL_CERT_STORE/.test(settings)) return false;
  const defaults = tls.getCACertificates("default");
  const roots = tls.rootCertificates;
  const extras = findCertificates(defaults.slice(roots.length));
  return (
    roots.every((root, at) => root === defaults[at]) &&
    [...extras.keys()].every((content) => readSystemCas().has(content))
  );
}

/** OpenSSL looks only at the files that `openssl rehash` has named. */
function hashedFilesIn(folder: string): string[] {
  try {
    const names = readdirSync(folder).filter((name) => /^[\da-f]{8}\.\d+$/.test(name));
    return names.map((name) => join(folder, name));
  } catch {
    return [];
  }
}

/** As for OpenSSL, a file that cannot be read adds nothing. */
export function textIn(file = ""): string {
  try {
    return readFileSync(file, "latin1");
  } catch {
    return "";
  }
}
