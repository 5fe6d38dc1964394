// The value. Unless it is a setting, it is hidden and fetched only by Reveal, Copy or Edit.
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Form from "@cloudscape-design/components/form";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useEffect, useEffectEvent, useState, type ReactNode } from "react";
import { isSameValue } from "../../contract/secret-value.ts";
import { useBatchEffect } from "../effects/effect.tsx";
import { codeOf, queryClient } from "../ui/calls.ts";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Actions } from "../ui/page.tsx";
import { Empty, ErrorAlert } from "../ui/states.tsx";
import { useUnsaved } from "../ui/unsaved.tsx";
import { draftOf, draftProblem, rebased, valueOf } from "../values/draft.ts";
import { ValueEditor } from "../values/editor.tsx";
import {
  copyValue,
  readValue,
  shownSeconds,
  useAutoHide,
  useTask,
  type Task,
  type Value,
} from "../values/reveal.ts";
import { Code, JsonWarning, mask, RotationWarning, ValueDiff, ValueView } from "../values/view.tsx";
import type { Secret, SecretProps } from "./secret.ts";
import { expiryTag } from "../../contract/sensitive.ts";
import { jsonFields } from "../../base/json-object.ts";
import { toMetadata } from "../../features/environments/shared/value-details.ts";
import { useSetting } from "./setting.ts";

export function ValueTab({ secret }: SecretProps): ReactNode {
  const [base, setBase] = useState<Value>();
  if (base !== undefined) return <Editor secret={secret} base={base} onBase={setBase} />;
  // A revealed value disappears when it is no longer the current one.
  return <Viewer key={secret.currentVersionId} secret={secret} onEdit={setBase} />;
}

/** Why no value can be shown. */
function obstacleOf(secret: Secret, mayRead: ReturnType<typeof useCan>): string | undefined {
  if (secret.deletedDate !== undefined) return "A deleted secret cannot be read";
  if (secret.arn !== undefined && secret.currentVersionId === undefined) return "No value yet";
  if (secret.isLeased && secret.isReplica) return `Only ${secret.primaryRegion} creates logins`;
  return mayRead === false ? "You may not read this value" : undefined;
}

function descriptionOf({ isLeased }: Secret): string {
  const login = "Reveal and Copy create a database login in your name, once in each period. ";
  return `${isLeased ? login : ""}Each read is audited. A revealed value is hidden again after ${shownSeconds} seconds.`;
}

function expiryOf({ tags }: Secret): string | undefined {
  return tags?.find(({ key }) => key === expiryTag)?.value;
}

interface TaskButtonProps {
  readonly task: Task;
  readonly work: () => Promise<void>;
  readonly variant?: "primary";
  readonly children: string;
}

function TaskButton({ task, work, children, ...button }: TaskButtonProps): ReactNode {
  return (
    <Button
      {...button}
      formAction="none"
      loading={task.pending === children}
      onClick={() => {
        task.start(children, work);
      }}
    >
      {children}
    </Button>
  );
}

function Viewer({
  secret,
  onEdit,
}: SecretProps & { readonly onEdit: (base: Value) => void }): ReactNode {
  const { name, currentVersionId } = secret;
  const [shown, setShown] = useState<Value>();
  const task = useTask();
  const mayRead = useCan("GetSecretValue", name);
  const mayWrite = useCan("PutSecretValue", name) && secret.isWritable;
  const obstacle = obstacleOf(secret, mayRead);
  const isReadable = mayRead && obstacle === undefined;
  const setting = useSetting(secret, isReadable ? "readable" : undefined);
  useAutoHide(shown, () => {
    setShown(undefined);
  });
  const toggle = async (): Promise<void> => {
    setShown(shown ? undefined : await readValue(name));
  };
  const edit = async (): Promise<void> => {
    onEdit(isReadable ? await readValue(name) : { versionId: currentVersionId });
  };
  const expiry = expiryOf(secret);
  const editLabel = setting ? "Edit" : "Reveal and edit";
  const actions = (
    <Actions>
      {mayWrite && (
        <TaskButton task={task} work={edit}>
          {isReadable ? editLabel : "Set a new value"}
        </TaskButton>
      )}
      {isReadable && (
        <>
          <TaskButton task={task} work={async () => copyValue(name, await readValue(name))}>
            Copy
          </TaskButton>
          {!setting && (
            <TaskButton task={task} work={toggle} variant="primary">
              {shown ? "Hide" : "Reveal"}
            </TaskButton>
          )}
        </>
      )}
    </Actions>
  );
  return (
    <Container
      header={
        <Header
          actions={actions}
          description={setting ? "This is a setting, and not secret." : descriptionOf(secret)}
        >
          Value
        </Header>
      }
    >
      <ErrorAlert error={task.error} />
      <Shown obstacle={obstacle} value={setting ?? shown} />
      {expiry !== undefined && <Box margin={{ top: "xs" }}>Expiry date: {expiry}</Box>}
    </Container>
  );
}

function Shown({
  obstacle,
  value,
}: {
  obstacle: string | undefined;
  value: Value | undefined;
}): ReactNode {
  if (obstacle !== undefined) return <Empty title={obstacle} />;
  if (value !== undefined) return <ValueView value={value} />;
  return (
    <div role="img" aria-label="The value is hidden">
      <Code>{mask}</Code>
    </div>
  );
}

