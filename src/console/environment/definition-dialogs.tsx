// The dialogs that create an application, and that define, change and delete an environment.
import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import FormField from "@cloudscape-design/components/form-field";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState, type ComponentProps, type ReactNode } from "react";
import {
  extendDefinition,
  planFirstDefinitions,
  planDefinition,
  planDeletion,
} from "../../features/environments/shared/plan-definition.ts";
import {
  emptyDefinition,
  type DefinitionSubject,
} from "../../features/environments/shared/read-definitions.ts";
import { defaultOffline, usualEnvironments } from "../../features/environments/shared/stages.ts";
import { definitionText, parseDefinition } from "../../contract/environment-definition.ts";
import { foldersIn, type LoadedFolder } from "../../features/environments/shared/load.ts";
import {} from "../../features/environments/shared/shares.ts";
import { variablesOf } from "../../features/environments/shared/variables.ts";
import { read } from "../ui/calls.ts";
import { Choice, TextField } from "../ui/fields.tsx";
import { unlessEmpty } from "../../base/unless-empty.ts";
import { client } from "../ui/client.ts";
import { lastPart } from "../folders/inside.ts";
import { planCopyDialog } from "./copy-plan.ts";
import { folderProblem } from "./name-button.tsx";
import { PlanDialog, type Plan } from "./plan-dialog.tsx";
import { ApplicationInput } from "../ui/name-inputs.tsx";
import type { InputProps } from "../ui/form.tsx";

function subjectOf(folder: LoadedFolder): DefinitionSubject {
  const { prefix: home, definition } = folder;
  return { client, home, definition, folders: [folder], variables: variablesOf([folder]) };
}

async function exists(prefix: string): Promise<boolean> {
  const loaded = await read("GetEnvironment", { name: prefix, folders: [prefix], view: "secrets" });
  const { definition, secrets = [] } = foldersIn(loaded).at(-1) ?? {};
  return definition !== undefined || secrets.some(({ isDeleted }) => isDeleted !== true);
}

export function ApplicationDialog(props: {
  readonly name: string | undefined;
  /** `plain` names the environments that got no definition, and so are not stored yet. */
  readonly onCreated: (folder: string, plain: readonly string[]) => void;
  readonly onClose: () => void;
}): ReactNode {
  const [typed, setTyped] = useState(props.name ?? "");
  const [folder, problem] = [`${typed.trim()}/`, folderProblem(typed.trim())];
  const [protectProduction, setProtectProduction] = useState(true);
  const [like, setLike] = useState("");
  const planLike = async (): Promise<Plan | string> => {
    const planned = await planCopyDialog({ original: like.replace(/\/?$/, "/"), copy: folder });
    const onDone = (): void => {
      props.onCreated(folder, []);
    };
    return typeof planned === "string" ? planned : { ...planned, onDone };
  };
  const plan = async (): Promise<Plan | string> => {
    if (like !== "") return planLike();
    const { folders, secretList } = await read("ListFolder", { prefix: folder, maxResults: 1 });
    if (folders.length + secretList.length > 0) return `${folder} exists already.`;
    const wanted = usualEnvironments.map(
      (name) =>
        [`${folder}${name}/`, { ...emptyDefinition, offline: defaultOffline(name) }] as const,
    );
    const changes = await planFirstDefinitions(client, new Map(wanted));
    const isPlain = typeof changes === "string";
    return {
      changes: isPlain ? [] : changes,
      remarks: [],
      success: isPlain
        ? `No definitions were made, so an environment exists once it has a variable. ${changes}`
        : `Created ${folder}.`,
      protectProduction,
      onDone: () => {
        props.onCreated(folder, isPlain ? usualEnvironments : []);
      },
    };
  };
  const title = "Create application";
  return (
    <PlanDialog
      {...{ title, plan }}
      action={title}
      input={JSON.stringify([folder, like])}
      disabled={problem !== false}
      onDismiss={props.onClose}
    >
      <TextField
        label="Name"
        description={`It starts with ${like ? `the environments of ${like}` : usualEnvironments.join(", ")}. Next, you import a .env file or add variables.`}
        errorText={typed !== "" && problem}
        readOnly={props.name !== undefined}
        value={typed}
        onChange={setTyped}
      />
      <OriginalApplication value={like} onChange={setLike} />
      {like === "" && (
        <Checkbox
          checked={protectProduction}
          description="The server rejects a write that would stop it, from any client."
          onChange={({ detail }) => {
            setProtectProduction(detail.checked);
          }}
        >
          Protect production
        </Checkbox>
      )}
    </PlanDialog>
  );
}

function OriginalApplication({ value, onChange }: InputProps): ReactNode {
  return (
    <FormField
      label="Like another application"
      description="It copies the environments and who has access to them, but no values."
    >
      <ApplicationInput
        value={value}
        onChange={(typed) => {
          onChange(typed.trim());
        }}
      />
    </FormField>
  );
}

interface DefineProps {
  /** A folder to define or change, or the application that gets a new one. */
  readonly target: LoadedFolder | string;
  /** What a new preview includes. */
  readonly base?: string;
  /** The folders that it suggests including. */
  readonly offered: readonly string[];
  readonly onClose: () => void;
}

type Form = Readonly<
  Record<"name" | "another" | "offline" | "like", string> &
    Record<"kept" | "added", readonly string[]>
>;

