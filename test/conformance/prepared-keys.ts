// Keys that the tables name, and secrets under them: what AWS Secrets Manager has no operation for.
import { HoldfastClient, type ClientOptions } from "../../src/client/client.ts";

export async function prepareKeys(options: ClientOptions): Promise<void> {
  using client = new HoldfastClient(options);
  for (const name of ["usable", "disabled", "doomed", "closed"]) {
    await client.createKey({ aliasName: `alias/${name}` });
    await client.createSecret({
      name: `under-${name}`,
      secretString: "sealed",
      kmsKeyId: `alias/${name}`,
    });
  }
  await client.disableKey({ keyId: "alias/disabled" });
  await client.scheduleKeyDeletion({ keyId: "alias/doomed", force: true });
  const nobody = {
    Version: "2012-10-17",
    Statement: {
      Effect: "Allow",
      Principal: { AWS: "arn:aws:iam::000000000000:user/nobody" },
      Action: "kms:*",
      Resource: "*",
    },
  };
  await client.putKeyPolicy({ keyId: "alias/closed", policy: JSON.stringify(nobody) });
}
