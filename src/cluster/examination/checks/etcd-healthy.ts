import { canVote } from "../../../clients/talos/etcd-alarm.ts";
import { criticalFinding } from "../../../manifests/read/finding.ts";
import type { Check } from "../check.ts";
import { reachableControlPlanes } from "../examination.ts";

export const etcdHealthy: Check = {
  id: "etcd-healthy",
  title: "etcd is healthy on every control plane",
  requires: "control planes",
  judge: (examination) =>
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
      return [criticalFinding(node.name, words.join("; "), "castle ghosts")];
    }),
};
