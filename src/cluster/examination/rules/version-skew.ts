import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import type { FindingBody, Rule } from "../rule.ts";
import { parseObject } from "../../../manifests/read/objects/live-objects.ts";
import { podTemplates } from "../../../manifests/read/objects/pods.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { parseVersion } from "../../../support/version.ts";

/** From the Kubernetes version skew policy. */
const MAX_MINORS_BEHIND = 3;

export const versionSkew: Rule = {
  id: "version-skew",
  title: "A kubelet or kube-proxy is newer than the API server, or too old for it",
  requiredKinds: ["Node", "DaemonSet"],
  diagnose: (input) => {
    const cluster = input.examination?.cluster;
    if (cluster === undefined || cluster.unreachable !== undefined) return [];
    const server = cluster.version;
    return [
      ...input.manifests.flatMap((manifest) => diagnoseNode(manifest, server)),
      ...podTemplates(input.manifests).flatMap(({ manifest, spec }) =>
        spec.containers.flatMap(({ image }): FindingBody | [] => {
          const version = /\/kube-proxy:(v[\d.]+)/.exec(image)?.[1];
          const wrong = version === undefined ? undefined : describeSkew(version, server);
          if (wrong === undefined) return [];
          return {
            severity: "warning",
            object: objectName(manifest),
            message: `kube-proxy ${version} ${wrong} the API server's ${server}`,
            evidence: [`API server: ${server}`, `image ${image}`],
            fix: `run both at version ${server}`,
            command: editCommand(input, manifest),
          };
        }),
      ),
    ];
  },
};

function diagnoseNode(manifest: Manifest, server: string): FindingBody[] {
  const info = parseObject(manifest, Nodes)?.status.nodeInfo;
  const wrong = info === undefined ? undefined : describeSkew(info.kubeletVersion, server);
  if (info === undefined || wrong === undefined) return [];
  return [
    {
      severity: "critical",
      object: manifest.name,
      message: `its kubelet ${info.kubeletVersion} ${wrong} the API server's ${server}`,
      evidence: [`API server: ${server}`, `Node ${manifest.name}: kubelet ${info.kubeletVersion}`],
      fix: "bring all components to kubernetes.version in castle.yaml",
      command: "castle upgrade",
    },
  ];
}

function describeSkew(version: string, server: string): string | undefined {
  const [one, other] = [parseVersion(version)?.minor, parseVersion(server)?.minor];
  if (one === undefined || other === undefined) return undefined;
  if (one > other) return "is newer than";
  return other - one > MAX_MINORS_BEHIND ? `is ${other - one} minor versions older than` : undefined;
}
