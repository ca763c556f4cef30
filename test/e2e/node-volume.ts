import { vi } from "vitest";
import { type CastleCommand, EVENTUALLY } from "./castle-command.ts";

/** An application with a claim on a folder of one node. It appends a random line to a file whenever it starts. */
export class NodeVolume {
  readonly #castle: CastleCommand;
  readonly #name: string;

  constructor(castle: CastleCommand, name: string) {
    this.#castle = castle;
    this.#name = name;
  }

  /** @returns the first line */
  async deploy(
    node: string,
    { path = `/var/${this.#name}`, isPinned = true, storageClassName = "" } = {},
  ): Promise<string> {
    const [castle, name] = [this.#castle, this.#name];
    const version = await castle.kubectl(
      "get",
      "node",
      node,
      "-o=jsonpath={.status.nodeInfo.kubeletVersion}",
    );
    const claim = { accessModes: ["ReadWriteOnce"], storageClassName };
    const isStatic = storageClassName === "";
    const pin = { key: "kubernetes.io/hostname", operator: "In", values: [node] };
    const volume = {
      ...claim,
      capacity: { storage: "1Gi" },
      hostPath: { path },
      ...(isPinned && { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [pin] }] } } }),
    };
    const container = {
      name,
      // Every lab has this image, and there it has a shell.
      image: `registry.k8s.io/kube-proxy:${version}`,
      command: ["sh", "-c", "cat /proc/sys/kernel/random/uuid >>/data/starts; exec sleep infinity"],
      volumeMounts: [{ name, mountPath: "/data" }],
    };
    const template = {
      metadata: { labels: { name } },
      spec: {
        containers: [container],
        nodeSelector: { [pin.key]: node },
        terminationGracePeriodSeconds: 1,
        tolerations: [{ key: "node-role.kubernetes.io/control-plane", operator: "Exists" }],
        volumes: [{ name, persistentVolumeClaim: { claimName: name } }],
      },
    };
    const items = [
      ...(isStatic ? [{ kind: "PersistentVolume", spec: volume }] : []),
      {
        kind: "PersistentVolumeClaim",
        spec: { ...claim, ...(isStatic && { volumeName: name }), resources: { requests: volume.capacity } },
      },
      { apiVersion: "apps/v1", kind: "Deployment", spec: { selector: { matchLabels: { name } }, template } },
    ].map((item) => ({ apiVersion: "v1", metadata: { name }, ...item }));
    await castle.kubectl(
      "apply",
      "-f",
      await castle.file(`${name}.json`, { apiVersion: "v1", kind: "List", items }),
    );
    await vi.waitUntil(async () => (await this.read()).length > 0, EVENTUALLY);
    return (await this.read()).join();
  }

  /** The lines as the application sees them; none while it does not run. */
  async read(): Promise<readonly string[]> {
    const { stdout } = await this.#castle.try(
      "kubectl",
      "--",
      "exec",
      `deployment/${this.#name}`,
      "--",
      "cat",
      "/data/starts",
    );
    return stdout.split("\n").filter(Boolean);
  }
}
