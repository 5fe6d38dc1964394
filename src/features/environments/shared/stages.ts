// The usual names of environments, in the order in which a change passes through them.

export const usualEnvironments = ["dev", "staging", "prod"];

/** Any other name comes before the last two. */
const stages = [/^(?:dev|development|local)$/, /^(?!stag|prod)/, /^stag/, /^prod/];

function stageOf(name: string): number {
  return stages.findIndex((stage) => stage.test(name));
}

export function byStage(one: string, other: string): number {
  return stageOf(one) - stageOf(other) || (one < other ? -1 : 1);
}

export function isDevelopment(name: string): boolean {
  return stageOf(name) === 0;
}

export function isUsualEnvironment(name: string): boolean {
  return stageOf(name) !== 1;
}

/** The `offline` of an application's environment of this name, when it is set up. */
export function defaultOffline(name: string): string | undefined {
  return isDevelopment(name) ? "7d" : undefined;
}
