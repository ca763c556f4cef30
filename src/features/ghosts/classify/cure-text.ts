import type { Cure } from "./ghost.ts";

/** Describes a cure, without a final period. */
export function formatCure(cure: Cure): string {
  switch (cure.kind) {
    case "wait":
      return `wait: it resolves within ${cure.seconds} s, or becomes a ghost`;
    case "remove-member":
      return `remove member ${cure.member} from etcd`;
    case "wipe-etcd":
      return `wipe ${cure.node}'s disk, including its old etcd data, and let it rejoin`;
    case "reprovision":
      return `recreate ${cure.node}'s machine with an empty disk and this cluster's configuration`;
    case "delete-node":
      return `delete the Node ${cure.node} from Kubernetes`;
    case "expire":
      return `remove ${cure.node} from discovery; otherwise its entry expires within 30 minutes`;
    case "block-upgrade":
      return `roll the upgraded members back to etcd 3.5, upgrade all members to ${cure.until} or newer, and only then to 3.6`;
    default:
      return cure satisfies never;
  }
}
