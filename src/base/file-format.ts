// The format that a file's name states. The content never decides, because one line is valid in
// several formats with different values: `A=K\u00f6ln #1` is `Köln #1` only to Java.
import { TextError } from "./text.ts";

export interface NamedFormat {
  readonly format: "env" | "json" | "yaml" | "unsupported";
  readonly extension: string;
  readonly dialect?: "shell";
}

const formats: readonly (readonly [RegExp, Omit<NamedFormat, "extension">])[] = [
  [/^env$/, { format: "env" }],
  [/^(?:sh|bash|envrc)$/, { format: "env", dialect: "shell" }],
  [/^json$/, { format: "json" }],
  [/^ya?ml$/, { format: "yaml" }],
  [/^(?:properties|toml|ini|cnf|xml|plist|tfvars|tf|hcl|xcconfig)$/, { format: "unsupported" }],
  [/^(?:csv|tsv|jsonc|json5|zsh|fish|ps1|bat|cmd|py|rb|php|js|ts)$/, { format: "unsupported" }],
];

/** The last known extension counts, as in `.env.local`, `env.toml` and `app.ini.example`. */
export function formatOfFile(file: string): NamedFormat | undefined {
  const [stem, ...extensions] = file
    .slice(file.lastIndexOf("/") + 1)
    .toLowerCase()
    .split(".");
  for (const extension of [...extensions.reverse(), ...(stem === "env" ? [stem] : [])]) {
    const [, named] = formats.find(([pattern]) => pattern.test(extension)) ?? [];
    if (named !== undefined) return { ...named, extension };
  }
  return undefined;
}

/** For a reader of .env files alone. Returns the dialect that the name states, or throws. */
export function requireDotenvName(file: string): NamedFormat["dialect"] {
  const named = formatOfFile(file);
  if (named === undefined || named.format === "env") return named?.dialect;
  if (named.format === "unsupported") throw unsupportedFormat(named);
  throw new TextError(
    `it is a .${named.extension} file, not a .env file; the command "import" reads it`,
  );
}

export function unsupportedFormat({ extension }: NamedFormat): TextError {
  return new TextError(
    `it is a .${extension} file, which Holdfast does not read; convert it to JSON with a parser for that format, and import the JSON`,
  );
}
