import { reachableNodes } from "../examination.ts";
import { suggest } from "../advice.ts";
import { needsNodes, onCluster, type Rule } from "../rule.ts";

export const diagnostics: Rule = {
  id: "diagnostics",
  title: "Talos reports no warnings",
  unknown: needsNodes,
  diagnose: onCluster((examination) =>
    reachableNodes(examination).flatMap(({ node, diagnostics: found }) =>
      found.map(({ id, message }) => ({
        severity: "warning" as const,
        object: node.name,
        message: `${id}: ${message}`,
        ...suggest(`castle talosctl -- -n ${node.address} get diagnostics`),
      })),
    ),
  ),
};
