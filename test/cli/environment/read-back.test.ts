import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { CommandBench } from "../command-bench.ts";

describe("an import that reads back wrong in part", () => {
  for (const destination of ["-e p/", "--prefix p/"]) {
    it(`exits with 1 and names that part, with ${destination}`, async () => {
      let isWritten = false;
      const values: Record<string, string> = { "p/A": "first", "p/B": "damaged" };
      const versionId = "v".repeat(32);
      await using bench = await CommandBench.open((operation, request) => {
        if (operation === "ChangeSecrets") isWritten ||= !("dryRun" in request && request.dryRun);
        const secretList = Object.keys(isWritten ? values : {}).map((name) => {
          return { name, secretVersionsToStages: { [versionId]: ["AWSCURRENT"] } };
        });
        const { secretId: name = "" } = request;
        const value = { name, versionId, secretString: isWritten ? values[name] : "old" };
        const secrets = secretList.map((each) => ({ name: each.name, versionId }));
        const responses = {
          GetEnvironment: { folders: [{ prefix: "p/", secrets }] },
          ListSecrets: { secretList },
          CheckPermissions: { allowed: [true, true] },
          GetSecretValue: value,
        };
        return Promise.resolve(new Map(Object.entries(responses)).get(operation) ?? {});
      });

      const line = `import - --format env --yes --existing overwrite ${destination}`;
      const { exitCode, stdout } = await bench.holdfast(line, { stdin: "A=first\nB=second\n" });

      assert.match(stdout, /^(B does not read back|mismatch p\/B)/m);
      assert.doesNotMatch(stdout, /^(A does not|mismatch p\/A)/m);
      assert.equal(exitCode, 1);
    });
  }
});
