// What a region without secrets opens on.
import Button from "@cloudscape-design/components/button";
import type { ReactNode } from "react";
import { href } from "../ui/links.ts";
import { Actions } from "../ui/page.tsx";
import { Empty } from "../ui/states.tsx";

export function FirstSecrets(): ReactNode {
  const actions = (
    <Actions>
      <Button variant="primary" href={href("/secrets/import")}>
        Import a .env file
      </Button>
      <Button href={href("/secrets/create")}>Create a secret</Button>
    </Actions>
  );
  return (
    <Empty title="Import your first secrets" action={actions}>
      Choose a .env file, and see the plan before anything is stored. For AWS Secrets Manager, Vault
      or Kubernetes, run <code>holdfast import --help</code>.
    </Empty>
  );
}
