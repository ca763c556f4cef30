import { MIB } from "../../../support/units.ts";
import type { Check } from "../check.ts";
import { reachableControlPlanes } from "../examination.ts";
import { criticalFinding, type Finding, warningFinding } from "../../../manifests/read/finding.ts";
import { ETCD_QUOTA_BYTES, isNearlyFull } from "../etcd-quota.ts";

export const etcdSpace: Check = {
  id: "etcd-space",
  title: "etcd has free space and no alarms",
  requires: "control planes",
  judge: (examination) =>
    reachableControlPlanes(examination).flatMap(({ node, etcd }): Finding[] => {
      if (etcd === undefined) return [];
      const { alarms, status } = etcd;
      const usage = `the etcd database uses ${Math.round(status.size / MIB)} MiB of its ${ETCD_QUOTA_BYTES / MIB} MiB quota`;
      const defragment = `castle talosctl -- -n ${node.address} etcd defrag`;
      return [
        ...alarms.map((alarm) => {
          const fix =
            alarm === "CORRUPT" ? `castle replace ${node.name}` : `${defragment}, then: etcd alarm disarm`;
          return criticalFinding(node.name, `etcd has raised the alarm ${alarm}`, fix);
        }),
        ...(isNearlyFull(status.size) ? [warningFinding(node.name, usage, defragment)] : []),
      ];
    }),
};
