import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
  builtInFunction,
  builtInFunctionNames,
} from "../../../../src/features/rotation/function-at.ts";
import { randomValue } from "../../../../src/features/rotation/functions/new-password.ts";
import type { RotationCall } from "../../../../src/features/rotation/functions/rotation-function.ts";
import { MemorySecrets } from "../../../support/memory-secrets.ts";

const steps = ["createSecret", "setSecret", "testSecret", "finishSecret"] as const;

function callWith(secrets: MemorySecrets, clientRequestToken = "v2"): RotationCall {
  const signal = new AbortController().signal;
  return { secretArn: secrets.arn, clientRequestToken, secrets, signal };
}

describe("a random value", () => {
  it("is another one after the four steps, and the old one is the previous", async () => {
    const secrets = new MemorySecrets("old");
    secrets.reserve("v2");

    for (const step of steps) await randomValue[step](callWith(secrets));

    assert.match(secrets.valueAt("AWSCURRENT") ?? "", /^[^/@"'\\:]{32}$/);
    assert.equal(secrets.valueAt("AWSPREVIOUS"), "old");
    assert.equal(secrets.valueAt("AWSPENDING"), undefined);
  });

  it("takes the place of the password alone in a JSON object that has one", async () => {
    const secrets = new MemorySecrets({ user: "app", password: "old", é: [1] });
    secrets.reserve("v2");

    await randomValue.createSecret(callWith(secrets));

    const { password, ...rest } = JSON.parse(secrets.valueAt("AWSPENDING") ?? "") as {
      password: string;
    };
    assert.equal(password.length, 32);
    assert.deepEqual(rest, { user: "app", é: [1] });
  });

  it("stays what it is when any step is called again, also after the end", async () => {
    const secrets = new MemorySecrets("old");
    secrets.reserve("v2");
    await randomValue.createSecret(callWith(secrets));
    const pending = secrets.valueAt("AWSPENDING");

    for (const step of [...steps, ...steps]) await randomValue[step](callWith(secrets));

    assert.equal(secrets.valueAt("AWSCURRENT"), pending);
    assert.equal(secrets.valueAt("AWSPREVIOUS"), "old");
  });

  it("is not made for a secret without a value, nor for a version that is not pending", async () => {
    const empty = new MemorySecrets();
    empty.reserve("v2");

    await assert.rejects(randomValue.createSecret(callWith(empty)), {
      failure: "misconfigured",
      message: /has no SecretString under AWSCURRENT/,
    });
    await assert.rejects(randomValue.createSecret(callWith(new MemorySecrets("old"), "v9")), {
      failure: "misconfigured",
      message: /Version v9 of the secret is not labelled AWSPENDING/,
    });
  });

  it("is not made once the call was called off", async () => {
    const secrets = new MemorySecrets("old");
    secrets.reserve("v2");
    const call = { ...callWith(secrets), signal: AbortSignal.abort() };

    await assert.rejects(randomValue.createSecret(call), { failure: "transport" });
    assert.equal(secrets.valueAt("AWSPENDING"), undefined);
  });
});

describe("built-in functions", () => {
  it("are found by their names, and by no other", () => {
    for (const name of builtInFunctionNames) assert.equal(builtInFunction(name)?.name, name);
    assert.equal(builtInFunction("constructor"), undefined);
  });
});
