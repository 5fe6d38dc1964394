// What the forms ask for each kind of destination. The server validates the answers.
import type { Field } from "../ui/form.tsx";

interface Kind {
  readonly label: string;
  /** The parts are in the order in which `--to` has them. */
  readonly parts: readonly Field[];
  /** Whether the first part is the account that an administrator can allow. */
  readonly beginsWithAccount: boolean;
  /** The server takes the values of these fields with a space between them. */
  readonly credential: readonly Field[];
}

export const kinds = {
  github: {
    label: "GitHub Actions",
    parts: [
      { label: "Owner", placeholder: "acme" },
      { label: "Repository", placeholder: "shop" },
      {
        label: "GitHub environment",
        description: "Without one, a workflow on any branch can read the secrets.",
        placeholder: "production",
        optional: true,
      },
    ],
    beginsWithAccount: true,
    credential: [
      {
        label: "GitHub's token",
        description:
          "A fine-grained token for this repository. For a GitHub environment, it needs to read and write Environments. Otherwise, it needs to read and write Secrets and Variables.",
        kind: "password",
      },
    ],
  },
  vercel: {
    label: "Vercel",
    parts: [
      { label: "Team", placeholder: "acme" },
      { label: "Project", placeholder: "shop" },
      {
        label: "Target",
        choices: ["production", "preview", "development"].map((value) => ({ value, label: value })),
      },
    ],
    beginsWithAccount: true,
    credential: [
      {
        label: "Vercel's token",
        description:
          "An access token for this team, of a member who may change the target's environment variables.",
        kind: "password",
      },
    ],
  },
  aws: {
    label: "AWS Secrets Manager",
    parts: [
      { label: "Region", placeholder: "us-east-1" },
      {
        label: "Secret's name",
        description: "It holds all variables as one JSON object.",
        placeholder: "shop/prod",
      },
    ],
    beginsWithAccount: false,
    credential: [
      {
        label: "Access key ID",
        description:
          "On that secret, it needs CreateSecret, DescribeSecret, GetSecretValue, PutSecretValue, TagResource and UpdateSecretVersionStage.",
      },
      { label: "Secret access key", kind: "password" },
    ],
  },
} satisfies Record<string, Kind>;

export type KindName = keyof typeof kinds;

/** `destination` is that of a sync, or of an allowed entry. */
export function parseKind(destination = ""): KindName | undefined {
  return (Object.keys(kinds) as KindName[]).find((kind) => kind === destination.split(":")[0]);
}

/** Each kind has keys of its own, so that a credential is never sent to another kind's server. */
export function toFields(group: string, fields: readonly Field[]): Record<string, Field> {
  return Object.fromEntries(fields.map((field, at) => [`${group} ${at}`, field]));
}

/** Returns what was entered into the fields of `toFields`, without the empty ones. */
export function listEntered(group: string, values: Readonly<Record<string, string>>): string[] {
  return Object.entries(values)
    .filter(([key]) => key.startsWith(`${group} `))
    .map(([, value]) => value.trim())
    .filter(Boolean);
}
