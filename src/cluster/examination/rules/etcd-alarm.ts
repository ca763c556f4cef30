import type { Rule, FindingBody } from "../rule.ts";
import { reachableControlPlanes } from "../examination.ts";
import { ETCD_QUOTA_BYTES, isNearlyFull } from "../etcd-quota.ts";
import { MIB } from "../../../support/units.ts";

/** With NOSPACE, workloads keep running, but etcd rejects all writes. */
export const etcdAlarm: Rule = {
  id: "etcd-alarm",
  title: "etcd has raised an alarm, or its database is nearly full",
  diagnose: ({ examination }) => {
    if (examination === undefined) return [];
    return reachableControlPlanes(examination).flatMap(({ node, etcd }): FindingBody | [] => {
      if (etcd === undefined) return [];
      const { alarms, status } = etcd;
      const full = isNearlyFull(status.size);
      if (alarms.length === 0 && !full) return [];
      const [size, used] = [status.size, status.sizeInUse].map((bytes) => Math.round(bytes / MIB));
      return {
        severity: alarms.length > 0 ? "critical" : "warning",
        object: node.name,
        message:
          alarms.length > 0
            ? `its etcd has raised ${alarms.join(", ")}: ${alarms.includes("CORRUPT") ? "its data differs from that of the other members" : "all writes are rejected"}`
            : `its etcd database uses ${size} MiB of its ${ETCD_QUOTA_BYTES / MIB} MiB quota`,
        evidence: [
          `etcd ${status.version} on ${node.name}: ${size} MiB on disk, ${used} MiB in use`,
          ...alarms.map((alarm) => `alarm ${alarm}`),
        ],
        fix: alarms.includes("CORRUPT")
          ? "replace the member, so that it rejoins with an empty disk"
          : "defragment the members one at a time, then disarm the alarm",
        command: alarms.includes("CORRUPT")
          ? `castle replace ${node.name}`
          : `castle talosctl -- -n ${node.address} etcd defrag && castle talosctl -- -n ${node.address} etcd alarm disarm`,
      };
    });
  },
};
