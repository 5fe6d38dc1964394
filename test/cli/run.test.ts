// The guards of `holdfast run` and `inject`. run.slow.test.ts has the rest.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "./dev-node.ts";
import { runHoldfast, type Run } from "./run-holdfast.ts";

describe("what holdfast run guards against", () => {
  const password = "s3cret-of-production";
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
    await node.client.createSecret({ name: "password", secretString: password });
  });

  after(() => node[Symbol.asyncDispose]());

  function holdfast(line: string, variables: Record<string, string> = {}): Promise<Run> {
    const environment = { ...node.environment, ...variables };
    return runHoldfast(line.split(" "), { environment, cwd: node.folder });
  }

  it("passes inherited variables on as text, and names those that look like references", async () => {
    const inherited = {
      TITLE: "Fix {{holdfast:password}}",
      MALFORMED: "{{holdfast:",
      ESCAPED: "{{!holdfast:password}}",
    };

    const { stdout, stderr } = await holdfast(
      "run --no-mask --from password -- printenv TITLE MALFORMED ESCAPED",
      inherited,
    );

    assert.equal(stdout, `${Object.values(inherited).join("\n")}\n`);
    assert.match(stderr, /^holdfast: .* TITLE, MALFORMED\. .*--resolve-inherited.*\n$/);
    assert.doesNotMatch(stderr, /Fix|password/);
  });
});
