// A certificate authority (CA) and the two kinds of certificate that it issues: peer certificates
// for mutual TLS between nodes, and server certificates for clients. ECDSA P-256 throughout.
// The X.509 library is slow to load, so a node imports this file only when it needs it.
import "reflect-metadata";
import { randomBytes, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";

/** A certificate and its private key, as PEM. */
export interface PemPair {
  readonly cert: string;
  readonly key: string;
}

export interface Authority {
  readonly certificate: x509.X509Certificate;
  readonly privateKey: webcrypto.CryptoKey;
}

/** A certificate signing request (CSR) and its private key, as PEM. */
export interface SigningRequest {
  readonly csr: string;
  readonly key: string;
}

/** Everything in a certificate except its key. Nothing else is taken from a signing request. */
export type CertificateProfile = { readonly commonName: string; readonly lifetimeMs: number } & (
  | { readonly use: "peer"; readonly uri: string }
  | { readonly use: "server"; readonly hostNames: readonly string[] }
);

const signing = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const { subtle } = webcrypto;

const authorityLifetimeMs = 20 * 365 * 86_400_000;
/** Certificates are backdated, so that a machine whose clock is behind accepts them. */
const backdateMs = 3_600_000;
/** RFC 5280, appendix A.1. */
const maxCommonName = 64;

x509.cryptoProvider.set(webcrypto);

export async function createAuthority(commonName: string): Promise<PemPair> {
  const keys = await subtle.generateKey(signing, true, ["sign", "verify"]);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [commonName.slice(0, maxCommonName)] }],
    keys,
    signingAlgorithm: signing,
    serialNumber: freshSerial(),
    ...validity(authorityLifetimeMs),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: pemText(certificate), key: await privateKeyPem(keys.privateKey) };
}

export async function openAuthority({ cert, key }: PemPair): Promise<Authority> {
  const [keyBytes] = x509.PemConverter.decode(key);
  if (keyBytes === undefined) throw new Error("The CA's key file contains no PEM private key.");
  const privateKey = await subtle.importKey("pkcs8", keyBytes, signing, false, ["sign"]);
  return { certificate: new x509.X509Certificate(cert), privateKey };
}

export async function createSigningRequest(): Promise<SigningRequest> {
  const keys = await subtle.generateKey(signing, true, ["sign", "verify"]);
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: "CN=holdfast",
    keys,
    signingAlgorithm: signing,
  });
  return { csr: request.toString("pem"), key: await privateKeyPem(keys.privateKey) };
}

/** The certificate, or undefined if `csr` is malformed or not signed by its own key. */
export async function signRequest(
  authority: Authority,
  csr: string,
  profile: CertificateProfile,
): Promise<string | undefined> {
  const publicKey = await verifiedKey(csr);
  return publicKey && sign(authority, publicKey, profile);
}

/** A certificate with a new key. */
export async function issueCertificate(
  authority: Authority,
  profile: CertificateProfile,
): Promise<PemPair> {
  const keys = await subtle.generateKey(signing, true, ["sign", "verify"]);
  const cert = await sign(authority, keys.publicKey, profile);
  return { cert, key: await privateKeyPem(keys.privateKey) };
}

async function verifiedKey(csr: string): Promise<x509.PublicKey | undefined> {
  try {
    const request = new x509.Pkcs10CertificateRequest(csr);
    return (await request.verify()) ? request.publicKey : undefined;
  } catch {
    // The parser throws plain errors for every kind of malformed input.
    return undefined;
  }
}

async function sign(
  { certificate, privateKey }: Authority,
  publicKey: webcrypto.CryptoKey | x509.PublicKey,
  profile: CertificateProfile,
): Promise<string> {
  const leaf = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [profile.commonName] }],
    issuer: certificate.subjectName,
    publicKey,
    signingKey: privateKey,
    signingAlgorithm: signing,
    serialNumber: freshSerial(),
    ...validity(profile.lifetimeMs),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      ...namesAndUsage(profile),
      await x509.AuthorityKeyIdentifierExtension.create(certificate.publicKey),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
  return pemText(leaf);
}

/** A peer certificate has exactly one URI and no host name; a server certificate has no URI. */
function namesAndUsage(profile: CertificateProfile): readonly x509.Extension[] {
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  if (profile.use === "peer") {
    return [
      new x509.SubjectAlternativeNameExtension([{ type: "url", value: profile.uri }]),
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
    ];
  }
  const names = profile.hostNames.map(
    (value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const,
  );
  return [
    new x509.SubjectAlternativeNameExtension(names),
    new x509.ExtendedKeyUsageExtension([serverAuth]),
  ];
}

function validity(lifetimeMs: number): { readonly notBefore: Date; readonly notAfter: Date } {
  const now = Date.now();
  return { notBefore: new Date(now - backdateMs), notAfter: new Date(now + lifetimeMs) };
}

/** 126 random bits: positive, and never with a leading zero byte (RFC 5280 4.1.2.2). */
function freshSerial(): string {
  const serial = randomBytes(16);
  serial[0] = ((serial[0] ?? 0) & 0x3f) | 0x40;
  return serial.toString("hex");
}

function pemText(certificate: x509.X509Certificate): string {
  return `${certificate.toString("pem")}\n`;
}

async function privateKeyPem(key: webcrypto.CryptoKey): Promise<string> {
  return `${x509.PemConverter.encode(await subtle.exportKey("pkcs8", key), "PRIVATE KEY")}\n`;
}
