import { basename } from "node:path";
import { vi } from "vitest";
import { RESTIC_IMAGE } from "../../../src/manifests/platform/storage/images.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";

/** A write counts as acknowledged once it is on the disk. The acknowledgments go to a data disk, which no command wipes. */
const WRITE = String.raw`[ -e /data/large ] || head -c 50000000 /dev/urandom >/data/large
trap 'exit 0' TERM
while :; do
  line="$(date +%s) $(cat /proc/sys/kernel/random/uuid)"
  echo "$line" >>/data/writes; sync -f /data
  echo "$line" >>/acknowledged/writes; sync -f /acknowledged
  sleep 0.2
done`;

interface Count {
  readonly acknowledged: number;
  readonly lost: readonly string[];
  /** The longest time between two writes since the earlier count, in seconds. */
  readonly downtime: number;
}

/** An application with 50 MB on its node's system disk, which appends a line five times a second. */
export class Counter {
  readonly #castle: CastleCommand;

  constructor(castle: CastleCommand) {
    this.#castle = castle;
  }

  /** @returns the name of its manifest, which is beside castle.yaml */
  async define(node: string): Promise<string> {
    const name = "counter";
    const [accessModes, size] = [["ReadWriteOnce"], { storage: "1Gi" }];
    const pin = { key: "kubernetes.io/hostname", operator: "In", values: [node] };
    const volume = {
      accessModes,
      capacity: size,
      storageClassName: "by-hand",
      hostPath: { path: "/var/counter" },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [pin] }] } },
    };
    const claims = { data: { storageClassName: "by-hand", volumeName: name }, acknowledged: {} };
    const names = Object.keys(claims);
    const volumeMounts = names.map((claim) => ({ name: claim, mountPath: `/${claim}` }));
    const template = {
      metadata: { labels: { name } },
      spec: {
        containers: [{ name, image: RESTIC_IMAGE, command: ["sh", "-ec", WRITE], volumeMounts }],
        volumes: names.map((claim) => ({ name: claim, persistentVolumeClaim: { claimName: claim } })),
      },
    };
    const items = [
      { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec: volume },
      ...Object.entries(claims).map(([claim, spec]) => ({
        apiVersion: "v1",
        kind: "PersistentVolumeClaim",
        metadata: { namespace: "default", name: claim },
        spec: { ...spec, accessModes, resources: { requests: size } },
      })),
      {
        apiVersion: "apps/v1",
        kind: "Deployment",
        metadata: { namespace: "default", name },
        spec: { selector: { matchLabels: { name } }, strategy: { type: "Recreate" }, template },
      },
    ];
    return basename(await this.#castle.file(`${name}.json`, { apiVersion: "v1", kind: "List", items }));
  }

  /** Waits until it has written something new. */
  async read(earlier?: Count): Promise<Count> {
    const now = Date.now() / 1000;
    const acknowledged = await vi.waitUntil(async () => {
      const lines = await this.#readLines("acknowledged");
      return Number.parseInt(lines.at(-1) ?? "0") > now && lines;
    }, EVENTUALLY);
    const written = new Set(await this.#readLines("data"));
    const times = acknowledged.slice((earlier?.acknowledged ?? 1) - 1).map((line) => Number.parseInt(line));
    return {
      acknowledged: acknowledged.length,
      lost: acknowledged.filter((line) => !written.has(line)),
      downtime: Math.max(...times.map((time, index) => time - (times[index - 1] ?? time))),
    };
  }

  async #readLines(claim: string): Promise<string[]> {
    const command = ["exec", "deployment/counter", "--", "cat", `/${claim}/writes`];
    return (await this.#castle.try("kubectl", "--", ...command)).stdout.split("\n").filter(Boolean);
  }
}
