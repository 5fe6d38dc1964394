// Follows the file of `--tls-ca`, which has the CA of a server certificate of the operator's own.
// The node uses only that CA's date, so it runs on if the file is unusable, and reports why.
import { maxFileBytes, readFailure, readTextFile } from "../../base/text-file.ts";
import { certificatesIn } from "../../core/crypto/certificate-text.ts";

export interface ServerCa {
  /** The file's text, if it has certificates. */
  readonly ca?: string;
  /** Why the CA's date is unknown. */
  readonly problem?: string;
}

export function readServerCa(file: string | undefined): ServerCa {
  if (file === undefined) return {};
  let ca: string;
  try {
    ca = readTextFile(file, maxFileBytes.certificates);
  } catch (error) {
    return { problem: `the file of --tls-ca, ${file}, cannot be read: ${readFailure(error)}` };
  }
  if (hasCertificates(ca)) return { ca };
  return { problem: `the file of --tls-ca, ${file}, has no valid certificate in PEM format` };
}

function hasCertificates(pem: string): boolean {
  try {
    return certificatesIn(pem).length > 0;
  } catch {
    return false;
  }
}