async function planOf(target: DefineProps["target"], form: Form): Promise<Plan | string> {
  const isNew = typeof target === "string";
  const subject = subjectOf(
    isNew ? { prefix: `${target}${form.name}/`, secrets: [], isPartial: false } : target,
  );
  const { home, definition } = subject;
  if (isNew && (await exists(home))) return `${home} exists already.`;
  const include = form.another ? [...form.added, form.another.replace(/\/?$/, "/")] : form.added;
  const kept = {
    ...emptyDefinition,
    ...definition,
    include: form.kept,
    offline: unlessEmpty(form.offline),
  };
  const wanted = await extendDefinition(subject, kept, { ...emptyDefinition, include });
  const text = definitionText(wanted);
  const problem = parseDefinition(home, text);
  if (typeof problem === "string") return `Cannot define ${home}: ${problem}.`;
  if (definition && definitionText(definition) === text) {
    return { changes: [], remarks: [], success: `Nothing to change in ${home}.` };
  }
  const success = `${definition ? "Updated" : "Defined"} ${home}, which includes ${wanted.include.join(", ") || "nothing"}.`;
  return { ...(await planDefinition(subject, wanted)), success };
}

export function DefineDialog({ target, base, offered, onClose }: DefineProps): ReactNode {
  const column = typeof target === "string" ? undefined : target;
  const { include, offline = "" } = column?.definition ?? emptyDefinition;
  const [form, setForm] = useState<Form>({
    name: "",
    another: "",
    like: "",
    offline,
    kept: include,
    added: base ? [base] : [],
  });
  const field = (key: "name" | "another" | "offline"): ComponentProps<typeof TextField> => ({
    value: form[key],
    onChange: (value) => {
      setForm({ ...form, [key]: value.trim() });
    },
  });
  const problem = !column && form.name.split("/").map(folderProblem).find(Boolean);
  const adding = base ? "Add a preview" : "Add environment";
  const choices = [...new Set([...include, ...offered])].filter((each) => each !== column?.prefix);
  return (
    <PlanDialog
      title={column ? `Definition of ${column.prefix}` : adding}
      action={column ? "Save" : adding}
      disabled={Boolean(problem)}
      input={JSON.stringify(form)}
      plan={() =>
        typeof target === "string" && form.like !== ""
          ? planCopyDialog({ original: form.like, copy: `${target}${form.name}/` })
          : planOf(target, form)
      }
      onDismiss={onClose}
    >
      {!column && (
        <TextField
          label="Name"
          placeholder={base ? "pr-12" : ""}
          errorText={form.name !== "" && problem}
          {...field("name")}
        />
      )}
      {!column && !base && <Original choices={offered} form={form} onForm={setForm} />}
      {form.like === "" && (
        <SpaceBetween size="m">
          {choices.length > 0 && <Includes choices={choices} form={form} onForm={setForm} />}
          <TextField label="Another folder to include" placeholder="None" {...field("another")} />
          <TextField
            label="Offline use"
            description="How long a developer's machine may run from a local copy, such as 12h or 7d."
            placeholder="Not allowed"
            {...field("offline")}
          />
        </SpaceBetween>
      )}
    </PlanDialog>
  );
}

function Original({ choices, form, onForm }: ComponentProps<typeof Includes>): ReactNode {
  if (choices.length === 0) return null;
  return (
    <FormField
      label="Like another environment"
      description="It copies the definition and who has access, but no values."
    >
      <Choice
        options={{ "": "None", ...Object.fromEntries(choices.map((each) => [each, each])) }}
        value={form.like}
        onChange={(like: string) => {
          onForm({ ...form, like });
        }}
      />
    </FormField>
  );
}

function Includes(props: {
  readonly choices: readonly string[];
  readonly form: Form;
  readonly onForm: (form: Form) => void;
}): ReactNode {
  const { choices, form, onForm } = props;
  const order = [...form.kept, ...form.added];
  const toggle = (folder: string): void => {
    const isOther = (each: string): boolean => each !== folder;
    const added = order.includes(folder) ? form.added.filter(isOther) : [...form.added, folder];
    onForm({ ...form, kept: form.kept.filter(isOther), added });
  };
  return (
    <FormField
      label="Includes"
      description="It inherits their variables, unless it has its own."
      constraintText={order.length > 1 && `A later one wins: ${order.join(", ")}`}
    >
      {choices.map((each) => (
        <Checkbox
          key={each}
          checked={order.includes(each)}
          onChange={() => {
            toggle(each);
          }}
        >
          {each}
        </Checkbox>
      ))}
    </FormField>
  );
}

export function DeleteDialog(props: {
  readonly column: LoadedFolder;
  readonly onDeleted: () => void;
  readonly onClose: () => void;
}): ReactNode {
  const { prefix } = props.column;
  const deletion = planDeletion(subjectOf(props.column));
  const { changes = [], leased = [] } = "problem" in deletion ? {} : deletion;
  const plan = { changes, remarks: [], success: `Deleted ${prefix}.`, onDone: props.onDeleted };
  return (
    <PlanDialog
      title={`Delete ${prefix}`}
      action="Delete environment"
      phrase={lastPart(prefix)}
      disabled={"problem" in deletion}
      input={prefix}
      plan={() => Promise.resolve(plan)}
      onDismiss={props.onClose}
    >
      {"problem" in deletion ? (
        <Alert type="error">It cannot be deleted: {deletion.problem}.</Alert>
      ) : (
        <div>These secrets are deleted. For 30 days, you can undo that under Activity.</div>
      )}
      <div className="mono wrap">{changes.map(({ name }) => name).join(", ")}</div>
      {leased.length > 0 && <div className="wrap">Leased secrets stay: {leased.join(", ")}.</div>}
    </PlanDialog>
  );
}
