// `holdfast access policy lint`. Stored policies are linted here and not by the region, so that a
// new release can check a region that still runs the previous one.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Option, type Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import type {
  LintPolicyOrder,
  NamedPolicyText,
  StoredPolicies,
} from "../../contract/local/offline-order.ts";
import { command } from "../core/command.ts";
import { allPages, clientOptionsOf, connect } from "../core/connection.ts";
import { isCallError, UsageError } from "../core/errors.ts";
import { runOffline } from "../local/subprocess.ts";

const kinds = ["identity", "resource", "session", "trust"];

interface LintOptions {
  readonly kind?: LintPolicyOrder["policyKind"];
  readonly stored?: true;
}

export const lintCommand = command(
  "access policy lint",
  "check policy files offline, or the stored policies; exits with 1 on a finding",
  "policy.json",
  "--stored",
)
  .argument("[file...]", "JSON policies; - is standard input")
  .addOption(
    new Option("--kind <kind>", "the policy type; inferred by default")
      .choices(kinds)
      .conflicts("stored"),
  )
  .option("--stored", "check the region's managed, inline, trust and key policies")
  .run(async (files: string[], { kind, stored }: LintOptions, self: Command) => {
    if ((files.length === 0) === (stored === undefined)) {
      throw new UsageError("Cannot tell which policies to lint: pass either files or --stored");
    }
    const order = { kind: "lint_policy", files, policyKind: kind } as const;
    await (stored === undefined ? runOffline(self, order) : lintStored(self, order));
  });

async function lintStored(self: Command, order: LintPolicyOrder): Promise<void> {
  using client = await connect(clientOptionsOf(self));
  // An unreachable region or a bad credential fails as in any other command.
  await client.whoAmI();
  const stored = await new PolicyReader(client).readAll();
  const folder = await mkdtemp(join(tmpdir(), "holdfast-lint-"));
  try {
    const storedFile = join(folder, "policies.json");
    await writeFile(storedFile, JSON.stringify(stored));
    await runOffline(self, { ...order, storedFile });
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Reads the policies in force, and continues past any call that fails. */
class PolicyReader {
  readonly #client: HoldfastClient;
  readonly #policies: NamedPolicyText[] = [];
  readonly #unread: StoredPolicies["unread"][number][] = [];

  constructor(client: HoldfastClient) {
    this.#client = client;
  }

  async readAll(): Promise<StoredPolicies> {
    await this.#attempt("the list of policies", () => this.#readManaged());
    await this.#attempt("the list of users and roles", () => this.#readPrincipals());
    await this.#attempt("the list of groups", () => this.#readGroups());
    await this.#attempt("the list of keys", () => this.#readKeys());
    return { policies: this.#policies, unread: this.#unread };
  }

  async #readManaged(): Promise<void> {
    const { policies } = await allPages("policies", (nextToken) =>
      this.#client.listPolicies({ nextToken }),
    );
    for (const { policyName = "" } of policies) await this.#readIdentityPolicy(policyName);
  }

  async #readPrincipals(): Promise<void> {
    const { principals } = await allPages("principals", (nextToken) =>
      this.#client.listPrincipals({ nextToken }),
    );
    for (const { principal = "", trustPolicy, ownPolicies } of principals) {
      this.#add(`trust policy of ${principal}`, "trust", trustPolicy);
      for (const policyName of ownPolicies) await this.#readIdentityPolicy(policyName, principal);
    }
  }

  async #readGroups(): Promise<void> {
    const { groups } = await allPages("groups", (nextToken) =>
      this.#client.listGroups({ nextToken }),
    );
    for (const { group, ownPolicies } of groups) {
      for (const policyName of ownPolicies) await this.#readIdentityPolicy(policyName, group);
    }
  }

  async #readKeys(): Promise<void> {
    const { keys } = await allPages(
      "keys",
      (marker) => this.#client.listKeys({ marker }),
      "nextMarker",
    );
    // The default key's policy is fixed, and never evaluated.
    for (const { keyId = "" } of keys.filter(({ keyManager }) => keyManager === "CUSTOMER")) {
      const name = `policy of key/${keyId}`;
      await this.#attempt(name, async () => {
        this.#add(name, "resource", (await this.#client.getKeyPolicy({ keyId })).policy);
      });
    }
  }

  async #readIdentityPolicy(policyName: string, holder?: string): Promise<void> {
    const name = `policy ${policyName}${holder === undefined ? "" : ` of ${holder}`}`;
    await this.#attempt(name, async () => {
      const { policyDocument } = await this.#client.describePolicy({ policyName, holder });
      this.#add(name, "identity", policyDocument);
    });
  }

  #add(name: string, kind: NamedPolicyText["kind"], text: string | undefined): void {
    if (text !== undefined) this.#policies.push({ name, kind, text });
  }

  async #attempt(name: string, read: () => Promise<void>): Promise<void> {
    try {
      await read();
    } catch (error) {
      if (!isCallError(error)) throw error;
      this.#unread.push({ name, message: error.message });
    }
  }
}
