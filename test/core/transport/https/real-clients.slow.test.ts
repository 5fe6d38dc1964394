// AWS clients of other makes against a whole node: boto3 and curl.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it, type Context } from "mocha";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import { HoldfastClient } from "../../../../src/client/client.ts";
import { grpcFace } from "../../../conformance/grpc-face.ts";
import {
  startWholeNode,
  untilServing,
  type WholeNode,
} from "../../../conformance/one-node-region.ts";
import { requireProgram } from "../../../support/private-server.ts";

const run = promisify(execFile);

/** Every request is signed for the same second, as calls in quick succession are. */
const boto3Calls = `
import json, sys, boto3, botocore.auth, botocore.config, botocore.exceptions
sign = botocore.auth.SigV4Auth._modify_request_before_signing
first = []
def in_one_second(self, request):
    first.append(request.context["timestamp"])
    request.context["timestamp"] = first[0]
    sign(self, request)
botocore.auth.SigV4Auth._modify_request_before_signing = in_one_second
def client(service, **more):
    config = botocore.config.Config(retries={"max_attempts": 0})
    return boto3.client(service, endpoint_url=sys.argv[1], config=config, **more)
def outcome(call, **request):
    try:
        call(**request)
        return "ok"
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
secrets = client("secretsmanager")
sts = client("sts", aws_access_key_id=sys.argv[2], aws_secret_access_key=sys.argv[3])
stranger = client("secretsmanager", aws_access_key_id="HFKA" + "B" * 16, aws_secret_access_key="x")
create = lambda: outcome(secrets.create_secret, Name="db", SecretString="a")
tag = lambda: outcome(secrets.tag_resource, SecretId="db", Tags=[{"Key": "a", "Value": "b"}])
delete = lambda: outcome(secrets.delete_secret, SecretId="db", ForceDeleteWithoutRecovery=True)
def unsupported(service, call):
    try:
        getattr(client(service), call)()
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"] + ": " + error.response["Error"]["Message"].split(",")[0]
print(json.dumps({
    "unsupported": [unsupported(*call) for call in [("lambda", "list_functions"),
        ("s3", "list_buckets"), ("ec2", "describe_vpcs"), ("sns", "list_topics"),
        ("route53", "list_hosted_zones"), ("dynamodb", "list_tables"), ("sts", "get_session_token")]],
    "repeated": [create(), tag(), tag(), delete(), create(), delete()],
    "afterwards": outcome(secrets.describe_secret, SecretId="db"),
    "stranger": outcome(stranger.list_secrets),
    "emptyLists": outcome(sts.assume_role, RoleArn="arn:aws:iam::000000000000:role/reader",
        RoleSessionName="run", Tags=[], PolicyArns=[], TransitiveTagKeys=[]),
}))
`;

