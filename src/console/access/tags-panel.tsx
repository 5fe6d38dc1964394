// The tags of a principal or a key.
import type { ReactNode } from "react";
import type { Operation, RequestOf } from "../api.ts";
import { ChangeButton } from "../ui/change-button.tsx";
import { ListPanel } from "../ui/panels.tsx";

interface TagsPanelProps<Add extends Operation, Remove extends Operation> {
  readonly tags: readonly { readonly key?: string; readonly value?: string }[];
  readonly resource: string;
  readonly description: string;
  readonly add: readonly [Add, (tag: { key: string; value: string }) => RequestOf<Add>];
  readonly remove: readonly [Remove, (key: string) => RequestOf<Remove>];
}

export function TagsPanel<Add extends Operation, Remove extends Operation>(
  props: TagsPanelProps<Add, Remove>,
): ReactNode {
  const { tags, resource, description, add, remove } = props;
  const addTag = (
    <ChangeButton
      operation={add[0]}
      resource={resource}
      label="Add tag"
      request={add[1]}
      success="Saved the tag."
      fields={{ key: { label: "Key" }, value: { label: "Value", optional: true } }}
    >
      It replaces a tag with the same key.
    </ChangeButton>
  );
  return (
    <ListPanel
      title="Tags"
      description={description}
      actions={addTag}
      items={tags}
      textOf={({ key = "" }) => key}
      empty="It has no tags."
      columns={{
        Key: ({ key }) => <span className="wrap">{key}</span>,
        Value: ({ value }) => <span className="wrap">{value}</span>,
        Actions: ({ key = "" }) => (
          <ChangeButton
            operation={remove[0]}
            resource={resource}
            label="Remove"
            title={`Remove the tag ${key}`}
            variant="inline-link"
            request={() => remove[1](key)}
            success="Removed the tag."
          >
            Policies that test this tag may then decide differently.
          </ChangeButton>
        ),
      }}
    />
  );
}
