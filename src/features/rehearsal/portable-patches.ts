import type { UserPatch } from "../../spec/castle.ts";
import { getAt, mergeTrees, nestAt } from "../../spec/config-tree.ts";
import { isJsonPatch } from "../../spec/user-patches.ts";

const SECTIONS = [
  "cluster",
  "machine.kubelet",
  // The API host name may be resolvable only through these entries.
  "machine.network.extraHostEntries",
  "machine.nodeAnnotations",
  "machine.nodeLabels",
  "machine.nodeTaints",
  "machine.features.kubePrism",
  "machine.features.kubernetesTalosAPIAccess",
];
/** The documents that replace these sections. */
const KINDS = /^Kube(?!Span|StaticPod)|^StaticHostConfig$/;

/** The Kubernetes settings of the patches. The rest is for disks, network cards and kernels that a lab does not have. */
export function selectPortable(patches: readonly UserPatch[]): readonly UserPatch[] {
  return patches
    .map((patch) => ({ ...patch, content: selectContent(patch.content) }))
    .filter(({ content }) => Object.keys(content).length > 0);
}

function selectContent(content: UserPatch["content"]): UserPatch["content"] {
  if (isJsonPatch(content)) {
    return content.filter(
      (operation) => isPortable(operation.path) && (!("from" in operation) || isPortable(operation.from)),
    );
  }
  if (typeof content["kind"] === "string") return KINDS.test(content["kind"]) ? content : {};
  return SECTIONS.filter((path) => getAt(content, path) !== undefined)
    .map((path) => nestAt(path, getAt(content, path)))
    .reduce((tree, section) => mergeTrees(tree, section), {});
}

function isPortable(pointer: string): boolean {
  return SECTIONS.some((path) => `${pointer}/`.startsWith(`/${path.replaceAll(".", "/")}/`));
}
