// A secret's tags.
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Form from "@cloudscape-design/components/form";
import Header from "@cloudscape-design/components/header";
import Table from "@cloudscape-design/components/table";
import { useState, type ReactNode } from "react";
import { autoMark, markIn, plainTag } from "../../contract/sensitive.ts";
import { useCan } from "../ui/can.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { useChange } from "../ui/change.ts";
import { Actions } from "../ui/page.tsx";
import { Empty } from "../ui/states.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { keyProblem, type Row } from "../values/draft.ts";
import { RowsEditor } from "../values/editor.tsx";
import type { SecretProps } from "./secret.ts";

export function TagsTab({ secret: { name, tags = [], isConfigurable } }: SecretProps): ReactNode {
  const [isEditing, setEditing] = useState(false);
  const toggle = (): void => {
    setEditing(!isEditing);
  };
  const mayEdit = [useCan("TagResource", name), useCan("UntagResource", name)].some(Boolean);
  const rows = tags.map(({ key = "", value = "" }) => ({ key, value }));
  if (isEditing) return <TagEditor name={name} initial={rows} onClose={toggle} />;
  const edit = mayEdit && isConfigurable && <Button onClick={toggle}>Edit tags</Button>;
  return (
    <Table
      wrapLines
      ariaLabels={{ tableLabel: "Tags" }}
      header={
        <Header
          actions={
            <Actions>
              {isConfigurable && <MarkButtons name={name} mark={markIn(tags)} />}
              {edit}
            </Actions>
          }
        >
          Tags
        </Header>
      }
      items={rows}
      empty={<Empty title="No tags">Searches and access policies can use tags.</Empty>}
      columnDefinitions={[
        { header: "Key", width: "30%", isRowHeader: true, cell: ({ key }) => key },
        { header: "Value", cell: ({ value }) => value },
      ]}
    />
  );
}

function MarkButtons({ name, mark }: { name: string; mark: string | undefined }): ReactNode {
  const keys = {
    label: "Keys",
    description: "Keys of a JSON value, separated by spaces. Leave it empty for the whole secret.",
    placeholder: "PORT PUBLIC_URL",
    initial: mark === "true" || mark === autoMark ? "" : mark,
    optional: true,
  } as const;
  return (
    <>
      <ChangeButton
        operation="TagResource"
        resource={name}
        label="Mark as a setting"
        fields={{ keys }}
        request={(values) => ({
          secretId: name,
          tags: [{ key: plainTag, value: values.keys.trim() || "true" }],
        })}
        success="Marked as a setting."
      >
        A setting is not masked in the output of programs, and scans and offboarding leave it out.
        Permissions and encryption stay the same.
      </ChangeButton>
      {mark !== undefined && (
        <ChangeButton
          operation="UntagResource"
          resource={name}
          label="Remove the mark"
          request={() => ({ secretId: name, tagKeys: [plainTag] })}
          success="Removed the mark."
        >
          All of the value is treated as a secret again.
        </ChangeButton>
      )}
    </>
  );
}

interface TagEditorProps {
  readonly name: string;
  readonly initial: readonly Row[];
  readonly onClose: () => void;
}

/** Sends only the edits, so that concurrent changes to other tags are kept. */
function TagEditor({ name, initial, onClose }: TagEditorProps): ReactNode {
  const [before] = useState(initial);
  const [rows, setRows] = useState(initial);
  const tags = rows.filter(
    ({ key, value }) => key !== "" && !before.some((was) => was.key === key && was.value === value),
  );
  const removeTagKeys = before
    .map(({ key }) => key)
    .filter((key) => !rows.some((row) => row.key === key));
  const isEdited = tags.length + removeTagKeys.length > 0;
  useUnsaved(isEdited ? "unsaved" : "none");
  const [mayTag, mayUntag] = [useCan("TagResource", name), useCan("UntagResource", name)];
  const denial = [
    tags.length > 0 && mayTag === false && "You may only remove tags.",
    removeTagKeys.length > 0 && mayUntag === false && "You may not remove tags.",
  ].find(Boolean);
  const save = useChange("ChangeSecrets", { success: "Saved the tags.", onSuccess: onClose });
  const actions = (
    <Actions>
      <Button variant="link" onClick={onClose}>
        Cancel
      </Button>
      <Button
        variant="primary"
        disabled={!isEdited || denial !== undefined || rows.some((_, at) => keyProblem(rows, at))}
        loading={save.isPending}
        onClick={() =>
          void save.run({ changes: [{ name, action: "update", tags, removeTagKeys }] })
        }
      >
        Save
      </Button>
    </Actions>
  );
  return (
    <Container header={<Header description="Tags can decide who has access.">Edit tags</Header>}>
      <Form actions={actions} errorText={denial}>
        <RowsEditor noun="tag" rows={rows} onChange={setRows} />
      </Form>
    </Container>
  );
}
