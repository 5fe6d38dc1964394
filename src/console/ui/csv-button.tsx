// A button that builds a CSV file in the browser and saves it.
import Button from "@cloudscape-design/components/button";
import { useState, type ReactNode } from "react";
import { notifyError } from "./notifications.tsx";
import { saveFile } from "./save-file.ts";

interface CsvButtonProps {
  /** Without `.csv`. */
  readonly name: string;
  readonly csv: () => string | Promise<string>;
}

export function CsvButton({ name, csv }: CsvButtonProps): ReactNode {
  const [isPending, setPending] = useState(false);
  const download = async (): Promise<void> => {
    setPending(true);
    try {
      // Excel reads a file as UTF-8 only if it has a byte order mark.
      saveFile(`${name}.csv`, new Blob(["\uFEFF", await csv()], { type: "text/csv" }));
    } catch (error) {
      notifyError(error);
    } finally {
      setPending(false);
    }
  };
  return (
    <Button iconName="download" loading={isPending} onClick={() => void download()}>
      Download CSV
    </Button>
  );
}
