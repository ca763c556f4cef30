import type { Rule, FindingBody } from "../rule.ts";
import { reachableNodes } from "../examination.ts";
import { describeSkew } from "../clock-skew.ts";

/** Skew invalidates new certificates, expires leases early, and reorders logs. */
export const timeSkew: Rule = {
  id: "time-skew",
  title: "A node's clock is wrong",
  diagnose: ({ examination }) => {
    if (examination === undefined) return [];
    return reachableNodes(examination).flatMap(({ node, skew = 0, clock }): FindingBody | [] => {
      const message = describeSkew(skew);
      if (message === undefined) return [];
      return {
        severity: "critical",
        object: node.name,
        message,
        evidence: [
          `boot time and uptime of ${node.name}: ${new Date(examination.at.getTime() + skew).toISOString()}`,
          `this machine: ${examination.at.toISOString()}`,
          `time sync in Talos: ${clock}`,
        ],
        fix: "check the time servers in network.ntp in castle.yaml",
        command: "castle up",
      };
    });
  },
};
