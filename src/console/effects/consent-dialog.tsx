// The common dialog in which guarded-write.ts asks before a harmful write, on top of any page.
import type { ReactNode } from "react";
import type { Question as HazardQuestion } from "../../contract/consent.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { Dialog } from "../ui/dialog.tsx";
import { noConsent, type Question } from "../ui/consent.ts";
import { useBatchEffect } from "./effect.tsx";
import { HazardAlert } from "./hazards.tsx";
import { ReviewDialog } from "./review-dialog.tsx";

const labels = { title: "This change can do harm", action: "Go on anyway" };

export function ConsentDialog({ question }: { readonly question: Question }): ReactNode {
  const { subject } = question;
  if ("unreviewed" in subject) return <ReviewDialog {...question} {...subject} />;
  return "effect" in subject ? (
    <EffectDialog {...question} {...subject} />
  ) : (
    <HazardDialog {...question} {...subject} />
  );
}

function EffectDialog(props: Question & { readonly effect: BatchEffect }): ReactNode {
  const effect = useBatchEffect({ known: props.effect });
  return (
    <Dialog
      {...labels}
      {...(!effect.isHarmful && { action: "Save" })}
      effect={effect}
      onConfirm={() => {
        props.accept(effect.consent);
      }}
      onDismiss={props.cancel}
    >
      <span>Nothing has been changed yet.</span>
    </Dialog>
  );
}

function HazardDialog({ hazards, word, accept, cancel }: Question & HazardQuestion): ReactNode {
  return (
    <Dialog
      {...labels}
      isHarmful
      phrase={word}
      onConfirm={() => {
        accept(noConsent);
      }}
      onDismiss={cancel}
    >
      <span>Nothing has been changed yet.</span>
      <HazardAlert hazards={hazards} />
    </Dialog>
  );
}
