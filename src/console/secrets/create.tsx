// The form for a new secret.
import { useActiveElsewhere } from "../ui/standby.ts";
import Button from "@cloudscape-design/components/button";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import Container from "@cloudscape-design/components/container";
import Form from "@cloudscape-design/components/form";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Tiles from "@cloudscape-design/components/tiles";
import { useState, type ReactNode } from "react";
import { useNavigate } from "react-router";
import { nameProblem } from "../../base/import-plan.ts";
import { useCanAll } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { TextField } from "../ui/fields.tsx";
import { href, secretPath } from "../ui/links.ts";
import { Actions, Page } from "../ui/page.tsx";
import { useDebounced, useParameter } from "../ui/search.ts";
import { Empty, ErrorAlert } from "../ui/states.tsx";
import { markSaved, useUnsaved } from "../ui/unsaved.tsx";
import {
  draftProblem,
  emptyFields,
  keyProblem,
  valueOf,
  type Draft,
  type Row,
} from "../values/draft.ts";
import { DraftEditor, RowsEditor } from "../values/editor.tsx";
import type { Value } from "../values/reveal.ts";
import { JsonWarning } from "../values/view.tsx";
import { DatabaseForm, databaseJson, databaseProblem, emptyDatabase } from "./database-form.tsx";
import { crumbsAbove, folderPath } from "../ui/folders.ts";
import { KeyField, toKeyId } from "./key-field.tsx";

const kinds = [
  { value: "fields", label: "Key/value", description: "A JSON object" },
  { value: "database", label: "Database credentials", description: "Ready for rotation" },
  { value: "text", label: "Text", description: "A token, key or certificate" },
  { value: "file", label: "File", description: "Binary data" },
];

const emptyDrafts: Readonly<Record<Draft["kind"], Draft>> = {
  fields: emptyFields,
  text: { kind: "text", text: "" },
  file: { kind: "file" },
};

interface Part<Result> {
  readonly result: Result;
  readonly problem: string | undefined;
  readonly isEdited: boolean;
  readonly form: ReactNode;
}

/** Each kind keeps what was typed into it while another is chosen. */
function useValuePart(): Part<Value> {
  const [kind, setKind] = useState<Draft["kind"] | "database">("fields");
  const [drafts, setDrafts] = useState(emptyDrafts);
  const [database, setDatabase] = useState(emptyDatabase);
  const draft = kind === "database" ? undefined : drafts[kind];
  const form = (
    <Container header={<Header>Value</Header>}>
      <SpaceBetween size="l">
        <Tiles
          ariaLabel="Kind of value"
          columns={4}
          items={kinds}
          value={kind}
          onChange={({ detail }) => {
            setKind(detail.value as typeof kind);
          }}
        />
        {draft === undefined ? (
          <DatabaseForm value={database} onChange={setDatabase} />
        ) : (
          <DraftEditor
            draft={draft}
            onChange={(next) => {
              setDrafts((all) => ({ ...all, [next.kind]: next }));
            }}
          />
        )}
        {kind === "text" && <JsonWarning before={{}} after={valueOf(drafts.text)} />}
      </SpaceBetween>
    </Container>
  );
  const result = draft ? valueOf(draft) : { secretString: databaseJson(database) };
  const noKeys = kind === "fields" && result.secretString === "{}" ? "Enter a key." : undefined;
  const problem = draft ? (draftProblem(draft) ?? noKeys) : databaseProblem(database);
  return { result, problem, isEdited: drafts !== emptyDrafts || database !== emptyDatabase, form };
}

interface Settings {
  readonly kmsKeyId: string | undefined;
  readonly tags: readonly Row[];
}

function useSettingsPart(): Part<Settings> {
  const [key, setKey] = useState("");
  const [rows, setRows] = useState<readonly Row[]>([]);
  return {
    result: { kmsKeyId: toKeyId(key) || undefined, tags: rows.filter((row) => row.key !== "") },
    problem: rows.some((_, at) => keyProblem(rows, at)) ? "Correct the tags." : undefined,
    isEdited: key !== "" || rows.length > 0,
    form: (
      <Container header={<Header>Key and tags</Header>}>
        <SpaceBetween size="l">
          <KeyField value={key} onChange={setKey} />
          <RowsEditor noun="tag" rows={rows} onChange={setRows} />
        </SpaceBetween>
      </Container>
    ),
  };
}

/** Policies may depend on the key and the tags as well as on the name. */
function useDenial(name: string, settings: Settings): string | undefined {
  const typed = JSON.stringify([name, settings]);
  const settled = useDebounced(typed, 300);
  const [resource, request] = JSON.parse(settled) as [string, Settings];
  const isComplete = nameProblem(resource) === undefined && !resource.endsWith("/");
  const isAllowed = useCanAll(isComplete ? [["CreateSecret", resource, request]] : []);
  if (isAllowed !== false || settled !== typed) return undefined;
  return "You may not create a secret with this name, key and tags.";
}

export function CreateSecret(): ReactNode {
  const active = useActiveElsewhere();
  if (active === undefined) return <SecretForm />;
  return (
    <Page title="Create secret" parents={crumbsAbove("")}>
      <Empty title="This region is a standby">Create secrets in {active}.</Empty>
    </Page>
  );
}

function SecretForm(): ReactNode {
  const navigate = useNavigate();
  const [folder] = useParameter("folder");
  const [name, setName] = useState(folder);
  const [description, setDescription] = useState("");
  const [isSubmitted, setSubmitted] = useState(false);
  const [value, settings] = [useValuePart(), useSettingsPart()];
  useUnsaved(value.isEdited || settings.isEdited || description !== "" ? "unsaved" : "none");
  const create = useChange("CreateSecret", {
    success: `Created ${name}.`,
    errors: "inline",
    onSuccess: () => {
      markSaved();
      void navigate(secretPath(name), { replace: true });
    },
  });
  const badName = name === folder ? "Enter a name." : nameProblem(name)?.replace(/^a(.*)/, "A$1.");
  const denial = useDenial(name, settings.result);
  const problem = [badName, denial, value.problem, settings.problem].find(Boolean);
  const actions = (
    <Actions>
      <Button variant="link" href={href(folderPath(folder))}>
        Cancel
      </Button>
      <Button variant="primary" disabled={denial !== undefined} loading={create.isPending}>
        Create secret
      </Button>
    </Actions>
  );
  return (
    <Page title="Create secret" parents={crumbsAbove(folder)}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          setSubmitted(true);
          if (problem !== undefined) return;
          const texts = { name, description: description || undefined };
          void create.run({ ...texts, ...value.result, ...settings.result });
        }}
      >
        <Form actions={actions} errorText={isSubmitted && problem}>
          <SpaceBetween size="l">
            <Container>
              <ColumnLayout columns={2}>
                <TextField
                  autoFocus
                  label="Name"
                  constraintText="Slashes make folders, as in shop/prod/db."
                  errorText={denial ?? (isSubmitted && badName)}
                  value={name}
                  onChange={setName}
                />
                <TextField
                  label="Description (optional)"
                  value={description}
                  onChange={setDescription}
                />
              </ColumnLayout>
            </Container>
            {value.form}
            {settings.form}
            {create.error && <ErrorAlert error={create.error} />}
          </SpaceBetween>
        </Form>
      </form>
    </Page>
  );
}
