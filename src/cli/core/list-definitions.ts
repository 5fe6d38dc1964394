// Names the environments of an application.
import { byStage } from "../../features/environments/shared/stages.ts";
import { isEnvironmentName } from "./found-file.ts";

/** The environment names of the folders that are directly in `application`. */
export function namesIn(application: string, folders: Iterable<string>): string[] {
  return Array.from(new Set(folders), (folder) => folder.slice(application.length, -1))
    .filter(isEnvironmentName)
    .sort(byStage);
}
