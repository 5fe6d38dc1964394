// Holds the stand-ins, and their requests, to the makers' own descriptions of their APIs.
// Those packages are too large to be dependencies, so `.ci/run` installs them.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import type { Context } from "mocha";
import { requireProgram } from "../../../support/private-server.ts";
import { GitHubStandIn } from "./github.ts";
import type { Check, Request } from "./stand-in.ts";
import { VercelStandIn } from "./vercel.ts";

const folder = "/opt/api-descriptions";

export interface Described<StandIn> {
  readonly standIn: StandIn;
  readonly check: Check;
}

function requirePackage(test: Pick<Context, "skip">, name: string): string {
  return requireProgram(test, {
    places: [`${folder}/node_modules/${name}`],
    install: `run the "npm install" of .ci/run, which fills ${folder}`,
  });
}

/** Returns the parameters if the path fits a template such as /repos/{owner}. */
function matchPath(template: string, path: string): Record<string, string> | undefined {
  const match = new RegExp(`^${template.replaceAll(/\{(\w+)\}/g, "(?<$1>[^/]+)")}$`).exec(path);
  return match ? { ...match.groups } : undefined;
}

function parseBody({ body, headers }: Request): unknown {
  if (body === "") return undefined;
  assert.match(String(headers["content-type"]), /^application\/json/);
  return JSON.parse(body);
}

interface Payload {
  readonly content?: { readonly "application/json": { readonly schema: object } };
}

interface Parameter {
  readonly $ref?: string;
  readonly name?: string;
  readonly in?: string;
}

interface Operation {
  readonly parameters: readonly Parameter[];
  readonly requestBody?: Payload;
  readonly responses: Readonly<Record<number, Payload>>;
}

interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: {
    readonly schemas: object;
    readonly parameters: Readonly<Record<string, Parameter>>;
    readonly examples: Readonly<Record<string, { readonly value: object }>>;
  };
}

interface Ajv {
  validate(schema: object, value: unknown): boolean;
  errorsText(): string;
}

export function describeGitHub(test: Pick<Context, "skip">): Described<GitHubStandIn> {
  const load = createRequire(import.meta.url);
  const file = `${requirePackage(test, "@octokit/openapi")}/generated/api.github.com.json`;
  const { paths, components } = load(file) as OpenApi;
  const Validator = load(requirePackage(test, "ajv")) as new (options: object) => Ajv;
  const formats = { "date-time": /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/ };
  const ajv = new Validator({ strict: false, validateSchema: false, logger: false, formats });
  const { schemas } = components;
  const rooted = new Map<object, object>();
  const validate = (what: string, payload: Payload | undefined, value: unknown): void => {
    const schema = payload?.content?.["application/json"].schema;
    if (schema === undefined) {
      assert.equal(value, undefined, `${what} must have no body`);
      return;
    }
    // Ajv compiles a schema once for each object, and finds a reference only within that object.
    const root = rooted.get(schema) ?? { ...schema, components: { schemas } };
    rooted.set(schema, root);
    assert.ok(ajv.validate(root, value), `${what}: ${ajv.errorsText()}`);
  };

  const check: Check = (request, { status, json }) => {
    const path = request.url.pathname.replace(/^\/api\/v3/, "");
    const what = `${request.method} ${path}`;
    // The description has a literal path, such as that of the public key, before a template.
    const [, methods] = Object.entries(paths).find(([each]) => matchPath(each, path)) ?? [];
    const operation = methods?.[request.method.toLowerCase()];
    assert.ok(operation, `GitHub has no ${what}`);
    const parameters = operation.parameters.map(
      (each) => components.parameters[each.$ref?.split("/").at(-1) ?? ""] ?? each,
    );
    for (const name of request.url.searchParams.keys()) {
      const isKnown = parameters.some((each) => each.in === "query" && each.name === name);
      assert.ok(isKnown, `${what} has no parameter ${name}`);
    }
    validate(`The request ${what}`, operation.requestBody, parseBody(request));
    // The description lists no errors for these calls, so they are held to its general format.
    const general = { content: { "application/json": { schema: basicError } } };
    const response = status >= 400 ? general : operation.responses[status];
    assert.ok(response, `${what} never has the status ${status}`);
    validate(`The response to ${what}`, response, json);
  };

  const standIn = new GitHubStandIn();
  // The example's related repositories are optional, and lack fields that the schema requires.
  const related = { parent: undefined, source: undefined, template_repository: undefined };
  const example = components.examples["full-repository-default-response"]?.value;
  standIn.repository = { language: null, ...example, ...related };
  return { standIn, check };
}

