// Code that reads this secret. A name has no character that needs escaping within quotes.
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import SegmentedControl from "@cloudscape-design/components/segmented-control";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import { boto3Client, CopyCode } from "../values/sample-code.tsx";
import { Code } from "../values/view.tsx";
import type { Secret, SecretProps } from "./secret.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

function samplesOf({ name, region }: Secret): Readonly<Record<string, string>> {
  const endpoint = location.origin;
  return {
    Shell: `${commandLine("secret get", name, { valueOnly: true })}

# Or start a program with it in its environment:
${commandLine("run", "your-program", { from: name })}`,
    "Node.js": `import { HoldfastClient, optionsFromEnvironment } from "holdfast/client";

const client = new HoldfastClient(optionsFromEnvironment(process.env));
const { secretString } = await client.getSecretValue({ secretId: "${name}" });
client.close();`,
    Python: `${boto3Client(region)}
secret = client.get_secret_value(SecretId="${name}")["SecretString"]`,
    Go: `cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion("${region}"))
if err != nil {
    return err
}
client := secretsmanager.NewFromConfig(cfg, func(o *secretsmanager.Options) {
    o.BaseEndpoint = aws.String("${endpoint}")
})
secret, err := client.GetSecretValue(ctx, &secretsmanager.GetSecretValueInput{
    SecretId: aws.String("${name}"),
})`,
    Java: `SecretsManagerClient client = SecretsManagerClient.builder()
    .endpointOverride(URI.create("${endpoint}"))
    .region(Region.of("${region}"))
    .build();
String secret = client.getSecretValue(request -> request.secretId("${name}")).secretString();`,
    "AWS CLI": `aws secretsmanager get-secret-value --secret-id='${name}' \\
  --endpoint-url ${endpoint} --region ${region} \\
  --query SecretString --output text`,
  };
}

export function CodeTab({ secret }: SecretProps): ReactNode {
  const [language, setLanguage] = useState("Shell");
  const samples = samplesOf(secret);
  const code = samples[language] ?? "";
  const description =
    "The Holdfast tools need a token, and the AWS SDKs an access key. Both must trust this region's CA.";
  return (
    <Container
      header={
        <Header actions={<CopyCode code={code} />} description={description}>
          Code to read it
        </Header>
      }
    >
      <SpaceBetween size="m">
        <SegmentedControl
          label="Language"
          selectedId={language}
          options={Object.keys(samples).map((id) => ({ id, text: id }))}
          onChange={({ detail }) => {
            setLanguage(detail.selectedId);
          }}
        />
        <Code>{code}</Code>
      </SpaceBetween>
    </Container>
  );
}
