import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { inspect } from "node:util";
import { after, before, describe, it } from "mocha";
import assert from "node:assert/strict";
import { clientSettings, s3Client } from "../../../src/features/backups/s3-client.ts";
import { resolveS3Access, S3Store } from "../../../src/features/backups/s3-store.ts";
import { isFull } from "../../../src/features/backups/backup-store.ts";
import { closedPort } from "../../support/private-server.ts";
import { bucket, startS3Server, type S3Server } from "../../support/s3-server.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { sessionKey, startLoopbackAws } from "../../node/key-programs/loopback-aws.ts";

const mebibyte = 1024 * 1024;

describe("backups in a real S3-compatible bucket", () => {
  let s3: S3Server;
  let stop = (): PromiseLike<void> => Promise.resolve();
  before(async function () {
    s3 = await startS3Server(this);
    stop = () => s3[Symbol.asyncDispose]();
  });
  after(() => stop());

  const storeAt = (key: string, access = s3.access) => new S3Store({ bucket, key }, access);

  async function unfinished(prefix: string): Promise<readonly string[]> {
    const client = await s3Client(s3.access);
    const { Uploads = [] } = await client.listMultipartUploads({ Bucket: bucket, Prefix: prefix });
    return Uploads.map(({ Key = "" }) => Key);
  }

  it("stores, lists and removes under a prefix with awkward characters, and nothing beside it", async () => {
    const store = storeAt("a b/ü+&<'(x)%20");
    await store.write("one", Readable.from([Buffer.from("first")]));
    await store.write("deeper/two", Readable.from([Buffer.from("second")]));
    await storeAt("a b/ü+&<'(x)%20-other").write("three", Readable.from([Buffer.from("third")]));

    assert.deepEqual(await store.list(), ["one"]);
    assert.deepEqual(await store.folders(), ["deeper"]);
    assert.equal(String(await buffer(store.read("one"))), "first");
    await store.remove("one");
    await store.remove("one");
    assert.deepEqual(await store.list(), []);
    await assert.rejects(buffer(store.read("one")), /HTTP 404 NoSuchKey/);
  });

  it("uploads a large backup in parts, before the rest of it is made", async () => {
    const pieces = Array.from({ length: 17 }, () => randomBytes(mebibyte + 1));
    let midway: readonly string[] = [];
    async function* slowly(): AsyncGenerator<Uint8Array> {
      yield* pieces.slice(0, 10);
      midway = await unfinished("large/");
      yield* pieces.slice(10);
    }

    await storeAt("large").write("one", slowly());

    assert.deepEqual(midway, ["large/one"]);
    assert.ok((await buffer(storeAt("large").read("one"))).equals(Buffer.concat(pieces)));
  });

  it("leaves neither an object nor parts of a backup that fails midway", async () => {
    async function* failing(): AsyncGenerator<Uint8Array> {
      yield new Uint8Array(9 * mebibyte);
      throw new Error("the lead is lost");
    }

    await assert.rejects(storeAt("failed").write("one", failing()), /the lead is lost/);

    assert.deepEqual([await storeAt("failed").list(), await unfinished("failed/")], [[], []]);
  });

  it("gives up the uploads that a killed node left, and nobody else's", async () => {
    for (const key of ["left/ours", "left/theirs"]) {
      await (await s3Client(s3.access)).createMultipartUpload({ Bucket: bucket, Key: key });
    }

    await storeAt("left").removeUnfinished((name) => name === "ours");

    assert.deepEqual(await unfinished("left/"), ["left/theirs"]);
  });

  it("lists more objects than one page holds", async () => {
    const store = storeAt("many");
    const names = Array.from({ length: 1_010 }, (_, index) => String(index).padStart(4, "0"));
    for (let at = 0; at < names.length; at += 10) {
      await Promise.all(
        names.slice(at, at + 10).map((name) => store.write(name, Readable.from([]))),
      );
    }

    assert.deepEqual(await store.list(), names);
  });

  it("names an endpoint that ends in the bucket as the reason why nothing is listed", async () => {
    const store = storeAt("doubled", {
      ...s3.access,
      endpoint: new URL(bucket, s3.access.endpoint),
    });
    await store.write("one", Readable.from([Buffer.from("first")]));

    await assert.rejects(
      store.list(),
      /the endpoint ends in the bucket's name: remove "\/backups"/,
    );
  });

  it("says why it cannot, without the secret key", async () => {
    const wrong = storeAt("", { ...s3.access, secretAccessKey: "hunter2" });
    const endpoint = new URL(`http://127.0.0.1:${closedPort}`);

    await assert.rejects(wrong.list(), ({ message }: Error) => {
      assert.match(message, /^GET at http:\S+ failed: HTTP 403 SignatureDoesNotMatch/);
      return !message.includes("hunter2");
    });
    await assert.rejects(
      new S3Store({ bucket: "absent", key: "" }, s3.access).list(),
      /NoSuchBucket/,
    );
    await assert.rejects(storeAt("", { ...s3.access, endpoint }).list(), /ECONNREFUSED/);
  });
});

