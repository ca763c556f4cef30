import { findDatabaseFolder, UNKNOWN_MAJOR } from "../../../manifests/read/objects/database-engines.ts";
import { selectValues } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { readLastingPod } from "./mounts.ts";

/** Where a workload's databases keep their files. `server` is the engine with its major version. */
export function listDatabaseFolders(workload: Manifest): readonly { server: string; path: string }[] {
  return selectValues(readLastingPod(workload), "containers").flatMap((container) => {
    const found = findDatabaseFolder(container);
    if (found === undefined || found.path.includes(UNKNOWN_MAJOR)) return [];
    return { server: `${found.engine.name} ${found.major}`, path: found.path };
  });
}
