// The questions of an incident. Each reads whole audit logs, so it runs only when it is submitted,
// or when the link in a person's row asks for the preview of their offboarding.
import { ownOffboarding } from "../../contract/errors/access.ts";
import { useCall } from "../ui/calls.ts";
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import FormField from "@cloudscape-design/components/form-field";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useMutation } from "@tanstack/react-query";
import { useEffect, useEffectEvent, useState, type ReactNode, type SyntheticEvent } from "react";
import { Inquiry, type Report } from "../../features/incidents/shared/inquiry.ts";
import { offboard, type OffboardOptions } from "../../features/incidents/shared/offboarding.ts";
import { readers, suggest, whoCan } from "../../features/incidents/shared/questions.ts";
import { theft } from "../../features/incidents/shared/theft.ts";
import { callWithGuard } from "../ui/guarded-write.ts";
import { useCan } from "../ui/can.ts";
import { Dialog } from "../ui/dialog.tsx";
import { Choice, IncludePlain } from "../ui/fields.tsx";
import { whoNamed, WhoInput } from "../ui/holders.tsx";
import { SecretInput } from "../ui/name-inputs.tsx";
import { Actions, Page } from "../ui/page.tsx";
import { PermittedTabs, type Tab } from "../ui/permitted-tabs.tsx";
import { useParameter } from "../ui/search.ts";
import { ErrorAlert, Loading } from "../ui/states.tsx";
import { ChecklistView } from "./checklist.tsx";
import { MissingGrantAlert } from "./missing-grant.tsx";
import { ReportView } from "./report.tsx";
import { useStoredTicks } from "./stored-ticks.ts";
import type { InputProps } from "../ui/form.tsx";

type Work = (inquiry: Inquiry) => Promise<Report>;

interface Question extends Omit<Tab, "content"> {
  readonly about?: "Secret" | "Person or principal";
  readonly choice?: readonly [label: string, options: Record<string, string>, initial: string];
  readonly run: (
    inquiry: Inquiry,
    name: string,
    choice: string,
    options: OffboardOptions,
  ) => Promise<Report>;
}

const periods = { 1: "1 day", 7: "7 days", 30: "30 days", 90: "90 days", all: "All records" };
const startOf = (days: string): number => (days === "all" ? 0 : Date.now() - Number(days) * 864e5);
const actions = {
  GetSecretValue: "Read the value",
  PutSecretValue: "Write a value",
  DeleteSecret: "Delete",
  PutResourcePolicy: "Change the policy",
};

const questions: readonly Question[] = [
  {
    id: "who-can",
    label: "Who can",
    needs: "ListSecretAccess",
    about: "Secret",
    choice: ["Action", actions, "GetSecretValue"],
    run: whoCan,
  },
  {
    id: "readers",
    label: "Readers",
    // An owner may call SummarizeAudit only with a secret's name, which is not known yet.
    needs: "SearchAudit",
    about: "Secret",
    choice: ["Period", periods, "30"],
    run: (inquiry, name, days) => readers(inquiry, name, startOf(days)),
  },
  {
    id: "offboard",
    label: "Offboard",
    needs: "SummarizeAudit",
    about: "Person or principal",
    choice: ["Period", periods, "all"],
    run: (inquiry, who, days, options) =>
      offboard(inquiry, who, { ...options, dryRun: true, since: startOf(days) }),
  },
  {
    id: "theft",
    label: "Stolen keys",
    needs: "ListExposures",
    run: (inquiry, _name, _choice, options) => theft(inquiry, options),
  },
  {
    id: "suggest",
    label: "Suggest a policy",
    needs: "TracePermissions",
    about: "Person or principal",
    choice: ["Period", periods, "90"],
    run: (inquiry, who, days) => suggest(inquiry, who, startOf(days)),
  },
];

export function Screen(): ReactNode {
  const tabs = questions.map((each) => ({ ...each, content: <Form key={each.id} {...each} /> }));
  return (
    <Page title="Incidents" description="Each question covers all nodes and linked regions.">
      <PermittedTabs tabs={tabs} />
    </Page>
  );
}

/** The last report stays while the next one runs, and if that fails. */
function useReport() {
  const [report, setReport] = useState<Report>();
  const [progress, setProgress] = useState("");
  const { mutate, reset, isPending, error } = useMutation({
    networkMode: "always",
    mutationFn: async (work: Work) => {
      setProgress("");
      const onProgress = (count: number, what: string): void => {
        setProgress(`Read ${count.toLocaleString("en-US")} ${what}`);
      };
      setReport(await work(new Inquiry({ call: callWithGuard, onProgress, isForConsole: true })));
    },
  });
  const discard = (): void => {
    reset();
    setReport(undefined);
  };
  return { report, progress, isPending, error, start: mutate, discard };
}