describe("a request to S3", () => {
  type Reply = readonly [status: number, body: string];
  const failure = (status: number, code: string): Reply => [
    status,
    `<Error><Code>${code}</Code></Error>\n`,
  ];
  const success = "<Result><UploadId>1</UploadId></Result>";

  /** Runs `use` against a server that sends `replies` in turn, then 200. Counts its requests. */
  async function requestsOf(
    replies: readonly Reply[],
    use: (store: S3Store) => Promise<unknown>,
  ): Promise<number> {
    let count = 0;
    await using server = createServer((request, response) => {
      const [status, body] = replies[count++] ?? [200, success];
      request
        .resume()
        .on("end", () =>
          response
            .writeHead(status, { location: "/moved", "last-modified": "2027-01-01T00:00:00Z" })
            .end(body),
        );
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const keys = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
    await use(new S3Store({ bucket, key: "" }, await resolveS3Access({ endpoint }, keys)));
    return count;
  }

  const write = (store: S3Store, size = 1) =>
    store.write("one", Readable.from([Buffer.alloc(size)]));

  for (const [status, code] of [
    [400, "RequestTimeout"],
    [400, "BadDigest"],
    [400, "Throttling"],
    [408, "OfAProxy"],
    [409, "OperationAborted"],
    [429, "TooManyRequests"],
    [503, "SlowDown"],
  ] as const) {
    it(`is repeated after ${status} ${code}`, async () => {
      assert.equal(await requestsOf([failure(status, code)], write), 2);
    });
  }

  it("is repeated when the completion of an upload fails after its status 200", async () => {
    const replies = [[200, success], [200, ""], failure(200, "InternalError")] as const;

    assert.equal(await requestsOf(replies, (store) => write(store, 8 * mebibyte)), 4);
  });

  it("asks for server-side encryption where an upload begins, and not for its parts", async () => {
    const seen: unknown[] = [];
    await using server = createServer((request, response) => {
      const header = "x-amz-server-side-encryption";
      seen.push([request.headers[header], request.headers[`${header}-aws-kms-key-id`]].join());
      request.resume().on("end", () => response.end(success));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const keys = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
    const access = await resolveS3Access({ endpoint, sseKmsKeyId: "alias/k" }, keys);

    for (const size of [1, 8 * mebibyte]) {
      await write(new S3Store({ bucket, key: "" }, access), size);
    }

    assert.deepEqual(seen, ["aws:kms,alias/k", "aws:kms,alias/k", ",", ","]);
  });

  it("suits other stores: path style, any region, MD5 as the only checksum, renewed keys", async () => {
    const seen: string[] = [];
    await using server = createServer((request, response) => {
      const { url, headers } = request;
      const checks = Object.keys(headers).filter((name) => /md5|checksum|expect|token/.test(name));
      const [, key, region] = /=(\w+)\/\d+\/([^/]+)/.exec(headers.authorization ?? "") ?? [];
      seen.push([url, ...checks, key, region].join(" "));
      request.resume().on("end", () => response.end());
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const access = {
      endpoint: new URL(`http://localhost:${(server.address() as AddressInfo).port}/s3`),
      region: "rack_1",
      ca: undefined,
      accessKeyId: "old",
      secretAccessKey: "s",
      expiration: new Date(0),
      renew: () => Promise.resolve({ accessKeyId: "new", secretAccessKey: "s" }),
    };

    await write(new S3Store({ bucket, key: "" }, access), 3 * mebibyte);

    assert.deepEqual(seen, ["/s3/backups/one content-md5 new rack_1"]);
    const renew = () => Promise.reject(new Error("STS is down"));
    const expiring = { ...access, renew, expiration: new Date(Date.now() + 240_000) };
    await write(new S3Store({ bucket, key: "" }, expiring));
    await assert.rejects(write(new S3Store({ bucket, key: "" }, { ...access, renew })), /STS/);
  });

  it("follows no redirect, limits a response, and keeps an echoed request out of its error", async () => {
    const echo = "<Error><Code>No</Code><Message>no</Message><Request>hunter2</Request></Error>";
    for (const [reply, expected] of [
      [[307, ""], /HTTP 307$/],
      [[403, "x".repeat(4 * mebibyte + 1)], /larger than/],
      [[403, echo], /HTTP 403 No: no$/],
      [[403, "<html><hr>hunter2"], /HTTP 403$/],
      [[200, "<html></html>"], /not a list of objects$/],
    ] as const) {
      await requestsOf([reply, reply, reply], (store) =>
        assert.rejects(
          store.list(),
          (error: Error) => expected.test(error.message) && !inspect(error).includes("hunter2"),
        ),
      );
    }
  });

  it("ignores the dates of a store that writes them in another format", async () => {
    const object = "<Key>a</Key><LastModified>2027-01-01 00:00</LastModified>";
    const listing = `<ListBucketResult><Contents>${object}</Contents></ListBucketResult>`;
    await requestsOf([[200, listing]], async (store) => {
      assert.deepEqual(await store.list(), ["a"]);
      assert.equal(String(await Readable.from(store.read("a")).toArray()), success);
    });
  });

  it("keeps the spaces in a listed key", async () => {
    const listing = "<ListBucketResult><Contents><Key> 01</Key></Contents></ListBucketResult>";
    await requestsOf([[200, listing]], async (store) => {
      assert.deepEqual(await store.list(), [" 01"]);
    });
  });

  it("is sent three times at most, and once if it is denied or the bucket is full", async () => {
    const attempts = (reply: Reply, expected: RegExp | typeof isFull) =>
      requestsOf([reply, reply, reply], (store) => assert.rejects(write(store), expected));

    assert.equal(await attempts(failure(400, "RequestTimeout"), /HTTP 400 RequestTimeout/), 3);
    assert.equal(await attempts(failure(403, "AccessDenied"), /HTTP 403 AccessDenied/), 1);
    assert.equal(await attempts(failure(403, "QuotaExceeded"), isFull), 1);
    assert.equal(await attempts(failure(507, "XMinioStorageFull"), isFull), 1);
  });
});

describe("the settings for S3", () => {
  it("come from the configuration, then the variables, then the shared credentials file", async () => {
    await using folder = await temporaryFolder();
    const credentialsFile = join(folder.path, ".aws/credentials");
    const home = { HOME: folder.path };
    const variables = { ...home, AWS_ACCESS_KEY_ID: "of-variable\n", AWS_SECRET_ACCESS_KEY: "s" };
    await assert.rejects(
      resolveS3Access({}, home),
      /No AWS credentials in the environment or the shared credentials file/,
    );
    mkdirSync(join(folder.path, ".aws"));
    writeFileSync(
      credentialsFile,
      "\uFEFF[default]\r\naws_access_key_id = of-file\r\naws_secret_access_key=s\r\n" +
        "[other]\naws_access_key_id=other\naws_secret_access_key=s\naws_session_token=t==\n",
    );

    assert.equal((await resolveS3Access({}, variables)).accessKeyId, "of-variable");
    assert.equal((await resolveS3Access({ credentialsFile }, variables)).accessKeyId, "of-file");
    assert.equal((await resolveS3Access({}, home)).accessKeyId, "of-file");
    const ofAdminEnv = { AWS_ACCESS_KEY_ID: "HFKAX", AWS_CA_BUNDLE: "ca", HOLDFAST_CA_FILE: "ca" };
    const beside = await resolveS3Access({}, { ...variables, ...ofAdminEnv });
    assert.deepEqual([beside.accessKeyId, beside.ca], ["of-file", undefined]);
    const other = await resolveS3Access({}, { ...home, AWS_PROFILE: "other", AWS_REGION: "eu-1" });
    assert.deepEqual([other.sessionToken, other.region], ["t==", "eu-1"]);
    await assert.rejects(
      resolveS3Access({}, { ...home, AWS_PROFILE: "x" }),
      /no access key for the profile "x"/,
    );
    await assert.rejects(resolveS3Access({ credentialsFile: folder.path }, home), /regular file/);
  });

  it("come from a profile of the config file, as AWS reads it", async () => {
    await using folder = await temporaryFolder();
    const AWS_CONFIG_FILE = join(folder.path, "config");
    writeFileSync(
      AWS_CONFIG_FILE,
      "[profile p] # ours\nregion = eu-2\nendpoint_url = http://127.0.0.1:9\n" +
        "aws_access_key_id = of-config ; rotated\naws_secret_access_key = s\n",
    );

    const access = await resolveS3Access(
      {},
      { HOME: folder.path, AWS_CONFIG_FILE, AWS_PROFILE: "p" },
    );

    assert.deepEqual(
      [access.accessKeyId, access.region, access.endpoint?.port],
      ["of-config", "eu-2", "9"],
    );
  });

  it("name a line of the profile that AWS's tools would read differently", async () => {
    await using folder = await temporaryFolder();
    const keys = (id: string) => `aws_access_key_id = ${id}\naws_secret_access_key = s\n`;
    const accessWith = (text: string) => {
      writeFileSync(join(folder.path, "keys"), `[default]\n${keys("user")}${text}`);
      return resolveS3Access({}, { HOME: folder.path, AWS_SHARED_CREDENTIALS_FILE: "~/keys" });
    };

    for (const text of [
      `[prod] (old)\n${keys("prod")}`,
      "[prod]# live",
      "region: eu-1",
      "  role_arn = r",
    ]) {
      await assert.rejects(accessWith(text), /disagree on line 4 of /, text);
    }
    const harmless = await accessWith("s3 =\n  max_bandwidth = 1\n[other] ; old\nregion: eu-1\n");
    assert.equal(harmless.accessKeyId, "user");
  });

  it("take a role's credentials, and an instance's only if the section says so", async () => {
    await using aws = await startLoopbackAws();
    await using folder = await temporaryFolder();
    const tokenFile = join(folder.path, "token");
    writeFileSync(tokenFile, "workload-token\n");
    const home = { HOME: folder.path };
    const role = {
      AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile,
      AWS_ROLE_ARN: "arn:aws:iam::1:role/node",
    };
    // AWS's providers read these from the process.
    const endpoints = { AWS_ENDPOINT_URL_STS: aws.url, AWS_EC2_METADATA_SERVICE_ENDPOINT: aws.url };
    Object.assign(process.env, endpoints);
    try {
      assert.equal(
        (await resolveS3Access({}, { ...home, ...role })).accessKeyId,
        sessionKey.accessKeyId,
      );
      assert.equal(
        (await resolveS3Access({ instanceRole: true }, home)).accessKeyId,
        sessionKey.accessKeyId,
      );
      await assert.rejects(resolveS3Access({}, home), /backup\.instanceRole/);
    } finally {
      for (const name of Object.keys(endpoints)) Reflect.deleteProperty(process.env, name);
    }
  });

  it("address Amazon S3 by the bucket's host name, unless the name has dots", async () => {
    // Only the SDK's rules are evaluated: nothing is sent.
    const keys = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
    const endpoint = `http://127.0.0.1:${closedPort}`;
    const { config } = await s3Client(await resolveS3Access({ endpoint }, keys));
    const { region, forcePathStyle } = clientSettings({ endpoint: undefined, region: "eu-west-1" });
    const at = (Bucket: string) =>
      config.endpointProvider({ Bucket, Region: region, ForcePathStyle: forcePathStyle }).url.href;

    assert.equal(at("vault"), "https://vault.s3.eu-west-1.amazonaws.com/");
    assert.equal(at("my.vault"), "https://s3.eu-west-1.amazonaws.com/my.vault");
  });
});
