// A secret's resource policy.
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import Container from "@cloudscape-design/components/container";
import Form from "@cloudscape-design/components/form";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ReactNode } from "react";
import { PolicyEditor } from "../access/policy-editor.tsx";
import { useCall } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Actions } from "../ui/page.tsx";
import { Empty, Loaded } from "../ui/states.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { Code, TextDiff } from "../values/view.tsx";
import type { SecretProps } from "./secret.ts";

export function PolicyTab({ secret: { name, isConfigurable } }: SecretProps): ReactNode {
  const query = useCall("GetResourcePolicy", { secretId: name });
  const stored = query.data?.resourcePolicy ?? "";
  const [isEditing, setEditing] = useState(false);
  const toggle = (): void => {
    setEditing(!isEditing);
  };
  const mayEdit =
    useCan("PutResourcePolicy", name) && isConfigurable && query.isSuccess && !isEditing;
  const edit = mayEdit && <Button onClick={toggle}>Edit policy</Button>;
  const content = (): ReactNode => {
    if (isEditing) return <Editor name={name} stored={stored} onClose={toggle} />;
    if (stored !== "") return <Code>{stored}</Code>;
    return <Empty title="No resource policy">Identity policies alone decide who has access.</Empty>;
  };
  return (
    <Container header={<Header actions={edit}>Resource policy</Header>}>
      <Loaded query={query}>{content}</Loaded>
    </Container>
  );
}

interface EditorProps {
  readonly name: string;
  /** It follows changes by others, so the review shows what saving would replace. */
  readonly stored: string;
  readonly onClose: () => void;
}

function Editor({ name, stored, onClose }: EditorProps): ReactNode {
  const [text, setText] = useState(stored);
  const [isPublicBlocked, setPublicBlocked] = useState(true);
  const [isReviewing, setReviewing] = useState(false);
  const toggleReview = (): void => {
    setReviewing(!isReviewing);
  };
  useUnsaved(text === stored ? "none" : "unsaved");
  const mayRemove = useCan("DeleteResourcePolicy", name);
  const isDenied = text.trim() === "" && stored !== "" && mayRemove === false;
  const success = "Saved the resource policy.";
  const save = useChange("ChangeSecrets", { success, onSuccess: onClose, errors: "inline" });
  const policy =
    text.trim() === ""
      ? { resourcePolicy: "" }
      : { resourcePolicy: text, blockPublicPolicy: isPublicBlocked };
  const actions = (
    <Actions>
      <Button variant="link" onClick={onClose}>
        Cancel
      </Button>
      <Button variant="primary" disabled={text === stored || isDenied} onClick={toggleReview}>
        Review changes
      </Button>
    </Actions>
  );
  return (
    <Form actions={actions} errorText={isDenied && "You may not remove the policy."}>
      <SpaceBetween size="m">
        <PolicyEditor kind="resource" value={text} onChange={setText} />
        <Checkbox
          checked={isPublicBlocked}
          onChange={({ detail }) => {
            setPublicBlocked(detail.checked);
          }}
        >
          Reject a policy that grants broad access
        </Checkbox>
      </SpaceBetween>
      {isReviewing && (
        <Dialog
          title="Review changes"
          action={policy.resourcePolicy === "" ? "Remove the policy" : "Save"}
          size="large"
          change={save}
          onConfirm={() => void save.run({ changes: [{ name, action: "update", ...policy }] })}
          onDismiss={toggleReview}
        >
          <TextDiff before={stored} after={text} />
        </Dialog>
      )}
    </Form>
  );
}
