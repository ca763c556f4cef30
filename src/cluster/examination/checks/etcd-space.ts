import { MIB } from "../../../support/units.ts";
import { reachableControlPlanes } from "../examination.ts";
import { ETCD_QUOTA_BYTES, isNearlyFull } from "../etcd-quota.ts";
import { critical, suggest, warning } from "../advice.ts";
import { type FindingBody, needsControlPlanes, onCluster, type Rule } from "../rule.ts";

export const etcdSpace: Rule = {
  id: "etcd-space",
  title: "etcd has free space and no alarms",
  unknown: needsControlPlanes,
  diagnose: onCluster((examination) =>
    reachableControlPlanes(examination).flatMap(({ node, etcd }): FindingBody[] => {
      if (etcd === undefined) return [];
      const { alarms, status } = etcd;
      const usage = `the etcd database uses ${Math.round(status.size / MIB)} MiB of its ${ETCD_QUOTA_BYTES / MIB} MiB quota`;
      const defragment = `castle talosctl -- -n ${node.address} etcd defrag`;
      return [
        ...alarms.map((alarm) => {
          const fix =
            alarm === "CORRUPT"
              ? suggest(`castle replace ${node.name}`)
              : suggest(defragment, ", then: etcd alarm disarm");
          return critical(node.name, `etcd has raised the alarm ${alarm}`, fix);
        }),
        ...(isNearlyFull(status.size) ? [warning(node.name, usage, suggest(defragment))] : []),
      ];
    }),
  ),
};
