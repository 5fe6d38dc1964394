// Clients of other makes: that of Go, that of C with which Python, Ruby, PHP and C++ speak gRPC,
// and nghttp2, which keeps to HTTP/2 to the letter. Each does things that grpc-js never does.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { type Context, it } from "mocha";
import { packageFolder } from "../../../../src/base/package-folder.ts";
import { refuseCall } from "../../../../src/contract/errors/errors.ts";
import {
  describeOverServers,
  serveRegion,
  token,
  type FakeCall,
} from "../../../support/grpc-region.ts";
import { requireProgram } from "../../../support/private-server.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const method = "holdfast.v1.SecretsManager/GetSecretValue";
const proto = join(packageFolder(), "proto");

/** Gives a value of the length that the name says. */
const secretOfLength: FakeCall = (_operation, _caller, { secretId }: { secretId?: string }) => {
  const length = Number(secretId);
  if (Number.isNaN(length)) return Promise.reject(refuseCall("secret_not_found", {}));
  return Promise.resolve({ name: secretId, secretString: "é".repeat(length) });
};

describeOverServers("clients of other makes", () => {
  it("grpcurl: reads values long and short, and is refused with details", async function () {
    const grpcurl = programInPath(this, "grpcurl", {
      install: "micromamba create -y -p FOLDER -c conda-forge grpcurl, and have FOLDER/bin in PATH",
    });
    await using region = await serveRegion(secretOfLength);
    await using folder = await temporaryFolder();
    const ask = (secretId: string): Promise<Ended> =>
      run(grpcurl, [
        ...["-cacert", fileIn(folder.path, "ca.pem", region.ca), "-max-time", "20"],
        ...["-import-path", proto, "-proto", "holdfast/v1/secrets_manager.proto"],
        ...["-H", `authorization: Bearer ${token}`, "-d", JSON.stringify({ secret_id: secretId })],
        ...[region.endpoint, method],
      ]);

    for (const length of [1, 100_000]) {
      const { status, output, errors } = await ask(String(length));
      assert.equal(status, 0, errors);
      const { secretString } = JSON.parse(output) as { readonly secretString: string };
      assert.equal(secretString, "é".repeat(length));
    }
    const refused = await ask("nobody's");
    assert.match(refused.errors, /Code: NotFound[^]*google\.rpc\.ErrorInfo/);
  });

  it("grpcurl: lists, describes and calls every service by reflection alone", async function () {
    const grpcurl = programInPath(this, "grpcurl", { install: "see .ci/run" });
    await using region = await serveRegion(secretOfLength, { reflection: "on" });
    await using folder = await temporaryFolder();
    const ask = async (words: readonly string[], request?: object): Promise<string> => {
      const { status, output, errors } = await run(grpcurl, [
        ...["-cacert", fileIn(folder.path, "ca.pem", region.ca), "-max-time", "20"],
        ...["-H", `authorization: Bearer ${token}`],
        ...(request === undefined ? [] : ["-d", JSON.stringify(request)]),
        ...[region.endpoint, ...words],
      ]);
      assert.equal(status, 0, errors);
      return output;
    };

    assert.match(await ask(["list"]), /grpc\.health\.v1\.Health[^]*holdfast\.v1\.Watch/);
    assert.match(await ask(["describe"]), /rpc GetSecretValue \( \.holdfast\.v1\.GetSecretValue/);
    assert.match(
      await ask(["describe", "holdfast.v1.GetSecretValueRequest"]),
      /string secret_id = 1/,
    );
    assert.match(await ask(["grpc.health.v1.Health/Check"], {}), /"status": "NOT_SERVING"/);
    for (const request of [{ secret_id: "2" }, { secretId: "2" }]) {
      assert.deepEqual(JSON.parse(await ask([method], request)), { name: "2", secretString: "éé" });
    }
  });

  it("nghttp: gets its response without an HPACK table", async function () {
    const nghttp = programInPath(this, "nghttp", { install: "apt-get install nghttp2-client" });
    await using region = await serveRegion(secretOfLength);
    await using folder = await temporaryFolder();

    const { output } = await run(nghttp, [
      ...["-v", "-c", "0", "-m", "2", "-d", messageIn(folder.path, "20")],
      ...headers({ "content-type": "application/grpc", te: "trailers" }),
      ...headers({ authorization: `Bearer ${token}` }),
      `https://${region.endpoint}/${method}`,
    ]);

    assert.equal(output.match(/grpc-status: 0/g)?.length, 2, output);
    assert.doesNotMatch(output, /COMPRESSION_ERROR/);
  });

  it("grpcio: has hundreds of calls at once on one connection, with deadlines", async function () {
    const python = requireProgram(this, {
      places: ["/usr/bin/python3"],
      install: "apt-get install python3-grpcio",
    });
    await using region = await serveRegion(secretOfLength);
    await using folder = await temporaryFolder();
    const script = fileIn(folder.path, "call.py", manyCalls);

    const words = [
      script,
      region.endpoint,
      fileIn(folder.path, "ca.pem", region.ca),
      token,
      method,
    ];
    const { status, output, errors } = await run(python, words);

    assert.equal(status, 0, errors);
    assert.deepEqual(JSON.parse(output), { answered: 600, refused: ["NOT_FOUND"] });
  });

  it("h2load: has hundreds of calls answered on each of ten connections", async function () {
    const h2load = requireProgram(this, {
      places: ["/usr/bin/h2load"],
      install: "apt-get install nghttp2-client",
    });
    await using region = await serveRegion(secretOfLength);
    await using folder = await temporaryFolder();

    const { status, output } = await run(h2load, [
      ...["-n", "4000", "-c", "10", "-m", "50", "-d", messageIn(folder.path, "20")],
      ...headers({ "content-type": "application/grpc", te: "trailers" }),
      ...headers({ authorization: `Bearer ${token}` }),
      `https://${region.endpoint}/${method}`,
    ]);

    assert.equal(status, 0, output);
    assert.match(output, /4000 succeeded, 0 failed, 0 errored, 0 timeout/);
    assert.match(output, /status codes: 4000 2xx/);
  });
});

/** A channel of C's library, and answers that take more than one window. */
const manyCalls = `
import json, sys, grpc
endpoint, ca, token, method = sys.argv[1:]
credentials = grpc.ssl_channel_credentials(open(ca, "rb").read())
def varint(n):
    out = b""
    while n > 127: out, n = out + bytes([n & 127 | 128]), n >> 7
    return out + bytes([n])
def ask(secret): return b"\\x0a" + varint(len(secret)) + secret.encode()
with grpc.secure_channel(endpoint, credentials) as channel:
    call = channel.unary_unary("/" + method)
    def begin(secret):
        return call.future(ask(secret), timeout=30, metadata=[("authorization", "Bearer " + token)])
    lengths = [(at * 97) % 9000 + 1 for at in range(600)]
    calls = [(length, begin(str(length))) for length in lengths]
    answered = sum("é".encode() * length in each.result() for length, each in calls)
    refused = begin("nobody's").exception().code().name
    print(json.dumps({"answered": answered, "refused": [refused]}))
`;

interface Ended {
  readonly status: number | null;
  readonly output: string;
  readonly errors: string;
}

async function run(program: string, words: readonly string[]): Promise<Ended> {
  const child = spawn(program, words, { stdio: ["ignore", "pipe", "pipe"] });
  const ended = new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr)]);
  return { status: await ended, output, errors };
}

function programInPath(test: Context, name: string, { install }: { install: string }): string {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return requireProgram(test, { places: folders.map((folder) => join(folder, name)), install });
}

function fileIn(folder: string, name: string, content: string | Uint8Array): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

/** The body of a call: one message that has only the id of a secret. */
function messageIn(folder: string, secretId: string): string {
  const message = Uint8Array.of(0x0a, secretId.length, ...Buffer.from(secretId));
  const head = Uint8Array.of(0, 0, 0, 0, message.length);
  return fileIn(folder, "message", Buffer.concat([head, message]));
}

function headers(fields: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(fields).flatMap(([name, value]) => ["-H", `${name}: ${value}`]);
}
