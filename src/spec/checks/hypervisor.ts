import type { Draft } from "../draft.ts";
import type { Path } from "../problem.ts";
import { hypervisorKind } from "../outline.ts";
import { checkDuplicates } from "./duplicates.ts";

/** Requires exactly one hypervisor, one list of hosts, and the settings that have no default on Proxmox. */
export function checkHypervisor(draft: Draft): void {
  const hypervisor: Path = ["hypervisor"];
  const proxmox = [...hypervisor, "proxmox"];
  const lab = [...hypervisor, "lab"];
  if (draft.has(proxmox) && draft.has(lab)) {
    const message = "hypervisor has both lab and proxmox, expected one of them";
    draft.problem(hypervisor, { message, hint: "a cluster runs on one hypervisor", part: "key" });
    return;
  }
  if (
    draft.isIntact(hypervisor) &&
    draft.keys(hypervisor).length === 0 &&
    draft.text(hypervisor) === undefined
  ) {
    draft.problem(hypervisor, { message: "hypervisor is empty, expected lab, proxmox or none" });
    return;
  }
  const node = [...proxmox, "node"];
  const nodes = [...proxmox, "nodes"];
  if (draft.has(node) && draft.has(nodes)) {
    const message = "hypervisor.proxmox has both node and nodes, expected one of them";
    draft.problem(nodes, { message, hint: "use node for one host, or nodes for several", part: "key" });
  } else if (hypervisorKind(draft) === "proxmox" && draft.isAbsent(node) && draft.isAbsent(nodes)) {
    draft.problem(node, {
      message: "hypervisor.proxmox.node is missing, expected the name of the Proxmox node",
    });
  }
  const ca = [...proxmox, "ca"];
  if (draft.has(ca) && draft.is([...proxmox, "insecure"], true)) {
    const message = "hypervisor.proxmox has both ca and insecure: true, expected one of them";
    draft.problem(ca, { message, hint: "keep ca, so that the certificate is verified", part: "key" });
  }
  checkDuplicates(draft, nodes);
  checkDuplicates(draft, [...lab, "hosts"]);
}
