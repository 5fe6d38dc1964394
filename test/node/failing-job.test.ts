import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { defineFeature, type NodeParts } from "../../src/core/feature/feature.ts";
import type { LogFields } from "../../src/core/observability/log.ts";
import { BackgroundJob } from "../../src/core/services/background-job.ts";
import { features } from "../../src/node/features.ts";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { problemsIn } from "../core/health/drill.ts";
import { MovableClock } from "../support/movable-clock.ts";
import { quietHost } from "../support/node-host.ts";
import { eventually, until } from "../support/waiting.ts";
import { jobTable, listJobKinds } from "./job-table.ts";

describe("a node with a faulty job", () => {
  const clock = new MovableClock();
  const logged: (LogFields | undefined)[] = [];
  let work = (): Promise<void> => Promise.resolve();
  let poll = (): void => undefined;
  let node: DevNode;

  const faulty = defineFeature({
    name: "faulty",
    dependents: {},
    start(parts: NodeParts) {
      const round = (): Promise<number> => work().then(() => 1_000);
      const job = new BackgroundJob(parts, { name: "faulty", round, retryMs: 1_000 });
      return {
        poll: () => {
          poll();
        },
        close: () => job.close(),
      };
    },
  });

  before(async () => {
    const error = (_sentence: string, fields?: LogFields): void => void logged.push(fields);
    const log = { ...quietHost.log, error };
    node = await startDevNode({ clock, log, features: [...features, faulty] });
  });
  after(() => node[Symbol.asyncDispose]());

  async function untilDoctorSays(expected: RegExp): Promise<void> {
    let said = "";
    await eventually(
      async () => {
        clock.advance(1_000);
        said = problemsIn((await node.client.checkHealth({})).findings, "leader/jobs");
        return expected.test(said);
      },
      () => said,
    );
  }

  async function assertServes(name: string): Promise<void> {
    await node.client.createSecret({ name, secretString: "kept" });
    assert.equal((await node.client.getSecretValue({ secretId: name })).secretString, "kept");
  }

  it("has no other job than those of the table", async () => {
    const kinds = listJobKinds((await node.client.status()).jobs);

    assert.deepEqual(
      kinds.filter((kind) => !(kind in jobTable)),
      ["faulty"],
    );
  });

  it("serves while the job throws, and reports an error until it recovers", async () => {
    work = () => Promise.reject(new TypeError("hunter2"));

    await untilDoctorSays(/^error: \S+: The background job "faulty" fails\. .* log shows where/);
    await assertServes("during/failure");
    assert.ok(logged.some((fields) => fields?.reason === "faulty"));

    work = () => Promise.resolve();
    await untilDoctorSays(/^$/);
  });

  it("serves while the job hangs, and warns after an hour", async () => {
    const hang = Promise.withResolvers<undefined>();
    const begun = Promise.withResolvers<undefined>();
    work = () => (begun.resolve(undefined), hang.promise);
    clock.advance(1_000);
    await begun.promise;

    clock.advance(3_600_000);
    await untilDoctorSays(/^warning: \S+: The background job "faulty" has not finished a run/);
    await assertServes("during/hang");

    hang.resolve(undefined);
    await untilDoctorSays(/^$/);
  });

  it("applies entries while a feature throws at each of them", async () => {
    poll = () => {
      throw new TypeError("hunter2");
    };

    await assertServes("during/poll");

    await until("it is logged", () => logged.some((fields) => fields?.reason === "poll"));
    await untilDoctorSays(/The background job "poll" fails/);
    poll = () => undefined;
  });
});
