// AWS STS on the same address: what is asked, and what is answered, in the words of its Query API.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { epochMs } from "../../../../src/base/ids.ts";
import { signedRequest, wireBytes } from "./signed-request.ts";
import { openEndpoint, type TestEndpoint } from "./test-endpoint.ts";
import type { PublicOperationName } from "../../../../src/contract/operations.ts";

const answers: Partial<Record<PublicOperationName, object>> = {
  AssumeRole: {
    accessKeyId: "ASIAAAAAAAAAAAAAAAAA",
    secretAccessKey: "secret+/",
    sessionToken: "token",
    expiresDate: epochMs(Date.UTC(2026, 10, 22, 4, 15, 42, 250)),
    assumedRoleArn: "arn:aws:sts::000000000000:assumed-role/reader/run",
    assumedRoleId: "AROAAAAAAAAAAAAAAAAA:run",
  },
  WhoAmI: { arn: "arn:aws:iam::000000000000:user/<a&b>", account: "000000000000" },
};

let endpoint: TestEndpoint;
before(async () => {
  endpoint = await openEndpoint({
    call: async (operation) => answers[operation] ?? {},
  });
});
after(() => endpoint[Symbol.asyncDispose]());

interface Answer {
  readonly http: string;
  readonly body: string;
}

async function ask(body: string, service = "sts", on = endpoint): Promise<Answer> {
  const headers = { "content-type": "application/x-www-form-urlencoded; charset=utf-8" };
  const request = await signedRequest({ body, service, headers, target: "left out" });
  const text = await on.send(wireBytes(request));
  const [head = "", answered = ""] = text.split("\r\n\r\n");
  return { http: head.split(" ")[1] ?? "", body: answered };
}

function codeOf({ http, body }: Answer): readonly (string | undefined)[] {
  return [http, /<Code>(.*)<\/Code>/.exec(body)?.[1]];
}

describe("the face of AWS STS", () => {
  it("hands on AssumeRole, and tells the credentials", async () => {
    const query = new URLSearchParams({
      Action: "AssumeRole",
      Version: "2011-06-15",
      RoleArn: "role/reader",
      RoleSessionName: "run",
      DurationSeconds: "900",
      ExternalId: "x 1",
      Policy: "{}",
      "PolicyArns.member.1.arn": "limit",
      SourceIdentity: "alice",
      "TransitiveTagKeys.member.1": "team",
      "Tags.member.1.Key": "team",
      "Tags.member.1.Value": "red",
    });
    const { http, body } = await ask(query.toString());

    assert.deepEqual(endpoint.calls.at(-1)?.draft, {
      role: "role/reader",
      sessionName: "run",
      durationSeconds: 900,
      externalId: "x 1",
      policy: "{}",
      policyArns: ["limit"],
      sourceIdentity: "alice",
      transitiveTagKeys: ["team"],
      tags: [{ key: "team", value: "red" }],
    });
    assert.equal(http, "200");
    assert.equal(
      body,
      '<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult>' +
        "<Credentials><AccessKeyId>ASIAAAAAAAAAAAAAAAAA</AccessKeyId>" +
        "<SecretAccessKey>secret+/</SecretAccessKey><SessionToken>token</SessionToken>" +
        "<Expiration>2026-11-22T04:15:42Z</Expiration></Credentials><AssumedRoleUser>" +
        "<AssumedRoleId>AROAAAAAAAAAAAAAAAAA:run</AssumedRoleId>" +
        "<Arn>arn:aws:sts::000000000000:assumed-role/reader/run</Arn></AssumedRoleUser>" +
        "<SessionTokenSize>5</SessionTokenSize></AssumeRoleResult><ResponseMetadata>" +
        "<RequestId>00000000-0000-4000-8000-000000000001</RequestId></ResponseMetadata>" +
        "</AssumeRoleResponse>",
    );
  });

  it("takes an empty list as none", async () => {
    const lists = "Tags=&PolicyArns=&TransitiveTagKeys=&ProvidedContexts=";

    const { http } = await ask(
      `Action=AssumeRole&RoleArn=role/reader&RoleSessionName=run&${lists}`,
    );

    assert.equal(http, "200");
  });

  it("says who somebody is, whatever is in the name", async () => {
    const { body } = await ask("Action=GetCallerIdentity&Version=2011-06-15");

    assert.match(body, /<Arn>arn:aws:iam::000000000000:user\/&lt;a&amp;b&gt;<\/Arn>/);
    assert.match(body, /<UserId>000000000000<\/UserId><Account>000000000000<\/Account>/);
  });

  it("refuses what it does not know, for it might have been a limit", async () => {
    const role = "Action=AssumeRole&RoleArn=role/reader&RoleSessionName=run";
    const before = endpoint.calls.length;
    for (const [body, expected] of [
      [`${role}&SerialNumber=x`, "ValidationError"],
      [`${role}&PolicyArns=x`, "ValidationError"],
      [`${role}&RoleArn=role/other`, "ValidationError"],
      [`${role}&DurationSeconds=1e3`, "ValidationError"],
      [`${role}&Tags.member.2.Key=a`, "ValidationError"],
      ["Action=GetCallerIdentity&a=b", "ValidationError"],
      ["Action=GetSessionToken", "InvalidAction"],
      ["", "InvalidAction"],
    ] as const) {
      assert.deepEqual(codeOf(await ask(body)), ["400", expected], body);
    }
    assert.equal(endpoint.calls.length, before);
  });

  it("takes signatures for STS only", async () => {
    const answer = await ask("Action=GetCallerIdentity", "secretsmanager");

    assert.deepEqual(codeOf(answer), ["403", "SignatureDoesNotMatch"]);
  });

  it("says in its own words what was refused, and nothing of what went wrong", async () => {
    const facts = { principal: "a", action: "sts:AssumeRole", resource: "b\u0001" };
    const errors = [refuseCall("access_denied", facts), new Error("secret")];
    await using failing = await openEndpoint({
      call: () => Promise.reject(errors.shift() ?? new Error("there is no other")),
    });
    const denied = await ask("Action=GetCallerIdentity", "sts", failing);
    const failed = await ask("Action=GetCallerIdentity", "sts", failing);

    assert.deepEqual(codeOf(denied), ["403", "AccessDenied"]);
    assert.ok(!denied.body.includes("\u0001"));
    assert.deepEqual(codeOf(failed), ["500", "InternalFailure"]);
    assert.ok(!failed.body.includes("secret"));
  });
});
