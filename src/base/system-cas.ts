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

let certificates: string | undefined;
let context: SecureContext | undefined;

/** In PEM: OpenSSL's store, and what Node.js would trust. They are read once in a process. */
export function systemCas(): string {
  if (certificates !== undefined) return certificates;
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: folders = "", NODE_EXTRA_CA_CERTS } = process.env;
  // From Node.js 22.15 on, this also reads the macOS keychain.
  const { getCACertificates } = tls as { getCACertificates?: (store: string) => string[] };
  const texts = [
    ...tls.rootCertificates,
    ...(process.platform === "linux" ? [] : (getCACertificates?.("system") ?? [])),
    file ? textIn(file) : (bundles.map(textIn).find(Boolean) ?? ""),
    ...folders.split(delimiter).flatMap(hashedFilesIn).map(textIn),
    textIn(NODE_EXTRA_CA_CERTS),
  ];
  const found = texts.join("\n").matchAll(/-----BEGIN CERTIFICATE-----([^-]+)-----END CERT/g);
  const unique = new Map(Array.from(found, ([, body = ""]) => [body.replace(/\s/g, ""), body]));
  return (certificates = Array.from(
    unique.values(),
    (body) => `-----BEGIN CERTIFICATE-----${body}-----END CERTIFICATE-----\n`,
  ).join(""));
}

/** Parsing the certificates takes tens of milliseconds, so connections share the result. */
export function systemContext(): SecureContext {
  return (context ??= tls.createSecureContext({ ca: systemCas() }));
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
