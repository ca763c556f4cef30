import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { talosReleases } from "../../src/parts/releases.ts";
import { kubernetesReleases, versions } from "../../src/support/versions.ts";
import { BlogCastle, type Released } from "../e2e/blog-castle.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { systemsOf, waitForStatus } from "../e2e/cluster.ts";
import { isReset } from "../fixtures/open-loop/address-moves.ts";
import { canRunLab } from "../fixtures/parts.ts";

const HOUR_MS = 3_600_000;
/** Fifty requests a second, of ten visitors: fifty handshakes leave two cores nothing for the nodes. */
const PACE = { interval: 100, requests: 5, duration: 3 * HOUR_MS };

/** Adds its pod's name to a file on a worker's disk, and prints the file. */
const keeper = {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "keeper" },
  spec: {
    selector: { matchLabels: { app: "keeper" } },
    template: {
      metadata: { labels: { app: "keeper" } },
      spec: {
        nodeSelector: { "kubernetes.io/hostname": "t-upgraded-worker-1" },
        terminationGracePeriodSeconds: 1,
        containers: [
          {
            name: "keeper",
            image: `registry.k8s.io/kube-proxy:${kubernetesReleases[0]}`,
            command: ["sh", "-c", "echo $HOSTNAME >> /kept/pods; cat /kept/pods; exec sleep 100000"],
            volumeMounts: [{ name: "kept", mountPath: "/kept" }],
          },
        ],
        volumes: [{ name: "kept", persistentVolumeClaim: { claimName: "kept" } }],
      },
    },
  },
};
const [accessModes, size] = [["ReadWriteOnce"], { storage: "1Mi" }];
const volume = Object.entries({
  PersistentVolume: { accessModes, capacity: size, hostPath: { path: "/var/kept" } },
  PersistentVolumeClaim: { accessModes, resources: { requests: size } },
}).map(([kind, spec]) => ({ apiVersion: "v1", kind, metadata: { name: "kept" }, spec }));

describe.skipIf(!canRunLab)("a cluster with the oldest Talos and Kubernetes", () => {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let release: Released;
  let kept: readonly string[];

  async function readVolume(): Promise<readonly string[]> {
    await castle.kubectl("rollout", "status", "deployment/keeper", "--timeout=120s");
    return (await castle.kubectl("logs", "deployment/keeper")).split("\n");
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-upgraded");
    const old = `talos: { version: v1.11.5 }\nkubernetes: { version: ${kubernetesReleases[0]} }\n`;
    blog = await BlogCastle.create(castle, old);
    release = await blog.publish();
    await castle.kubectl("create", "configmap", "witness", "--from-literal=said=before");
    const list = { apiVersion: "v1", kind: "List", items: [...volume, keeper] };
    await castle.kubectl("apply", "-f", await castle.file("keeper.json", list));
    kept = await readVolume();
  }, HOUR_MS);
  afterAll(() => castle.remove());

  it("is upgraded to the newest versions, and its blog loses only a few requests, to cut connections", {
    timeout: 3 * HOUR_MS,
  }, async () => {
    const leave = await blog.visitors(PACE);
    await castle.run("upgrade", "--no-verify");
    const { answers, failures, gap } = await leave();
    console.info(`${answers.length} requests, at most ${gap} ms between two pages; lost:`, failures);
    const failed = answers.filter(({ outcome }) => outcome !== "200");
    console.info(failed.map(({ end }) => new Date(end).toISOString()).join(" "));
    const others = failed.filter((answer) => !isReset(answer));
    expect(others.map(({ at, outcome }) => `${outcome} at ${new Date(at).toISOString()}`)).toEqual([]);
    const visitors = answers.length / PACE.requests;
    expect(failed.length / visitors).toBeLessThan(0.002);
    expect(visitors).toBeGreaterThan(10_000);
  });

  it("is healthy and has its data afterward, and castle.yaml has the running versions", async () => {
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(await systemsOf(castle)).toEqual(
      Array(5).fill(`Talos (${versions.talos}), ${versions.kubernetes}`),
    );
    expect(await castle.kubectl("get", "configmap", "witness", "-o", "jsonpath={.data.said}")).toBe("before");
    const pods = await readVolume();
    expect(pods.slice(0, 1)).toEqual(kept);
    // One more for each drain of its worker.
    expect(new Set(pods).size).toBe(talosReleases.length);
    expect(await castle.run("plan")).toContain("matches its configuration");
    expect((await blog.publish()).digest).toBe(release.digest);
  });
});
