// The pipelines for servers and subjects that the guide to CI, whose test runs them, does not have.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parse } from "yaml";
import {
  toGitHubWorkflow,
  toGitLabJob,
  type Server,
  type Trust,
} from "../../../src/features/grants/shared/pipeline-step.ts";

interface Workflow {
  readonly on: unknown;
  readonly permissions: object;
  readonly jobs: {
    readonly deploy: {
      env?: object;
      environment?: string;
      steps: { run?: string; env?: object }[];
    };
  };
}

const ca = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
const installer = { url: "https://127.0.0.1:7401" };
const server = { address: "127.0.0.1:7400", ca: undefined, region: undefined, installer };

function workflowFor(trust: Trust | undefined, changes: Partial<Server> = {}): Workflow {
  return parse(toGitHubWorkflow({ ...server, ...changes }, "shop/prod/", trust)) as Workflow;
}

describe("the workflow of a service token", () => {
  for (const [context, trigger] of [
    ["ref:refs/heads/1.0", { push: { branches: ["1.0"] } }],
    ["ref:refs/tags/v1", { push: { tags: ["v1"] } }],
    ["pull_request", "pull_request"],
  ] as const) {
    it(`starts a job whose subject ends with ${context}`, () => {
      assert.deepEqual(workflowFor({ subject: `repo:a/b:${context}` }).on, trigger);
    });
  }

  it("makes a preview for each pull request, if the token's folder holds previews", () => {
    const server = { address: "127.0.0.1:1", ca: undefined, region: undefined };
    const text = toGitHubWorkflow(server, "shop/previews/", { subject: "repo:a/b:pull_request" });

    assert.match(text, /env create shop\/previews\/\$\{\{ github.event.number }}\/ --include/);
  });

  it("names the GitHub environment of its subject", () => {
    assert.equal(
      workflowFor({ subject: "repo:a/b:environment:true" }).jobs.deploy.environment,
      "true",
    );
  });

  it("takes no expression from a subject", () => {
    const subject = 'repo:a/b:ref:refs/heads/${{ secrets.X }}":environment:${{ secrets.X }}';

    for (const write of [toGitHubWorkflow, toGitLabJob]) {
      assert.doesNotMatch(write(server, "shop/prod/", { subject }), /secrets\.X/);
    }
  });

  it("gives a stored credential to one step, and asks for no other token", () => {
    const { permissions, jobs } = workflowFor(undefined);

    assert.deepEqual(permissions, { contents: "read" });
    assert.deepEqual(jobs.deploy.steps.at(-1)?.env, {
      HOLDFAST_TOKEN: "${{ secrets.HOLDFAST_TOKEN }}",
    });
  });

  it("sets the endpoint and the CA itself if the installer is behind a proxy", () => {
    const { env, steps } = workflowFor({}, { address: "127.0.0.2:7400", ca }).jobs.deploy;

    assert.deepEqual(env, { HOLDFAST_ENDPOINT: "127.0.0.2:7400" });
    assert.match(steps[1]?.run ?? "", /^curl -fsSL https\S+ \| sh\n.*\nAAAA\n.*"\$GITHUB_ENV"\n$/s);
  });

  it("installs nothing if the server has no installer", () => {
    const { env, steps } = workflowFor({}, { installer: undefined }).jobs.deploy;

    assert.deepEqual(env, { HOLDFAST_ENDPOINT: "127.0.0.1:7400" });
    assert.deepEqual(steps.slice(1), [
      { run: "HOLDFAST_MASK=1 holdfast run -e shop/prod/ -- ./deploy.sh" },
    ]);
  });
});
