import type { Check } from "../check.ts";
import { reachableNodes } from "../examination.ts";

export const diagnostics: Check = {
  id: "diagnostics",
  title: "Talos reports no warnings",
  requires: "nodes",
  judge: (examination) =>
    reachableNodes(examination).flatMap(({ node, diagnostics: found }) =>
      found.map(({ id, message }) => ({
        severity: "warning" as const,
        object: node.name,
        message: `${id}: ${message}`,
        fix: `castle talosctl -- -n ${node.address} get diagnostics`,
      })),
    ),
};
