import type { Rule } from "../rule.ts";
import { explainRefusedPort } from "../low-ports.ts";
import { podTemplates, runningContainers } from "../../../manifests/read/objects/pods.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";

export const privilegedPort: Rule = {
  id: "privileged-port",
  title: "A non-root container cannot bind a port below 1024",
  requiredKinds: ["Deployment", "DaemonSet", "StatefulSet"],
  diagnose: (input) =>
    podTemplates(input.manifests).flatMap((pod) =>
      runningContainers(pod).flatMap((container) => {
        const ports = new Set(container.ports.map(({ containerPort }) => containerPort));
        return [...ports].flatMap((port) => {
          const reason = explainRefusedPort(input, pod, container, port);
          if (reason === undefined) return [];
          return {
            severity: "critical" as const,
            object: objectName(pod.manifest),
            message: `container ${container.name} does not run as root and cannot bind port ${port}`,
            evidence: [
              `${pod.manifest.origin}: container ${container.name}, containerPort ${port}`,
              `${pod.manifest.origin}: runAsNonRoot or a runAsUser other than 0, without NET_BIND_SERVICE`,
              reason,
            ],
            command: editCommand(input, pod.manifest),
            fix: pod.spec.hostNetwork
              ? `listen on ${port + 8000}, or remove hostNetwork, so that the pod can bind port ${port} in its own network`
              : `listen on ${port + 8000} and make that the targetPort of Service port ${port}`,
          };
        });
      }),
    ),
};