interface EditorProps extends SecretProps {
  /** What the edit started from. Without content if the user may not read it. */
  readonly base: Value;
  /** Undefined closes the editor. */
  readonly onBase: (base: Value | undefined) => void;
}

/** An editor without edits is closed after this time, so that the value does not stay on screen. */
const idleEditorSeconds = 300;

function Editor({ secret, base, onBase }: EditorProps): ReactNode {
  const [draft, setDraft] = useState(() => draftOf(base));
  const [isReviewing, setReviewing] = useState(false);
  const edited = valueOf(draft);
  const isEdited = !isSameValue(edited, valueOf(draftOf(base)));
  const problem = isEdited ? draftProblem(draft) : undefined;
  const close = (): void => {
    onBase(undefined);
  };
  useUnsaved(isEdited ? "unsaved" : "none");
  useIdleClose(isEdited ? "edited" : "untouched", close);
  // The value that was just read may be newer than the metadata, which would look like a conflict.
  useEffect(() => void queryClient.invalidateQueries({ queryKey: ["DescribeSecret"] }), [base]);
  const onLatest = (latest: Value): void => {
    setDraft(draftOf(rebased(base, edited, latest)));
    onBase(latest);
  };
  const reviewer = (state: "open" | "closed") => () => {
    setReviewing(state === "open");
  };
  const conflict = <Conflict secret={secret} base={base} onLatest={onLatest} />;
  const actions = (
    <Actions>
      <Button variant="link" onClick={close}>
        Cancel
      </Button>
      <Button
        variant="primary"
        disabled={!isEdited || problem !== undefined}
        onClick={reviewer("open")}
      >
        Review changes
      </Button>
    </Actions>
  );
  return (
    <Container header={<Header description="Saving adds a version.">Edit value</Header>}>
      <Form actions={actions} errorText={problem}>
        {!isReviewing && conflict}
        <ValueEditor draft={draft} onChange={setDraft} />
      </Form>
      {isReviewing && (
        <Review
          secret={secret}
          base={base}
          edited={edited}
          onSaved={close}
          onDismiss={reviewer("closed")}
        >
          {conflict}
        </Review>
      )}
    </Container>
  );
}

function useIdleClose(state: "edited" | "untouched", close: () => void): void {
  const onClose = useEffectEvent(close);
  useEffect(() => {
    const timer = state === "edited" ? undefined : setTimeout(onClose, idleEditorSeconds * 1000);
    return () => {
      clearTimeout(timer);
    };
  }, [state]);
}

interface ConflictProps extends SecretProps {
  readonly base: Value;
  readonly onLatest: (latest: Value) => void;
}

function Conflict({ secret, base, onLatest }: ConflictProps): ReactNode {
  const task = useTask();
  const mayRead = useCan("GetSecretValue", secret.name);
  const versionId = secret.currentVersionId;
  if (versionId === base.versionId) return null;
  const load = async (): Promise<void> => {
    onLatest(mayRead ? await readValue(secret.name) : { versionId });
  };
  const action = (
    <TaskButton task={task} work={load}>
      Continue from the latest version
    </TaskButton>
  );
  return (
    <Box margin={{ bottom: "m" }}>
      <SpaceBetween size="s">
        <Alert type="warning" header="This secret changed while you were editing" action={action}>
          Your changes to keys are applied to the latest version; any other text replaces it. You
          see the difference before saving.
        </Alert>
        <ErrorAlert error={task.error} />
      </SpaceBetween>
    </Box>
  );
}

interface ReviewProps extends SecretProps {
  readonly base: Value;
  readonly edited: Value;
  readonly onSaved: () => void;
  readonly onDismiss: () => void;
  readonly children: ReactNode;
}

function Review({ secret, base, edited, onSaved, onDismiss, children }: ReviewProps): ReactNode {
  const { name } = secret;
  const success = `Saved a new version of ${name}.`;
  const expectedVersionId = base.versionId ?? "";
  const expiry = expiryOf(secret);
  const mayUntag = useCan("UntagResource", name) === true;
  // Editing one key of a JSON value leaves its other keys, which may be those that expire.
  const endsExpiry = expiry !== undefined && mayUntag && !jsonFields(edited.secretString ?? "");
  const metadata = toMetadata({ expiry: endsExpiry ? "" : undefined });
  const changes = [{ name, action: "update", expectedVersionId, versions: [edited], ...metadata }];
  const isCurrent = secret.currentVersionId === base.versionId;
  const effect = useBatchEffect({ changes: isCurrent ? changes : [] });
  const save = useChange("ChangeSecrets", {
    success,
    onSuccess: onSaved,
    errors: "inline",
    consent: effect.consent,
  });
  // The refetch that follows a conflict brings up the warning, which says what to do.
  const error = codeOf(save.error) === "version_conflict" ? null : save.error;
  return (
    <Dialog
      title="Review changes"
      action="Save"
      size="large"
      disabled={!isCurrent}
      effect={effect}
      change={{ isPending: save.isPending, error }}
      onConfirm={() => void save.run({ changes })}
      onDismiss={onDismiss}
    >
      <JsonWarning before={base} after={edited} />
      <div>
        {children}
        <ValueDiff before={base} after={edited} />
      </div>
      {expiry !== undefined && (
        <div>
          {endsExpiry ? "This ends" : "The secret keeps"} the old value's expiry date, {expiry}.
        </div>
      )}
      {secret.rotationEnabled === true && <RotationWarning />}
    </Dialog>
  );
}
