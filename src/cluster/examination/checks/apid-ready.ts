import { criticalFinding } from "../../../manifests/read/finding.ts";
import type { Check } from "../check.ts";

export const apidReady: Check = {
  id: "apid-ready",
  title: "The machine API responds on every node",
  judge: ({ nodes }) =>
    nodes.flatMap(({ node, unreachable }) => {
      if (unreachable === undefined) return [];
      const message = `its machine API does not respond: ${unreachable}`;
      const fix = node.metal
        ? "switch the machine on, or check its screen and its network cable"
        : "castle status shows whether its machine is on";
      return criticalFinding(node.name, message, fix);
    }),
};
