// Scan: which secrets are in a pasted text. The text is matched here, and no request depends on it.
import Button from "@cloudscape-design/components/button";
import FormField from "@cloudscape-design/components/form-field";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Textarea from "@cloudscape-design/components/textarea";
import { useEffect, useRef, useState, type ReactNode } from "react";
import { describeGaps, prefixForm } from "../../features/scan/shared/load-values.ts";
import { leftOutNote } from "../../contract/sensitive.ts";
import { useCan } from "../ui/can.ts";
import { IncludePlain, TextField } from "../ui/fields.tsx";
import { secretPath } from "../ui/links.ts";
import { Actions, Page, PermittedPage } from "../ui/page.tsx";
import { ListPanel, Panel } from "../ui/panels.tsx";
import { PageLink } from "../ui/text.tsx";
import { ErrorAlert } from "../ui/states.tsx";
import { VerdictAlert } from "../ui/verdict.tsx";
import { scanText, type Result } from "./scan-text.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const maxCharacters = 1_000_000;

export function Screen(): ReactNode {
  return (
    <PermittedPage title="Scan" if={useCan("ListSecrets")} to="list secrets">
      <Scan />
    </PermittedPage>
  );
}

interface State {
  /** While the scan runs: how many secrets it has read. */
  readonly progress?: number;
  readonly result?: Result;
  readonly error?: unknown;
}

function Scan(): ReactNode {
  const [text, setText] = useState("");
  const [prefix, setPrefix] = useState("");
  const [includePlain, setIncludePlain] = useState(false);
  const [{ progress, result, error }, setState] = useState<State>({});
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);
  const reset = (): void => {
    running.current?.abort();
    setState({});
  };
  const start = async (): Promise<void> => {
    const { signal } = (running.current = new AbortController());
    setState({ progress: 0 });
    try {
      const onProgress = (count: number): void => {
        setState({ progress: count });
      };
      setState({ result: await scanText(text, { prefix, includePlain, signal, onProgress }) });
      setText("");
    } catch (failure) {
      if (!signal.aborted) setState({ error: failure });
    }
  };
  const isRunning = progress !== undefined;
  const isValid = text.trim() !== "" && text.length <= maxCharacters && prefixForm.test(prefix);
  return (
    <Page title="Scan" description="Find out whether a string, a log or a file contains a secret.">
      <Panel
        title="Search"
        description="The text stays in this browser. The scan reads every value that you may read under the prefix, and each read is audited."
      >
        <SpaceBetween size="m">
          <PastedText
            value={text}
            onChange={(value) => {
              reset();
              setText(value);
            }}
          />
          <TextField
            label="Prefix"
            description="Leave it empty to look for all secrets."
            errorText={!prefixForm.test(prefix) && "Enter the start of a name, such as prod/."}
            value={prefix}
            onChange={(value) => {
              reset();
              setPrefix(value);
            }}
          />
          <IncludePlain checked={includePlain} onChange={setIncludePlain} />
          <Actions>
            <Button
              variant="primary"
              loading={isRunning}
              disabled={!isValid}
              onClick={() => void start()}
            >
              Scan
            </Button>
            {isRunning && <Button onClick={reset}>Cancel</Button>}
            {isRunning && <span>Secrets read: {progress}</span>}
          </Actions>
          <ErrorAlert error={error} />
        </SpaceBetween>
      </Panel>
      {result !== undefined && <Outcome {...result} />}
    </Page>
  );
}

function PastedText(props: {
  readonly value: string;
  readonly onChange: (value: string) => void;
}): ReactNode {
  const isTooLong = props.value.length > maxCharacters;
  return (
    <FormField
      label="Text"
      description="It is cleared after the scan."
      errorText={isTooLong && `For over a million characters, use ${quotedCommand("scan")}.`}
    >
      <Textarea
        value={props.value}
        rows={5}
        autoComplete={false}
        spellcheck={false}
        disableBrowserAutocorrect
        onChange={({ detail }) => {
          props.onChange(detail.value);
        }}
      />
    </FormField>
  );
}

function Outcome({ findings, isTruncated, secrets, gaps, plainCount }: Result): ReactNode {
  return (
    <SpaceBetween size="l">
      <VerdictAlert
        verdict={{ findings: findings.length, gaps: describeGaps(gaps, ["denied", "failed"]) }}
        notes={[
          `Secrets read: ${secrets}.`,
          ...describeGaps(gaps, ["skipped"]),
          ...[plainCount].filter(Boolean).map((count) => leftOutNote(count)),
        ]}
      />
      {findings.length > 0 && (
        <ListPanel
          title="Findings"
          description={isTruncated && "Some repeated findings are not listed."}
          items={findings}
          textOf={(finding) => Object.values(finding).join(" ")}
          empty=""
          columns={{
            Secret: ({ secret, token = "" }) =>
              secret === undefined ? (
                `Holdfast ${token}`
              ) : (
                <PageLink to={secretPath(secret)}>{secret}</PageLink>
              ),
            Label: ({ label }) => label,
            Field: ({ field }) => field,
            Line: ({ line }) => line,
          }}
        />
      )}
    </SpaceBetween>
  );
}
