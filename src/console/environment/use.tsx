// The lines that give a program a defined environment's variables, as the guides have them.
import Box from "@cloudscape-design/components/box";
import Modal from "@cloudscape-design/components/modal";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Tabs, { type TabsProps } from "@cloudscape-design/components/tabs";
import type { ReactNode } from "react";
import { commandLine } from "../../contract/commands/remedy.ts";
import { boto3Client, CopyCode } from "../values/sample-code.tsx";
import type { Session } from "../sign-in/session.ts";
import { useSession } from "../ui/holders.tsx";
import { Loaded } from "../ui/states.tsx";
import { Code } from "../values/view.tsx";

interface Sample {
  readonly label: string;
  /** What must be in place first. */
  readonly needs: string;
  readonly code: string;
}

function externalSecret(prefix: string): string {
  // Kubernetes allows fewer characters in a name than a folder may have.
  const words = prefix
    .toLowerCase()
    .slice(0, 63)
    .match(/[a-z\d]+/g);
  const name = words?.join("-") ?? "variables";
  return `apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: { name: "${name}" }
spec:
  refreshInterval: 5m
  secretStoreRef: { kind: SecretStore, name: holdfast }
  dataFrom:
    - extract: { key: "${prefix}" }
# In the pod's container:
#   envFrom: [{ secretRef: { name: "${name}" } }]`;
}

function workflow(prefix: string, grpcPort: number): string {
  return `name: Deploy
on: { push: { branches: [main] } }
permissions: { contents: read, id-token: write }
jobs:
  deploy:
    runs-on: self-hosted
    env: { HOLDFAST_ENDPOINT: "${location.hostname}:${grpcPort}", HOLDFAST_CA_FILE: holdfast-ca.pem }
    steps:
      - uses: actions/checkout@v5
      - run: |
          HOLDFAST_TOKEN=$(curl -sSf -H "Authorization: Bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" \\
            "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=holdfast" | node -p 'JSON.parse(fs.readFileSync(0)).value') \\
            ${commandLine("run", "./deploy.sh", { environment: prefix })}`;
}

function samplesOf(prefix: string, { region = "", grpcPort = 7400 }: Session): readonly Sample[] {
  return [
    {
      label: "Command line",
      needs: `Sign in once with "${commandLine("login", location.origin)}".`,
      code: commandLine("run", "your-program", { environment: prefix }),
    },
    {
      label: "Kubernetes",
      needs: "Set up the operator and its store first, as in the guide External Secrets Operator.",
      code: externalSecret(prefix),
    },
    {
      label: "GitHub Actions",
      needs:
        "Bind the repository and branch to a role, and commit this region's CA certificate, as in the guide Secrets in GitHub Actions and GitLab CI.",
      code: workflow(prefix, grpcPort),
    },
    {
      label: "AWS SDK",
      needs: "The SDK needs an access key or a role, and must trust this region's CA.",
      code: `import json
${boto3Client(region)}
variables = json.loads(client.get_secret_value(SecretId="${prefix}")["SecretString"])`,
    },
  ];
}

interface Props {
  /** Of a folder with a definition: AWS clients cannot read any other by its name. */
  readonly prefix: string;
  readonly onClose: () => void;
}

export function UseDialog({ prefix, onClose }: Props): ReactNode {
  const tabsOf = (session: Session): TabsProps.Tab[] =>
    samplesOf(prefix, session).map(({ label, needs, code }, index) => ({
      id: String(index),
      label,
      content: (
        <SpaceBetween size="s">
          <Box>{needs}</Box>
          <Code>{code}</Code>
          <CopyCode code={code} />
        </SpaceBetween>
      ),
    }));
  return (
    <Modal visible header="Use this environment" size="large" onDismiss={onClose}>
      <Box variant="p">
        A program needs read access to <span className="wrap mono">{prefix}</span> and, unless that
        is shared, to what it includes or uses.
      </Box>
      <Loaded query={useSession()}>{(session) => <Tabs tabs={tabsOf(session)} />}</Loaded>
    </Modal>
  );
}
