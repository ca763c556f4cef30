import type { Check } from "../check.ts";
import { reachableControlPlanes } from "../examination.ts";
import type { Finding } from "../../../manifests/read/finding.ts";
import { ETCD_QUOTA_BYTES, isNearlyFull } from "../etcd-quota.ts";

export const etcdSpace: Check = {
  id: "etcd-space",
  title: "etcd has free space and no alarms",
  requires: "control planes",
  judge: (examination) =>
    reachableControlPlanes(examination).flatMap(({ node, etcd }): Finding[] => {
      if (etcd === undefined) return [];
      const { alarms, status } = etcd;
      const mebibytes = Math.round(status.size / 1024 ** 2);
      return [
        ...alarms.map((alarm) => ({
          severity: "critical" as const,
          object: node.name,
          message: `etcd has raised the alarm ${alarm}`,
          fix:
            alarm === "CORRUPT"
              ? `castle replace ${node.name}`
              : `castle talosctl -- -n ${node.address} etcd defrag, then: etcd alarm disarm`,
        })),
        ...(isNearlyFull(status.size)
          ? [
              {
                severity: "warning" as const,
                object: node.name,
                message: `the etcd database uses ${mebibytes} MiB of its ${ETCD_QUOTA_BYTES / 1024 ** 2} MiB quota`,
                fix: `castle talosctl -- -n ${node.address} etcd defrag`,
              },
            ]
          : []),
      ];
    }),
};
