import type { Check } from "../check.ts";
import { markApplication } from "./application-name.ts";
import { SYSTEM_WORKLOADS } from "./system-workloads.ts";

export const workloads: Check = {
  id: "workloads",
  title: "Everything that Kubernetes should run is ready",
  judge: ({ cluster, objects }) => {
    if (cluster.silent !== undefined) return { unknown: cluster.silent };
    return cluster.workloads
      .filter(({ wanted, ready }) => ready < wanted)
      .filter(
        ({ namespace, name }) =>
          namespace !== "kube-system" || !SYSTEM_WORKLOADS.some((one) => one.name === name),
      )
      .map(({ kind, namespace, name, wanted, ready }) => ({
        severity: ready === 0 ? ("critical" as const) : ("warning" as const),
        object: `${kind} ${namespace}/${name}`,
        message: `${ready} of ${wanted} are ready`,
        fix: `castle kubectl -- -n ${namespace} describe ${kind.toLowerCase()} ${name}`,
      }))
      .map((finding) => markApplication(finding, objects));
  },
};
