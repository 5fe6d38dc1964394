// The CAs of the regions that share identities, as one of them reported over a verified connection.
// With them, an address stays trusted when it moves to a standby. They have a file of their own,
// because the CA file belongs to the user.
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { isObject, jsonIfAny } from "../base/json-object.ts";
import { textIn } from "../base/system-cas.ts";
import { writeDurableFile } from "../base/whole-file.ts";

interface RegionCas {
  /** The trailer `holdfast-ca-digest` that came with `current`; empty if there was none. */
  readonly digest: string;
  readonly current: readonly string[];
  /** Reported earlier, and no longer: these are not trusted, even if the CA file has them. */
  readonly retired: readonly string[];
}

const formatVersion = 1;
const maxCas = 256;
const certificate = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** A missing or damaged file counts as empty, so the next response replaces it. */
export function readRegionCas(file: string): RegionCas {
  const content = jsonIfAny(textIn(file));
  const fields = isObject(content) && content["version"] === formatVersion ? content : {};
  const { digest, current, retired } = fields;
  return {
    digest: typeof digest === "string" ? digest : "",
    current: certificatesIn(current),
    retired: certificatesIn(retired),
  };
}

/** Without `bundle`, the CAs stay as they are. */
export function storeRegionCas(file: string, digest: string, bundle: string | undefined): void {
  const before = readRegionCas(file);
  const current = bundle === undefined ? before.current : certificatesIn(bundle);
  const retired = [...before.retired, ...before.current].filter((ca) => !current.includes(ca));
  const content = { digest, current: current.join("\n"), retired: retired.join("\n") };
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writeDurableFile(file, JSON.stringify({ version: formatVersion, ...content }), "owner");
}

/** What to trust in place of the bundle `ca`. One without any region's CA stays as it is. */
export function withRegionCas(ca: string, file: string): string {
  const { current, retired } = readRegionCas(file);
  const reported = new Set([...current, ...retired]);
  const others = ca.replace(certificate, (each) => (reported.has(normalized(each)) ? "" : each));
  return others === ca ? ca : `${[others.trim(), ...current].join("\n")}\n`;
}

function certificatesIn(text: unknown): string[] {
  const found = typeof text === "string" ? text.match(certificate) : null;
  return [...new Set(found?.map(normalized))].slice(0, maxCas);
}

/** Two copies of a certificate may differ in their line breaks. */
function normalized(pem: string): string {
  const lines = pem.replace(/-----[A-Z ]+-----|\s/g, "").match(/.{1,64}/g) ?? [];
  return ["-----BEGIN CERTIFICATE-----", ...lines, "-----END CERTIFICATE-----"].join("\n");
}
