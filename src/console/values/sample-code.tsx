// What the code samples for a secret and for an environment share.
import CopyToClipboard from "@cloudscape-design/components/copy-to-clipboard";
import type { ReactNode } from "react";

export function boto3Client(region: string): string {
  return `import boto3

client = boto3.client("secretsmanager", endpoint_url="${location.origin}", region_name="${region}")`;
}

export function CopyCode({ code }: { readonly code: string }): ReactNode {
  return (
    <CopyToClipboard
      textToCopy={code}
      copyButtonText="Copy"
      copySuccessText="Copied"
      copyErrorText="The browser did not allow copying"
    />
  );
}
