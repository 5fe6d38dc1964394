// The `tls` section of a node's configuration.
import { z } from "zod";
import { wholeNumber } from "./limits-section.ts";

const filePath = z.string().min(1, { error: "must not be empty" });

const managed = z
  .boolean()
  .optional()
  .describe(
    "Whether the region's own CA issues and renews this certificate. `holdfast server init` and " +
      "`join` set it; `cert` and `key` are then one file.",
  );

const oneFile = { error: "must name the same file as cert and key, because it is managed" };

function isOneFileIfManaged(files: {
  cert: string;
  key: string;
  managed?: boolean | undefined;
}): boolean {
  return files.managed !== true || files.cert === files.key;
}

export const tlsSection = z
  .strictObject({
    server: z
      .strictObject({
        cert: filePath.describe("Certificate chain file (PEM)."),
        key: filePath.describe("Private key file (PEM)."),
        oldest: z
          .enum(["TLSv1.2", "TLSv1.3"])
          .optional()
          .describe("The minimum TLS version for clients; TLSv1.3 if unset."),
        managed,
      })
      .refine(isOneFileIfManaged, oneFile)
      .describe("The certificate presented to clients."),
    peer: z
      .strictObject({
        ca: filePath.describe("CA bundle file (PEM) that verifies the region's nodes."),
        cert: filePath.describe("This node's peer certificate file (PEM)."),
        key: filePath.describe("Private key file (PEM)."),
        managed,
      })
      .refine(isOneFileIfManaged, oneFile)
      .describe("Mutual TLS between nodes."),
    managedLifetimeSeconds: wholeNumber({ from: 4, to: 31_536_000 })
      .optional()
      .describe("The lifetime of managed certificates; 90 days if unset. Renewal is at half."),
    extraAuthorities: z
      .enum(["refused", "trusted"])
      .default("refused")
      .describe(
        "Whether the node starts with `NODE_EXTRA_CA_CERTS` set, and trusts those CAs for outgoing calls.",
      ),
  })
  .describe("Certificates. The files are reloaded when they change.");
