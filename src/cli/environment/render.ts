// Renders a template of `inject`, whose references name secrets or the variables of an environment.
import { noVariables } from "../run/listed-variables.ts";
import type { Command } from "commander";
import { Resolver } from "../../client/resolver.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { inFolder, ResolveError, type Template } from "../../contract/references.ts";
import { projectOverrides } from "../run/env-files.ts";
import { environmentOf } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import { applyOverrides, overridesOf } from "./show.ts";

interface Rendered {
  readonly content: Buffer;
  readonly expiryNotices: Iterable<string>;
}

export async function render(
  template: Template,
  requested: string | undefined,
  self: Command,
): Promise<Rendered> {
  const hasVariable = template.some(
    (part) => typeof part !== "string" && part.secretId.startsWith("./"),
  );
  if (hasVariable || requested !== undefined) return renderInEnvironment(template, requested, self);
  using client = await connect(clientOptionsOf(self));
  const resolver = new Resolver(client);
  return { content: await resolver.render(template), expiryNotices: resolver.expiryNotices };
}

/** With -e, `{{ holdfast:PORT }}` means `{{ holdfast:./PORT }}`. */
async function renderInEnvironment(
  template: Template,
  requested: string | undefined,
  self: Command,
): Promise<Rendered> {
  const environment = await environmentOf(requested);
  const files = projectOverrides(environment, { kind: "own", tokens: [] });
  using session = await openEnvironment({ ...environment, needs: {} }, "read", self);
  // A secret that the caller cannot see might override a variable.
  const [gap] = session.gaps();
  if (gap !== undefined) throw new ResolveError(gap);
  if (session.variables.size === 0) throw noVariables(environment);
  applyOverrides(session, overridesOf(files, session, self));
  const relative = template.map((part) => {
    if (typeof part === "string") return part;
    const [, start, name] = /^(\.\/)?([^/:]+)$/.exec(part.secretId) ?? [];
    if (name === undefined || (start ?? requested) === undefined) return part;
    // A reference with a key names a secret, whose keys are the variables.
    if (part.key === undefined) session.require(name);
    return { ...part, secretId: `./${name}` };
  });
  const { resolver, home } = session;
  const content = await resolver.render(inFolder(relative, home));
  return { content, expiryNotices: resolver.expiryNotices };
}