function Form({ id, about, choice: offered, run }: Question): ReactNode {
  const [named, keepName] = useParameter("name");
  const [typed, setTyped] = useState(named);
  const [choice, setChoice] = useState(offered?.[2] ?? "");
  const [includePlain, setIncludePlain] = useState(false);
  const { report, progress, isPending, error, start, discard } = useReport();
  const name = typed.trim();
  const [who, complete] = useFullName(about);
  // A tick alone records nothing. Only Accept selected adds it to what each later run accepts.
  const [selected, onSelect] = useStoredTicks(`${id} ${name}`);
  const [accept, setAccept] = useStoredTicks(`accepted ${id} ${name}`);
  const lacksName = about !== undefined && name === "";
  const edit = (value: string): void => {
    // A report must not stay under another name, least of all beside the Offboard button.
    if (isPending) return;
    discard();
    setTyped(value);
  };
  const runAccepting = (lines: readonly string[]): void => {
    if (lacksName || isPending) return;
    keepName(name);
    setAccept(lines);
    start(async (each) => run(each, await complete(name), choice, { includePlain, accept: lines }));
  };
  const submit = (event?: SyntheticEvent | Event): void => {
    event?.preventDefault();
    runAccepting(accept);
  };
  useOnArrival(id === "offboard" ? submit : undefined);
  return (
    <SpaceBetween size="l">
      {id === "offboard" && <MissingGrantAlert onGranted={submit} />}
      <form onSubmit={submit}>
        <SpaceBetween size="s">
          <div className={id === "offboard" ? "side-by-side" : "stack"}>
            {about && <Subject about={about} value={typed} onChange={edit} />}
            {offered && <ChoiceField offered={offered} value={choice} onChange={setChoice} />}
          </div>
          {["offboard", "theft"].includes(id) && (
            <IncludePlain checked={includePlain} onChange={setIncludePlain} />
          )}
          <Actions>
            <Button variant="primary" disabled={lacksName} loading={isPending}>
              {id === "offboard" ? "Preview" : "Show"}
            </Button>
            {id === "offboard" && report?.isOfNobody === false && !isPending && (
              <OffboardButton
                who={who}
                options={{ since: startOf(choice), includePlain, accept }}
                start={start}
              />
            )}
          </Actions>
        </SpaceBetween>
      </form>
      {isPending && progress !== "" && <Loading>{progress}</Loading>}
      {error && <ErrorAlert error={error} />}
      {report && (
        <ReportView report={report}>
          {report.checklist && (
            <ChecklistView
              {...{ report, checklist: report.checklist, isPending, selected, onSelect }}
              onAccept={runAccepting}
              onChanged={submit}
            />
          )}
        </ReportView>
      )}
    </SpaceBetween>
  );
}

function useOnArrival(action: (() => void) | undefined): void {
  const onArrival = useEffectEvent(() => action?.());
  useEffect(() => {
    onArrival();
  }, []);
}

/** Returns the full name that the last run was about, and the function that completes a name. */
function useFullName(about: Question["about"]): [string, (name: string) => Promise<string>] {
  const [last, setLast] = useState("");
  const complete = async (name: string): Promise<string> => {
    const full = about === "Person or principal" ? await whoNamed(name) : name;
    setLast(full);
    return full;
  };
  return [last, complete];
}

function ChoiceField({
  offered: [label, options],
  ...input
}: InputProps & { readonly offered: NonNullable<Question["choice"]> }): ReactNode {
  return (
    <FormField label={label}>
      <Choice options={options} {...input} />
    </FormField>
  );
}

function Subject({ about, ...input }: InputProps & Pick<Question, "about">): ReactNode {
  const Input = about === "Secret" ? SecretInput : WhoInput;
  return (
    <FormField label={about}>
      <Input {...input} />
    </FormField>
  );
}

interface OffboardProps {
  readonly who: string;
  readonly options: OffboardOptions;
  readonly start: (work: Work) => void;
}

function OffboardButton({ who, options, start }: OffboardProps): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const [rotate, setRotate] = useState(false);
  const toggle = (): void => {
    setOpen(!isOpen);
  };
  const confirm = (): void => {
    start((inquiry) => offboard(inquiry, who, { ...options, rotate }));
  };
  const own = useCall("WhoAmI", { includeAccess: true }).data;
  if (useCan("Offboard", undefined, { who }) !== true || who.startsWith("role/") || !own) {
    return null;
  }
  if (own.access?.holder === who) return <span role="alert">{ownOffboarding}</span>;
  return (
    <>
      <Button formAction="none" onClick={toggle}>
        Offboard
      </Button>
      {isOpen && (
        <Dialog
          title={`Offboard ${who}`}
          action="Offboard"
          phrase={who.replace(/^[^:/]+:person\//, "")}
          onConfirm={confirm}
          onDismiss={toggle}
        >
          <span>
            Their credentials, sessions and grants are revoked permanently. The syncs that they
            created are paused until an owner resumes them.
          </span>
          <Checkbox
            checked={rotate}
            onChange={({ detail }) => {
              setRotate(detail.checked);
            }}
          >
            Rotate the listed secrets that have a rotation
          </Checkbox>
        </Dialog>
      )}
    </>
  );
}
