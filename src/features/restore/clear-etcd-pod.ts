import { randomUUID } from "node:crypto";
import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, omitAt, setAt } from "../../spec/config-tree.ts";
import type { Secret } from "../../support/secret.ts";
import { joinDocuments, splitDocuments } from "../../clients/talos/config-text.ts";
import { ATTEMPT_ANNOTATION } from "../../formats/kubernetes-keys.ts";

/* The static pod that removes etcd's data and nothing else: docs/concepts/decisions/restore-from-a-snapshot.md. */

const NAME = "castle-clear-etcd";
const PODS = "machine.pods";
const ETCD_USER = 60;

/**
 * Talos restarts etcd whenever it exits, and without data it would start an empty cluster. A folder in place of its key
 * prevents that until the next boot, because the keys are in memory. The boot ID makes the pod harmless if it is ever
 * saved with the configuration.
 *
 * It must not start with white space: Talos 1.11 would then serve YAML that the kubelet cannot parse.
 */
const SCRIPT = `read -r boot </proc/sys/kernel/random/boot_id
[ "$boot" = "$BOOT_ID" ] || exit 0
rm -rf /keys/peer.key
mkdir /keys/peer.key
for process in /proc/[0-9]*; do
  if read -r name <$process/comm && [ "$name" = etcd ] && [ "$(stat -c %u $process)" = ${ETCD_USER} ]; then
    kill -KILL "\${process#/proc/}" || [ ! -e $process ]
    while [ -e $process ]; do sleep 0.1; done
  fi
done
rm -rf /data/* /data/.[!.]*
`;

/**
 * @param image must have a shell and coreutils, as the kubelet's does
 * @param bootId the kernel's
 */
export function addClearPod(config: string, image: string, bootId: string): Secret {
  const folders = Object.entries({ data: "/var/lib/etcd", keys: "/system/secrets/etcd" });
  const container = {
    name: "clear",
    image,
    imagePullPolicy: "IfNotPresent",
    command: ["/bin/sh", "-ec", SCRIPT],
    env: [{ name: "BOOT_ID", value: bootId }],
    securityContext: { runAsUser: 0, capabilities: { drop: ["ALL"], add: ["DAC_OVERRIDE", "KILL"] } },
    volumeMounts: folders.map(([name]) => ({ name, mountPath: `/${name}` })),
  };
  return replacePod(config, {
    apiVersion: "v1",
    kind: "Pod",
    // The kubelet does not run a completed pod again unless it differs.
    metadata: { name: NAME, namespace: "kube-system", annotations: { [ATTEMPT_ANNOTATION]: randomUUID() } },
    spec: {
      hostNetwork: true,
      hostPID: true,
      priorityClassName: "system-node-critical",
      restartPolicy: "OnFailure",
      terminationGracePeriodSeconds: 1,
      containers: [container],
      // Without a type: the kubelet is in its own container and would look for the folders there.
      volumes: folders.map(([name, path]) => ({ name, hostPath: { path } })),
    },
  });
}

export function removeClearPod(config: string): Secret {
  return replacePod(config);
}

function replacePod(config: string, ...added: readonly MachinePatch[]): Secret {
  return joinDocuments(
    splitDocuments(config).map((document) => {
      if (document["kind"] !== undefined) return document;
      const pods = [
        ...getList(document, PODS).filter((pod) => getAt(pod, "metadata.name") !== NAME),
        ...added,
      ];
      return pods.length === 0 ? omitAt(document, PODS) : setAt(document, PODS, pods);
    }),
  );
}
