import type { Castle, MachinePatch } from "../../spec/castle.ts";
import { API_PORT } from "../../spec/control-planes.ts";

const NAME = "vip-warden";
/** The API server's etcd client credentials, owned by the API server's user. */
const ETCD_CLIENT = "/system/secrets/kubernetes/kube-apiserver";
const API_SERVER_USER = 65_534;
const CERTIFICATES = "/certificates";

/** The static pod that speeds up VIP failover: docs/concepts/decisions/vip-warden.md. */
export function vipWarden({ network: { vip, vipWarden: image } }: Castle): readonly MachinePatch[] {
  if (image === undefined) return [];
  return [
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: NAME, namespace: "kube-system", labels: { "app.kubernetes.io/name": NAME } },
      spec: {
        hostNetwork: true,
        priorityClassName: "system-cluster-critical",
        securityContext: {
          runAsNonRoot: true,
          runAsUser: API_SERVER_USER,
          runAsGroup: API_SERVER_USER,
          seccompProfile: { type: "RuntimeDefault" },
        },
        containers: [
          {
            name: NAME,
            image,
            args: [`--vip=${vip}:${API_PORT}`, `--certificates=${CERTIFICATES}`],
            // No CPU limit: throttling would keep it from detecting a failure within a second.
            resources: { limits: { memory: "64Mi" }, requests: { cpu: "10m", memory: "16Mi" } },
            securityContext: {
              allowPrivilegeEscalation: false,
              capabilities: { drop: ["ALL"] },
              readOnlyRootFilesystem: true,
            },
            volumeMounts: [{ name: "etcd-client", mountPath: CERTIFICATES, readOnly: true }],
          },
        ],
        // Without a type: the kubelet is in its own container and would look for it there.
        volumes: [{ name: "etcd-client", hostPath: { path: ETCD_CLIENT } }],
      },
    },
  ];
}
