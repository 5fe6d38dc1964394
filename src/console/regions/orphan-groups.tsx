// One decision for all the orphans of an environment, after a dry run of it.
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import { useEffect, useState, type ReactNode } from "react";
import { breakMessage } from "../../features/environments/shared/effect.ts";
import {
  adoptedLine,
  changedSince,
  findAdoptionHazards,
  relatedWarning,
} from "../../features/replication/shared/orphan-groups.ts";
import type {
  AdoptOrphanResponse,
  DiscardOrphanResponse,
} from "../../generated/public-contract.ts";
import { callDryRun } from "../api.ts";
import { useBatchEffect } from "../effects/effect.tsx";
import { useCan } from "../ui/can.ts";
import { useChange } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { ErrorAlert, Loading } from "../ui/states.tsx";
import { Warning } from "../ui/text.tsx";

interface Decision {
  readonly action: "Adopt" | "Discard";
  readonly prefix: string;
}

const consequences = {
  Adopt: "One batch gives these secrets their lost state.",
  Discard: "No other region has the lost writes of these secrets. This cannot be undone.",
};

export function GroupButton(props: Decision): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const title = `${props.action} the writes to ${props.prefix}`;
  return (
    useCan(`${props.action}Orphan`) === true && (
      <>
        <Button
          variant="inline-link"
          wrapText={false}
          ariaLabel={title}
          onClick={() => {
            setOpen(true);
          }}
        >
          {props.action}
        </Button>
        {isOpen && (
          <GroupDialog
            {...props}
            title={title}
            onClose={() => {
              setOpen(false);
            }}
          />
        )}
      </>
    )
  );
}

type Plan = Partial<AdoptOrphanResponse & DiscardOrphanResponse & { error: Error }>;

/** Returns undefined while it waits. An effect has values, so it stays out of the query cache. */
function usePlan(action: Decision["action"], prefixes: readonly string[]): Plan | undefined {
  const [plans, setPlans] = useState(new Map<readonly string[], Plan>());
  useEffect(() => {
    void callDryRun(`${action}Orphan`, { prefixes })
      .catch((error: unknown) => ({ error: error as Error }))
      .then((plan) => {
        setPlans((earlier) => new Map(earlier).set(prefixes, plan));
      });
  }, [action, prefixes]);
  return plans.get(prefixes);
}

type DialogProps = Decision & { readonly title: string; readonly onClose: () => void };

function GroupDialog({ action, prefix, title, onClose }: DialogProps): ReactNode {
  const [prefixes, setPrefixes] = useState([prefix]);
  const plan = usePlan(action, prefixes);
  const { changes = [], names, warnings = [], related = [], effect: known } = plan ?? {};
  // The server adopts nothing after which an environment would not resolve, whatever the user says.
  const isBreak = known !== undefined && breakMessage(known) !== undefined;
  const hazards = findAdoptionHazards(changes);
  const effect = useBatchEffect({ known, hazards, ...(isBreak && { folder: prefix }) });
  const isPlanned = plan !== undefined && plan.error === undefined;
  const change = useChange(`${action}Orphan`, {
    success: [`${action}ed the writes to ${prefixes.join(", ")}.`, ...warnings].join(" "),
    onSuccess: onClose,
    errors: "inline",
    consent: effect.consent,
  });
  const confirm = async (): Promise<void> => {
    const result = await change.run({
      prefixes,
      ...(hazards.length > 0 && { forced: changedSince(changes) }),
    });
    // A failure may mean that the plan is outdated, and a new array repeats the dry run.
    if (result === undefined) setPrefixes([...prefixes]);
  };
  return (
    <Dialog
      {...{ title, action, change, effect }}
      phrase={action === "Discard" ? "discard" : undefined}
      disabled={!isPlanned || isBreak}
      onConfirm={() => void confirm()}
      onDismiss={onClose}
    >
      {plan === undefined && <Loading />}
      {plan?.error && <ErrorAlert error={plan.error} />}
      {isPlanned && (
        <div className="wrap">
          {consequences[action]}
          <ul>
            {(names ?? changes.map(adoptedLine)).map((line) => (
              <li key={line}>{line}</li>
            ))}
          </ul>
        </div>
      )}
      {warnings.concat(relatedWarning(related) ?? []).map((text) => (
        <Warning key={text}>{text}</Warning>
      ))}
      {[...prefixes.slice(1), ...related].toSorted().map((group) => (
        <Checkbox
          key={group}
          checked={prefixes.includes(group)}
          onChange={({ detail }) => {
            const others = prefixes.filter((each) => each !== group);
            setPrefixes(detail.checked ? [...others, group] : others);
          }}
        >
          Include {group}
        </Checkbox>
      ))}
    </Dialog>
  );
}
