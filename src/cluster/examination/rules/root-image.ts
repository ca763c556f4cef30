import type { Rule, FindingBody } from "../rule.ts";
import { listLiveContainers } from "../../../manifests/read/objects/live-pods.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";

/** Only the kubelet knows the image's user, so this matches its message. */
const REFUSED = /container has runAsNonRoot and image (?:will run as root|has non-numeric user)/;

/** The pod sets runAsNonRoot, but neither its securityContext nor its image specifies a numeric non-root user. */
export const rootImage: Rule = {
  id: "root-image",
  title: "A container sets runAsNonRoot, but its image runs as root",
  requiredKinds: ["Pod", "Deployment", "DaemonSet", "StatefulSet"],
  diagnose: (input) =>
    listLiveContainers(input.manifests).flatMap(({ pod, container }): FindingBody | [] => {
      const message = container.state.waiting?.message ?? "";
      if (!REFUSED.test(message)) return [];
      const object = objectName(pod.workload);
      return {
        severity: "critical",
        object,
        cause: object,
        message: `${container.title} cannot start: runAsNonRoot is set, but its image has no numeric non-root user`,
        evidence: [`${objectName(pod.manifest)}, image ${container.image}: ${message}`],
        fix: "set runAsUser to the ID of the image's user, or use an image whose USER is a number other than 0",
        command: editCommand(input, pod.workload),
      };
    }),
};
