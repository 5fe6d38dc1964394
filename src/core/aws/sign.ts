// Signs a request to AWS with AWS's own Signature Version 4, which loads on first use.
import { hash } from "node:crypto";
import type { AwsCredentials } from "./credentials.ts";

export interface Unsigned {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array | undefined;
}

/** All headers of the request. */
export async function signedHeaders(
  { method, url, headers, body = "" }: Unsigned,
  { accessKeyId, secretAccessKey, sessionToken }: AwsCredentials,
  scope: { readonly service: string; readonly region: string },
): Promise<Record<string, string>> {
  const [{ SignatureV4 }, { Sha256 }] = await Promise.all([
    import("@smithy/signature-v4"),
    import("@smithy/core/checksum"),
  ]);
  const credentials = {
    accessKeyId,
    secretAccessKey,
    ...(sessionToken !== undefined && { sessionToken }),
  };
  const signer = new SignatureV4({ ...scope, credentials, sha256: Sha256 });
  const signed = await signer.sign({
    method,
    protocol: url.protocol,
    hostname: url.hostname,
    path: url.pathname,
    query: Object.fromEntries(url.searchParams),
    // With this header, the signer does not hash the body again.
    headers: { ...headers, host: url.host, "x-amz-content-sha256": hash("sha256", body) },
  });
  return signed.headers;
}
