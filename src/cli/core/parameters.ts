// A command's arguments and options as one list. The placeholder of each says what it names.
import { Argument, type Command, type Option } from "commander";

export interface Parameter {
  readonly declared: Argument | Option;
  /** Such as `secret` for `<secret...>`. */
  readonly kind: string;
  readonly values: readonly string[];
}

/** What each placeholder for someone may name. */
export const holderKinds: Readonly<Partial<Record<string, readonly string[]>>> = {
  principal: ["user", "role"],
  holder: ["user", "role", "group"],
  person: ["user", "role", "person"],
  who: ["user", "role", "group", "person", "provider group"],
};

export function placeholderOf(declared: Argument | Option): string {
  if (declared instanceof Argument) return declared.name();
  return /[<[](.*?)(?:\.\.\.)?[>\]]$/.exec(declared.flags)?.[1] ?? "";
}

/** With the values of the command line that was parsed last. */
export function parametersOf(command: Command): Parameter[] {
  const parameter = (declared: Argument | Option, value: unknown): Parameter => ({
    declared,
    kind: placeholderOf(declared),
    // A replica is a region with a key.
    values: [value]
      .flat()
      .map((each) => (each as { region?: unknown } | undefined)?.region ?? each)
      .filter((each) => typeof each === "string"),
  });
  return [
    ...command.registeredArguments.map((each, at) => parameter(each, command.processedArgs[at])),
    ...command.options.map((each) => parameter(each, command.getOptionValue(each.attributeName()))),
  ];
}

/** Such as alice or dana@example.com, without a kind. */
export function isBare(name: string): boolean {
  return /^[^/*]+$/.test(name) && !name.startsWith("arn:");
}

export function hasBareName(command: Command): boolean {
  return parametersOf(command).some(
    ({ kind, values }) => kind in holderKinds && values.some(isBare),
  );
}
