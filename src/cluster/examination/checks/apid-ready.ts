import { critical, suggest } from "../advice.ts";
import { onCluster, type Rule } from "../rule.ts";

export const apidReady: Rule = {
  id: "apid-ready",
  title: "The machine API responds on every node",
  diagnose: onCluster(({ nodes }) =>
    nodes.flatMap(({ node, unreachable }) => {
      if (unreachable === undefined) return [];
      const message = `its machine API does not respond: ${unreachable}`;
      const fix = node.metal
        ? "switch the machine on, or check its screen and its network cable"
        : suggest("castle status", " shows whether its machine is on");
      return critical(node.name, message, fix);
    }),
  ),
};
