// The offer to share sources with an environment's readers. For a source that the user may not
// share, it shows the command for a manager.
import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Checkbox from "@cloudscape-design/components/checkbox";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { planShares, withShares, type Share } from "../../features/environments/shared/shares.ts";
import type { MissingShare } from "../../generated/public-contract.ts";
import { useTask } from "../ui/change.ts";
import { Dialog } from "../ui/dialog.tsx";
import { notify } from "../ui/notifications.tsx";
import { client } from "../ui/client.ts";
import { ErrorAlert, Loaded } from "../ui/states.tsx";

export function shareText({ folder, source }: MissingShare): string {
  return `${source} with the readers of ${folder}`;
}

export function sourcesIn(shares: readonly MissingShare[]): string {
  return [...new Set(shares.map(({ source }) => source))].join(", ");
}

export interface Offer {
  readonly inputs: ReactNode;
  readonly isLoading: boolean;
  readonly accepted: readonly Share[];
  /** Makes the accepted shares, and revokes them if the change then fails. */
  readonly share: <Result>(change: () => Promise<Result>) => Promise<Result>;
}

/** The boxes start `checked` only in a form whose own button says "Share". */
export function useShareOffer(
  missing: readonly MissingShare[],
  initial: "checked" | "unchecked",
): Offer {
  const distinct = new Map(missing.map((each) => [shareText(each), each]));
  const shares = Array.from(distinct.values(), ({ folder = "", source = "" }) => ({
    folder,
    source,
  }));
  const query = useQuery({
    queryKey: ["planShares", shares],
    queryFn: () => planShares(client, shares),
    enabled: shares.length > 0,
    // Each dry run is audited, so an offer is planned once.
    staleTime: "static",
    gcTime: 0,
  });
  const [choices, setChoices] = useState<Readonly<Record<string, boolean>>>({});
  const isAccepted = (share: Share): boolean => choices[shareText(share)] ?? initial === "checked";
  const accepted = query.data?.possible.filter(isAccepted) ?? [];
  const inputs = shares.length > 0 && (
    <Loaded query={query}>
      {({ possible, rejected }) => (
        <SpaceBetween size="xs">
          <div>A share opens a source to every present and future grant on the environment.</div>
          {possible.map((each) => (
            <Checkbox
              key={shareText(each)}
              checked={isAccepted(each)}
              description={each.warnings.join(" ")}
              onChange={({ detail }) => {
                setChoices({ ...choices, [shareText(each)]: detail.checked });
              }}
            >
              Share {shareText(each)}
            </Checkbox>
          ))}
          {rejected.map((each) => (
            <div key={shareText(each)} className="wrap">
              {each.message}
            </div>
          ))}
        </SpaceBetween>
      )}
    </Loaded>
  );
  const share: Offer["share"] = (change) => withShares(client, accepted, change);
  return { inputs, accepted, share, isLoading: query.isLoading };
}

interface Props {
  readonly shares: readonly MissingShare[];
}

async function shareOnly({ share, accepted }: Offer): Promise<void> {
  await share(() => Promise.resolve());
  notify(`Shared ${sourcesIn(accepted)}.`);
}

/** The offer after a grant or a rule was saved. */
export function ShareAlert({ shares }: Props): ReactNode {
  const [made, setMade] = useState<readonly string[]>([]);
  const left = shares.filter((each) => !made.includes(shareText(each)));
  const offer = useShareOffer(left, "checked");
  const { run, isPending, error } = useTask();
  const share = async (): Promise<void> => {
    await shareOnly(offer);
    setMade([...made, ...offer.accepted.map(shareText)]);
  };
  if (left.length === 0) return null;
  return (
    <Alert type="warning" header={`This access lacks ${sourcesIn(left)}`}>
      <SpaceBetween size="xs">
        {offer.inputs}
        {error && <ErrorAlert error={error} />}
        {offer.accepted.length > 0 && (
          <Button loading={isPending} onClick={() => void run(share)}>
            Share
          </Button>
        )}
      </SpaceBetween>
    </Alert>
  );
}

export function ShareButton({
  shares,
  label = "Share",
}: Props & { readonly label?: string }): ReactNode {
  const [stage, setStage] = useState<"open" | "closed">("closed");
  const offer = useShareOffer(stage === "open" ? shares : [], "checked");
  const task = useTask();
  const opener = (next: typeof stage) => () => {
    task.reset();
    setStage(next);
  };
  if (shares.length === 0) return null;
  return (
    <>
      <Button variant="inline-link" formAction="none" onClick={opener("open")}>
        {label}
      </Button>
      {stage === "open" && (
        <Dialog
          title="Share sources"
          action="Share"
          disabled={offer.accepted.length === 0}
          change={task}
          onConfirm={() => void task.run(() => shareOnly(offer).then(opener("closed")))}
          onDismiss={opener("closed")}
        >
          {offer.inputs}
        </Dialog>
      )}
    </>
  );
}
