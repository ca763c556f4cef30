import { canVote } from "../../../clients/talos/etcd-alarm.ts";
import { reachableControlPlanes } from "../examination.ts";
import { critical, suggest } from "../advice.ts";
import { needsControlPlanes, onCluster, type Rule } from "../rule.ts";

export const etcdHealthy: Rule = {
  id: "etcd-healthy",
  title: "etcd is healthy on every control plane",
  unknown: needsControlPlanes,
  diagnose: onCluster((examination) =>
    reachableControlPlanes(examination).flatMap(({ node, services, etcd }) => {
      const service = services.find(({ id }) => id === "etcd");
      const well = service?.state === "Running" && service.health === "healthy";
      if (well && etcd !== undefined && canVote(etcd.status, etcd.alarms)) return [];
      const words = [
        service === undefined ? "etcd was never started" : `etcd is ${service.state}, ${service.health}`,
        ...(service?.message === undefined || service.message === "" ? [] : [service.message]),
        ...(well && etcd?.status.leader === undefined ? ["it has no leader"] : []),
        ...(etcd?.alarms ?? []).map((alarm) => `it has raised the alarm ${alarm}`),
      ];
      return [critical(node.name, words.join("; "), suggest("castle ghosts"))];
    }),
  ),
};
