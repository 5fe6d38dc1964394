// Importing a .env file: the file is parsed in the browser, and a plan is shown before any write.
import Button from "@cloudscape-design/components/button";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import Container from "@cloudscape-design/components/container";
import FileInput from "@cloudscape-design/components/file-input";
import Form from "@cloudscape-design/components/form";
import FormField from "@cloudscape-design/components/form-field";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { decodeText, maxFileBytes } from "../../base/text.ts";
import { ApiError, call } from "../api.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Choice, TextField } from "../ui/fields.tsx";
import { href } from "../ui/links.ts";
import { Actions, Page } from "../ui/page.tsx";
import { PlanTable } from "../ui/plan-table.tsx";
import { useParameter } from "../ui/search.ts";
import { ErrorAlert } from "../ui/states.tsx";
import { plural } from "../ui/time.tsx";
import { markSaved, useUnsaved } from "../ui/unsaved.tsx";
import { ValueArea } from "../values/editor.tsx";
import { useTask } from "../values/reveal.ts";
import { crumbsAbove, folderOf, folderPath } from "./folders.ts";
import { planImport, type ImportOptions, type Step } from "./import-plan.ts";

const dialects: Readonly<Record<ImportOptions["dialect"], string>> = {
  "": "Any, if they all agree",
  dotenv: "dotenv (Node.js)",
  python: "python-dotenv",
  docker: "docker run",
  compose: "Docker Compose",
  systemd: "systemd",
  shell: "Shell",
};

/** The parser's messages are those of the command line. */
function explained(error: unknown): unknown {
  if (error instanceof ApiError || !(error instanceof Error)) return error;
  const reason = error.message.replace(/with --dialect .*/, "as the dialect").replace("--", "");
  return new Error(`Cannot import the file: ${reason}.`);
}

async function textIn(file: File): Promise<string> {
  if (file.size > maxFileBytes.dotenv) throw new Error("it is larger than 1 MiB");
  return decodeText(new Uint8Array(await file.arrayBuffer()));
}

export function ImportSecrets(): ReactNode {
  const [folder] = useParameter("folder");
  const [options, setOptions] = useState<ImportOptions>({
    text: "",
    dialect: "",
    layout: "each",
    target: folder,
    existing: "skip",
  });
  const field = <Name extends keyof ImportOptions>(name: Name) => ({
    value: options[name],
    onChange: (value: ImportOptions[Name]) => {
      setOptions((all) => ({ ...all, [name]: value }));
    },
  });
  const [plan, setPlan] = useState<readonly Step[]>();
  const task = useTask();
  useUnsaved(options.text === "" ? "none" : "unsaved");
  const review = async (): Promise<void> => {
    const steps = await planImport(options);
    const changes = steps.flatMap(({ change }) => change ?? []);
    if (changes.length > 0) await call("ChangeSecrets", { changes, dryRun: true });
    setPlan(steps);
  };
  const onFile = (file: File): void => {
    task.start("file", () => textIn(file).then(field("text").onChange));
  };
  const actions = (
    <Actions>
      <Button variant="link" href={href(folderPath(folder))}>
        Cancel
      </Button>
      <Button
        variant="primary"
        disabled={options.text === ""}
        loading={task.pending === "plan"}
        onClick={() => {
          task.start("plan", review);
        }}
      >
        Show plan
      </Button>
    </Actions>
  );
  return (
    <Page title="Import a .env file" parents={crumbsAbove(folder)}>
      <Form actions={actions}>
        <SpaceBetween size="l">
          <ImportFields field={field} onFile={onFile} />
          {task.error !== undefined && <ErrorAlert error={explained(task.error)} />}
        </SpaceBetween>
      </Form>
      {plan && (
        <PlanDialog
          plan={plan}
          folder={folderOf(options.target)}
          onDismiss={() => {
            setPlan(undefined);
          }}
        />
      )}
    </Page>
  );
}

interface ImportFieldsProps {
  readonly field: <Name extends keyof ImportOptions>(
    name: Name,
  ) => { value: ImportOptions[Name]; onChange: (value: ImportOptions[Name]) => void };
  readonly onFile: (file: File) => void;
}

function ImportFields({ field, onFile }: ImportFieldsProps): ReactNode {
  const layouts = { each: "A secret for each variable", one: "One key/value secret" };
  const existing = { skip: "Skip it", overwrite: "Replace its value" };
  return (
    <Container>
      <SpaceBetween size="l">
        <FileInput
          value={[]}
          onChange={({ detail }) => {
            detail.value.forEach(onFile);
          }}
        >
          Choose a file
        </FileInput>
        <FormField label="Variables" description="Choose a file, or paste its lines." stretch>
          <ValueArea minRows={8} {...field("text")} />
        </FormField>
        <ColumnLayout columns={2}>
          <FormField label="Store as">
            <Choice options={layouts} {...field("layout")} />
          </FormField>
          <TextField
            label={field("layout").value === "one" ? "Name" : "Prefix"}
            {...field("target")}
          />
          <FormField label="If a secret exists">
            <Choice options={existing} {...field("existing")} />
          </FormField>
          <FormField label="Dialect" constraintText="Programs read quotes, # and $ differently.">
            <Choice options={dialects} {...field("dialect")} />
          </FormField>
        </ColumnLayout>
      </SpaceBetween>
    </Container>
  );
}

interface PlanDialogProps {
  readonly plan: readonly Step[];
  readonly folder: string;
  readonly onDismiss: () => void;
}

function PlanDialog({ plan, folder, onDismiss }: PlanDialogProps): ReactNode {
  const navigate = useNavigate();
  const changes = plan.flatMap(({ change }) => change ?? []);
  const change = useChange("ChangeSecrets", {
    success: `Imported ${plural(changes.length, "secret")}.`,
    errors: "inline",
    onSuccess: () => {
      markSaved();
      void navigate(folderPath(folder));
    },
  });
  return (
    <Dialog
      title="Import plan"
      action={`Import ${plural(changes.length, "secret")}`}
      size="large"
      disabled={changes.length === 0}
      change={change}
      onConfirm={() => void change.run({ changes })}
      onDismiss={onDismiss}
    >
      <span>All are written in one batch, or none is. Skipped and invalid lines are left out.</span>
      <PlanTable items={plan} />
    </Dialog>
  );
}