describe("clients that work against AWS", () => {
  let whole: WholeNode;
  let client: HoldfastClient;

  before(async () => {
    whole = await startWholeNode();
    const access = { ca: whole.tls.cert, token: whole.credentials.token };
    await using face = grpcFace(whole.grpc, access);
    await untilServing(face);
    client = new HoldfastClient({ endpoints: [whole.grpc], ...access });
  });

  after(async () => {
    client[Symbol.dispose]();
    await whole[Symbol.asyncDispose]();
  });

  it("boto3: repeats writes, assumes a role with empty lists, and learns what is not supported", async function () {
    const python = requireProgram(this, {
      places: ["/usr/bin/python3"],
      install: "apt-get install python3-boto3",
    });
    const Principal = { AWS: "arn:aws:iam::000000000000:user/ci" };
    const Statement = { Effect: "Allow", Principal, Action: "sts:AssumeRole" };
    const trustPolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await client.createPrincipal({ principal: "user/ci" });
    const key = await client.createAccessKey({ principal: "user/ci" });
    await client.createPrincipal({ principal: "role/reader", trustPolicy });
    const env = {
      AWS_ACCESS_KEY_ID: whole.credentials.accessKeyId,
      AWS_SECRET_ACCESS_KEY: whole.credentials.secretAccessKey,
      AWS_DEFAULT_REGION: "us-east-1",
      AWS_CA_BUNDLE: join(whole.folder, "server.crt"),
      AWS_EC2_METADATA_DISABLED: "true",
      HOME: whole.folder,
    };

    const endpoint = `https://localhost:${whole.httpsPort}`;
    const words = [endpoint, key.accessKeyId ?? "", key.secretAccessKey ?? ""];
    const { stdout } = await run(python, ["-c", boto3Calls, ...words], { env });

    assert.deepEqual(JSON.parse(stdout), {
      unsupported: [
        "UnknownOperationException: lambda",
        "InvalidAction: s3",
        "InvalidAction: ec2",
        "InvalidAction: sns",
        "InvalidAction: route53",
        "UnknownOperationException: dynamodb",
        "InvalidAction: sts:GetSessionToken",
      ].map((start) => `${start} is not supported by Holdfast`),
      repeated: Array(6).fill("ok"),
      afterwards: "ResourceNotFoundException",
      stranger: "UnrecognizedClientException",
      emptyLists: "ok",
    });
  });

  /** Resolves with the status lines and the body. */
  async function curl(test: Context, host: string, words: readonly string[]): Promise<string> {
    const program = requireProgram(test, {
      places: ["/usr/bin/curl"],
      install: "apt-get install curl",
    });
    const { accessKeyId, secretAccessKey } = whole.credentials;
    const { stdout } = await run(program, [
      ...["-q", "-sSi", "--noproxy", "*", "--cacert", join(whole.folder, "server.crt")],
      ...["--aws-sigv4", "aws:amz:us-east-1:secretsmanager"],
      ...["--user", `${accessKeyId}:${secretAccessKey}`],
      ...["-H", "Content-Type: application/x-amz-json-1.1"],
      ...["-H", "X-Amz-Target: secretsmanager.GetRandomPassword"],
      ...["-d", '{"PasswordLength":8,"FieldOfALaterModel":1}', ...words],
      ...["--connect-to", "::127.0.0.1:", `https://${host}:${whole.httpsPort}/`],
    ]);
    return stdout;
  }

  it("curl: gets 100 for Expect, and then the response", async function () {
    const expect = ["-H", "Expect: 100-continue", "--expect100-timeout", "60"];

    const output = await curl(this, "localhost", expect);

    assert.match(output, /^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 200 [^]*"RandomPassword"/);
  });

  it("curl: may have a localized user agent, a host name with a final dot, and P-384", async function () {
    const output = await curl(this, "localhost.", ["-A", "Système/1", "--curves", "secp384r1"]);

    assert.match(output, /^HTTP\/1\.1 200 /);
  });

  it("registers a key set that also has keys which cannot verify a token", async () => {
    const [usable, unusable] = ["P-384", "secp256k1"].map((namedCurve) =>
      generateKeyPairSync("ec", { namedCurve }).publicKey.export({ format: "jwk" }),
    );
    const put = (keys: readonly unknown[]): Promise<unknown> =>
      client.putIdentityProvider({
        provider: "provider/ci",
        issuer: "https://tokens.example.com",
        audience: "holdfast",
        keys: JSON.stringify({ keys }),
      });

    await put([unusable, usable]);

    await assert.rejects(put([unusable]), /with a signing key/);
    await assert.rejects(put([usable, { kty: "oct", k: "AA" }]), /of public keys/);
  });

  it("words the deletion of a replicated secret as AWS does", () => {
    const facts = { name: "db", arn: "arn:db", regions: ["eu-west-1", "us-west-2"] };

    assert.equal(
      refuseCall("secret_has_replicas", facts).message,
      "You can't delete secret arn:db that still has replica regions [eu-west-1, us-west-2].",
    );
  });
});
