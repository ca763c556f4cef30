import { PersistentVolumeClaims } from "../../clients/kubernetes/model/storage.ts";
import { createObject } from "../../clients/kubernetes/model/write.ts";
import { TemporaryPods } from "../../cluster/backup/volumes/claims/temporary-pods.ts";
import { inspectCastle } from "../../cluster/change/change-castle.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { withApiRetry, withClusterApi } from "../../cluster/infrastructure/cluster-access.ts";
import { runInMover } from "../../cluster/volumes/mover.ts";
import { formatClaim, STORAGE_CLASS, volumePath } from "../../manifests/platform/storage/layout.ts";
import { known } from "../../spec/known.ts";
import { CastleError } from "../../support/errors/castle-error.ts";

const CLAIMS = ["large", "small"].map((name) => ({ namespace: "default", name }));
const WRITE = `
head -c 16777216 /dev/urandom >"$1/archive"
mkdir -p "$2/an album/été"
for size in 0 1 511 4096 65537; do head -c $size /dev/urandom >"$2/an album/été/$size"; done
chown 1000:1000 "$2/an album/été/1"; chmod 600 "$2/an album/été/1"
sync`;
/** Prints a line for each file: its hash, owner, mode, and path. The assignments make a failed program end the script. */
const LIST = `
find "$@" -type f | sort | while read -r file; do
  hash=$(sha256sum <"$file"); status=$(stat -c '%u:%g %a' "$file")
  echo "$hash $status $file"
done`;

/** Writes random files to two new volumes. @returns a line for each file */
export function writeFiles(context: CastleContext): Promise<readonly string[]> {
  return runOnVolumes(context, `${WRITE}${LIST}`, true);
}

/**
 * @param createsClaims the cluster is new, so the volumes have no claims yet
 * @throws CastleError volume/failed
 */
export async function compareFiles(
  context: CastleContext,
  written: readonly string[],
  createsClaims = false,
): Promise<string> {
  const found = await runOnVolumes(context, LIST, createsClaims);
  const differing = [...written, ...found].filter((line) => written.includes(line) !== found.includes(line));
  const names = new Set(differing.map((line) => line.replace(/^.*?\/volumes\//, "")));
  if (names.size === 0) return `${found.length} files match`;
  throw new CastleError("volume/failed", {
    message: `These files differ from those that were written: ${[...names].join(", ")}`,
    hint: "do not rely on this cluster's volumes until the cause is known",
  });
}

/** Starts a pod with each claim, as an application would, and then runs the script with the volumes' folders. */
function runOnVolumes(context: CastleContext, script: string, createsClaims: boolean) {
  const { castle, signal } = context;
  return inspectCastle(context, { needsTools: false }, (opened) => {
    const run = known(opened);
    return withClusterApi(run, (api) => {
      const pods = new TemporaryPods({ api, signal }, "backup");
      return pods.during(async () => {
        for (const metadata of createsClaims ? CLAIMS : []) {
          const resources = { requests: { storage: "100Mi" } };
          const spec = { storageClassName: STORAGE_CLASS, accessModes: ["ReadWriteOnce"], resources };
          const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec };
          await withApiRetry(run, () => createObject(api, PersistentVolumeClaims, claim, signal));
        }
        for (const claim of CLAIMS) await pods.mount(claim, {}, run);
        const args = CLAIMS.map((claim) => volumePath(claim));
        const output = await runInMover(api, { node: known(castle.nodes[0]).name, script, args, signal });
        if (output !== "") return output.trimEnd().split("\n");
        const message = `The volumes ${CLAIMS.map(formatClaim).join(" and ")} are empty`;
        throw new CastleError("volume/failed", { message });
      });
    });
  });
}