const basicError = { $ref: "#/components/schemas/basic-error" };

interface Schema {
  parse(value: unknown): Record<string, unknown>;
}

/** Each has its route, its status, its name in the SDK, and the modules of its two schemas. */
const vercelCalls = [
  ["GET /v9/projects/{idOrName}", 200, "GetProject", "getprojecthas2", "getprojectresponsebody"],
  ["GET /v10/projects/{idOrName}/env", 200, "FilterProjectEnvs", "filterprojectenvsop"],
  ["GET /v1/env", 200, "ListSharedEnvVariable", "listsharedenvvariableop"],
  ["POST /v10/projects/{idOrName}/env", 201, "CreateProjectEnv", "createprojectenvop"],
  ["PATCH /v9/projects/{idOrName}/env/{id}", 200, "EditProjectEnv", "editprojectenvop"],
  ["DELETE /v9/projects/{idOrName}/env/{id}", 200, "RemoveProjectEnv", "removeprojectenvop"],
] as const;

export async function describeVercel(
  test: Pick<Context, "skip">,
): Promise<Described<VercelStandIn>> {
  const sdk = pathToFileURL(requirePackage(test, "@vercel/sdk")).href;
  const load = async <Export>(module: string, name: string): Promise<Export> => {
    const exports = (await import(`${sdk}/esm/${module}.js`)) as Record<string, Export>;
    return exports[name] ?? assert.fail(`The SDK has no ${name}`);
  };
  type Count = () => { end(): number };
  const countGuesses = await load<Count>("types/unrecognized", "startCountingUnrecognized");
  const calls = await Promise.all(
    vercelCalls.map(async ([route, status, name, ofRequest, ofResponse]) => ({
      route,
      status,
      request: await load<Schema>(`models/${ofRequest}`, `${name}Request$outboundSchema`),
      response: await load<Schema>(
        `models/${ofResponse ?? ofRequest}`,
        `${name}ResponseBody$inboundSchema`,
      ),
    })),
  );

  const check: Check = (request, { status, json }) => {
    const what = `${request.method} ${request.url.pathname}`;
    const call = calls.find(({ route }) => matchPath(route, what));
    assert.ok(call, `Vercel has no ${what}`);
    const fields = {
      ...matchPath(call.route, what),
      ...Object.fromEntries(request.url.searchParams),
    };
    const requestBody = parseBody(request);
    // The SDK drops a field that it does not know, so its result must equal the request.
    const {
      RequestBody,
      requestBody: kept,
      ...known
    } = call.request.parse({ ...fields, requestBody });
    const sent = [known, RequestBody ?? kept];
    assert.deepEqual(sent, [fields, requestBody], `${what} has an unknown field`);
    // The SDK has no schemas for errors.
    if (status >= 400) return;
    assert.equal(status, call.status, `${what} never has the status ${status}`);
    // The SDK converts a field of the wrong type and fills in a missing one, but it counts them.
    const guesses = countGuesses();
    call.response.parse(json);
    assert.equal(guesses.end(), 0, `The response to ${what} has a wrong or missing field`);
  };

  const standIn = new VercelStandIn();
  const resourceConfig = { functionDefaultRegions: [] };
  standIn.project = {
    alias: [],
    defaultResourceConfig: resourceConfig,
    deploymentExpiration: {},
    directoryListing: false,
    nodeVersion: "22.x",
    resourceConfig,
  };
  return { standIn, check };
}
