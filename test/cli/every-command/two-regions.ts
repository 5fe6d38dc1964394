// Two linked regions with a few things of each kind, and the files that commands read.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { tablesOf } from "../../../src/core/feature/feature.ts";
import { recordsOf } from "../../../src/core/services/all-records.ts";
import type { RecordTable } from "../../../src/core/storage/codecs/record-table.ts";
import { features } from "../../../src/node/features.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { runHoldfast, type Run } from "../run-holdfast.ts";
import { serve, type Served } from "../../features/syncs/stand-ins/stand-in.ts";
import { VercelStandIn } from "../../features/syncs/stand-ins/vercel.ts";

const root = { AWS: "arn:aws:iam::000000000000:root" };
const read = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };

const files = {
  value: "a-value-that-is-long-enough",
  "app.env": "PORT=3000\nAPI_KEY=an-api-key-of-some-length\n",
  "changes.yaml": "- name: shop/applied\n  value: applied-value\n",
  "access.yaml":
    "- { principal: role/shop, action: secretsmanager:DeleteSecret, resource: a, expect: deny }",
  "policy.json": policyText(read),
  "resource.json": policyText({ ...read, Principal: root }),
  "trust.json": policyText({
    Effect: "Allow",
    Action: "sts:AssumeRole",
    Principal: { AWS: root.AWS.replace("root", "user/admin") },
  }),
  "key.json": policyText({ Effect: "Allow", Action: "kms:*", Resource: "*", Principal: root }),
};

const setUp = [
  "key create --alias alias/payments",
  "secret set shop/json user=shop password=a-long-password",
  "secret create shop/plain --value-file FILES/value",
  "access create user/alice",
  "access create role/deployer",
  "access create group/payments",
  "access policy put reader --file FILES/policy.json",
  "rotation function create rotate-db --url https://127.0.0.1:1/",
];

/** Background jobs write them on timers of their own, or every read does. */
const restless =
  /^(?:region-(?:cursor|announ|readiness)|usage|audit|last-|access-change|time-gaps|journal-(?:webhook|expiring|sync))/;

/** Without dates and nonces. The date of a provider counts, because a new one ends sessions. */
function textOf(table: string, record: object): string {
  const ignored =
    table === "identity-provider" ? [] : ["createdAt", "changedAt", "lastUsedDay", "sealedSecret"];
  return JSON.stringify(record, (key, value: unknown) =>
    ignored.includes(key) ? undefined : value,
  );
}

export class TwoRegions implements AsyncDisposable {
  readonly first: DevNode;
  readonly second: DevNode;
  readonly #vercel: Served;

  private constructor(first: DevNode, second: DevNode, vercel: Served) {
    this.#vercel = vercel;
    this.first = first;
    this.second = second;
  }

  static async start(): Promise<TwoRegions> {
    const first = await startDevNode();
    const second = await startDevNode({ region: "eu-west-1" });
    const standIn = new VercelStandIn();
    const vercel = await serve(standIn);
    const regions = new TwoRegions(first, second, vercel);
    const all = { ...files, "vercel.crt": vercel.ca, "vercel-token": standIn.credential };
    for (const [name, text] of Object.entries(all)) writeFileSync(join(first.folder, name), text);
    const token = (await first.holdfast("region invite")).trim();
    await second.holdfast(`region join ${token}`);
    await first.holdfast("region identities share eu-west-1");
    await second.holdfast("region identities follow us-east-1 --yes");
    for (const line of setUp) await regions.must(line);
    return regions;
  }

  wordsOf(line: string): string[] {
    return line
      .replace("VERCEL", this.#vercel.url)
      .replaceAll("FILES", this.first.folder)
      .trim()
      .split(" ");
  }

  run(words: readonly string[]): Promise<Run> {
    return runHoldfast(words, { environment: { ...this.first.environment, EDITOR: "false" } });
  }

  async must(line: string): Promise<void> {
    const { exitCode, stdout, stderr } = await this.run(this.wordsOf(line));
    assert.equal(exitCode, 0, `${line}: ${stdout}${stderr}`);
  }

  /** Undefined for a kind of name that has no ARN. */
  async arnOf(kind: string, name: string): Promise<string | undefined> {
    const { client } = this.first;
    const iam = "arn:aws:iam::000000000000:";
    if (kind === "secret") return (await client.describeSecret({ secretId: name })).arn;
    if (kind === "kms-key") return (await client.describeKey({ keyId: name })).keyMetadata?.arn;
    if (kind === "function") return `arn:aws:lambda:us-east-1:000000000000:function:${name}`;
    if (["policy", "role", "group"].includes(kind)) return `${iam}${kind}/${name}`;
    return /^(?:user|role|group)\//.test(name) ? `${iam}${name}` : undefined;
  }

  /** Every stored record, and each secret's versions and settings, as lines. */
  async state(): Promise<string[]> {
    const { view } = this.first.services.group;
    const lines: string[] = [];
    for (const table of tablesOf(features).filter(({ name }) => !restless.test(name))) {
      for await (const { id, content } of recordsOf(view, table.name)) {
        lines.push(
          `${table.name} ${id} ${textOf(table.name, (table as unknown as RecordTable<object>).decode(content))}`,
        );
      }
    }
    const request = { includePlannedDeletion: true, maxResults: 100 };
    for (const entry of (await this.first.client.listSecrets(request)).secretList) {
      const { lastAccessedDate: _read, lastChangedDate: _changed, ...rest } = entry;
      lines.push(JSON.stringify([rest, view.resourcePolicy(entry.name ?? "")]));
    }
    return lines;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.first[Symbol.asyncDispose]();
    await this.second[Symbol.asyncDispose]();
    await this.#vercel[Symbol.asyncDispose]();
  }
}
