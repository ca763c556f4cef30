import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { sha256 } from "../../support/sha256.ts";
import { type VolumeLocation, formatClaim, volumePath } from "../../manifests/platform/storage/layout.ts";
import { runInMover } from "./mover.ts";

/**
 * Folders enter and leave `volumes` and `replaced` only by renaming, so a folder there is complete even after a kill or
 * power cut. The trash is in the top folder, because a full disk has no room for a new parent.
 */
const PRELUDE = `
data=$1 incoming=$2 replaced=$3 trash=$4
flush() { sync -f .; }
rename() { mkdir -p "\${2%/*}"; mv -T "$1" "$2"; }
discard() { rm -rf "$trash"; if [ -e "$1" ]; then mv -T "$1" "$trash"; flush; rm -rf "$trash"; fi; }
retire() { if [ -d "$data" ]; then discard "$replaced"; rename "$data" "$replaced"; fi; }
`;

function defineChange(script: string) {
  return async (api: KubernetesApi, { claim, node }: VolumeLocation, signal: AbortSignal): Promise<void> => {
    const paths = (["volumes", "incoming", "replaced"] as const).map((area) => volumePath(claim, area));
    const args = [...paths, `trash-${sha256(formatClaim(claim))}`];
    await runInMover(api, { node, script: PRELUDE + script, args, lock: claim, signal });
  };
}

/** Removes what an earlier attempt left in `incoming`, and creates the parent of the claim's folder there. */
export const prepareIncoming = defineChange('rm -rf "$trash" "$incoming"; mkdir -p "${incoming%/*}"');

export const discardIncoming = defineChange('rm -rf "$incoming"');

/** Makes the complete folder in `incoming` the claim's data. The previous data, if any, goes to `replaced`. */
export const swapIncoming = defineChange(`
[ -d "$incoming" ] || { echo "$incoming is missing" >&2; exit 1; }
flush; retire; rename "$incoming" "$data"; flush`);

/** Takes the claim's data to `replaced`, before another node gets it. */
export const retireData = defineChange("retire; flush");

/** Takes the data in `replaced` back, unless the claim has data on this node. */
export const reinstateReplaced = defineChange('[ -d "$data" ] || { rename "$replaced" "$data"; flush; }');

export const dropReplaced = defineChange('discard "$replaced"');

/** The current data goes last, so that an older copy never remains as the only one. */
export const deleteData = defineChange('rm -rf "$incoming"; discard "$replaced"; discard "$data"');
