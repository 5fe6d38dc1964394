// A stored policy that is edited in place.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import type { Operation, RequestOf } from "../api.ts";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Panel } from "../ui/panels.tsx";
import { ErrorAlert } from "../ui/states.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { PolicyEditor, type PolicyKind } from "./policy-editor.tsx";

interface PolicyPanelProps<Op extends Operation> {
  readonly title: string;
  readonly description: string;
  readonly kind: PolicyKind;
  readonly stored: string | undefined;
  readonly operation: Op;
  readonly resource: string;
  readonly request: (document: string) => RequestOf<Op>;
}

export function PolicyPanel<Op extends Operation>(props: PolicyPanelProps<Op>): ReactNode {
  const { title, description, kind, stored = "", operation, resource, request } = props;
  const [edit, setEdit] = useState<{ readonly base: string; readonly text: string }>();
  const { base, text } = edit ?? { base: stored, text: stored };
  const isEdited = text !== stored;
  const isAllowed = useCan(operation, resource) === true;
  const save = useChange(operation, {
    errors: "inline",
    success: "Saved the policy. It is in effect.",
    // The text stays until the refetch brings it back as the stored one.
    onSuccess: () => {
      setEdit((now) => now && { ...now, base: text });
    },
  });
  if (edit !== undefined && !isEdited) setEdit(undefined);
  useUnsaved(isEdited && text !== base ? "unsaved" : "none");
  const actions = (
    <>
      <Button
        disabled={!isEdited}
        onClick={() => {
          setEdit(undefined);
          save.reset();
        }}
      >
        Discard changes
      </Button>
      <Button
        variant="primary"
        disabled={!isEdited}
        loading={save.isPending}
        onClick={() => void save.run(request(text))}
      >
        Save policy
      </Button>
    </>
  );
  return (
    <Panel title={title} description={description} actions={isAllowed && actions}>
      <SpaceBetween size="m">
        {base !== stored && base !== text && (
          <Alert type="warning">
            This policy was changed while you were editing. Saving replaces that change.
          </Alert>
        )}
        <ErrorAlert error={save.error} />
        <PolicyEditor
          kind={kind}
          value={text}
          readOnly={!isAllowed}
          onChange={(typed) => {
            setEdit({ base, text: typed });
          }}
        />
      </SpaceBetween>
    </Panel>
  );
}
