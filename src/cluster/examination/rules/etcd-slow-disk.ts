import type { Rule } from "../rule.ts";
import { reachableControlPlanes } from "../examination.ts";

/** A brief load spike can cause a single warning. A slow disk causes many. */
const MIN_LOG_LINES = 5;

export const etcdSlowDisk: Rule = {
  id: "etcd-slow-disk",
  title: "The disk is too slow for etcd",
  diagnose: ({ examination }) => {
    if (examination === undefined) return [];
    return reachableControlPlanes(examination)
      .filter(({ etcd }) => (etcd?.slow.length ?? 0) >= MIN_LOG_LINES)
      .map(({ node, etcd }) => ({
        severity: "warning" as const,
        object: node.name,
        message: `its etcd reported a slow disk ${etcd?.slow.length} times in the last few minutes, which can cause leader elections`,
        evidence: (etcd?.slow ?? []).slice(-3).map((line) => `etcd on ${node.name}: ${line}`),
        fix: "move the control planes to a faster or less busy disk; etcd needs each sync to take less than 10 ms",
        command: `castle talosctl -- -n ${node.address} logs etcd`,
      }));
  },
};
