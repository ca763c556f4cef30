import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { talosReleases } from "../../src/parts/releases.ts";
import { kubernetesReleases, versions } from "../../src/support/versions.ts";
import { BlogCastle } from "../e2e/blog-castle.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { systemsOf } from "../e2e/cluster.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { skipUnlessFullRun } from "../fixtures/sampling.ts";

const HOUR_MS = 3_600_000;
const [talos = "", kubernetes = ""] = [talosReleases.at(-2), kubernetesReleases.at(-2)];
const SPEC = `talos: { version: ${talos} }
kubernetes: { version: ${kubernetes} }
nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
`;
/** What the versions of SPEC still start with, and the next ones do not. */
const REMOVED = `talos:
  version: ${talos}
  patches:
    - cluster:
        apiServer:
          extraArgs: { feature-gates: AnyVolumeDataSource=true, runtime-config: networking.k8s.io/v1beta1=true }
    - machine:
        kubelet: { extraArgs: { event-storage-age-limit: default=0 } }
        install: { extraKernelArgs: [net.ifnames=0], grubUseUKICmdline: false }
${SPEC.replace(/.*\n/, "")}upgrade: { checks: [{ command: exit 1 }] }
`;

const PAUSE = "registry.k8s.io/pause:3.10";
const shape = z.object({
  done: z.boolean(),
  obstacles: z.array(z.object({ object: z.string() })),
  rehearsal: z
    .object({
      findings: z.array(z.object({ object: z.string(), message: z.string() })),
      untried: z.array(z.string()),
    })
    .optional(),
});

const CLEAN = { obstacles: [], rehearsal: { findings: [], untried: [] } };

/** Two of a kind, in the namespace store. */
function deployment(name: string, container: object, pod: object = {}) {
  const labels = { app: name };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace: "store" },
    spec: {
      replicas: 2,
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: { containers: [{ name, image: PAUSE, ...container }], ...pod },
      },
    },
  };
}

const namespace = {
  apiVersion: "v1",
  kind: "Namespace",
  metadata: { name: "store", labels: { "pod-security.kubernetes.io/enforce": "privileged" } },
};
const barePod = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "shell", namespace: "store" },
  spec: { containers: [{ name: "shell", image: PAUSE }] },
};
/** Ends at once on any other Talos. */
const bound = deployment(
  "bound",
  {
    image: `registry.k8s.io/kube-proxy:${kubernetes}`,
    command: [
      "sh",
      "-c",
      `while read -r l; do [ "$l" = VERSION_ID=${talos} ] && exec sleep 100000; done < /release; exit 1`,
    ],
    volumeMounts: [{ name: "release", mountPath: "/release" }],
  },
  { volumes: [{ name: "release", hostPath: { path: "/etc/os-release" } }] },
);

async function rehearse(castle: CastleCommand, exitCode: number, ...flags: readonly string[]) {
  const result = await castle.try("upgrade", "--rehearse", ...flags, "-o", "json");
  expect(result, `${result.stderr}\n${result.stdout}`).toMatchObject({ exitCode });
  expect(result.stdout + result.stderr).not.toContain("On the twin: To recover");
  return shape.parse(JSON.parse(result.stdout));
}

describe.skipIf(!canRunLab)("the rehearsal of a cluster without a platform", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-rehearsed");
    await castle.spec(SPEC);
    await castle.run("up", "--install-tools");
    await apply(namespace, deployment("cart", {}));
  }, HOUR_MS);
  afterAll(() => castle.remove());
  stopAfterFailure();

  async function apply(...items: readonly object[]): Promise<void> {
    const list = await castle.file("objects.json", { apiVersion: "v1", kind: "List", items });
    await castle.kubectl("apply", "-f", list);
    await castle.kubectl("-n", "store", "wait", "--for=condition=Ready", "pods", "--all", "--timeout=120s");
  }

  it.for([1, 2, 3])(
    "has no findings for a healthy cluster, run %i",
    { timeout: HOUR_MS },
    async (run, context) => {
      if (run > 1) skipUnlessFullRun(context);
      expect(await rehearse(castle, 0)).toEqual({ ...CLEAN, done: false });
    },
  );

  it("reports the obstacles that the cluster shows, without a twin", { timeout: HOUR_MS }, async () => {
    await castle.spec(REMOVED);
    await castle.run("up", "--yes");
    await apply(barePod);
    await castle.kubectl("get", "--raw", "/apis/networking.k8s.io/v1beta1/servicecidrs");
    const { obstacles, rehearsal } = await rehearse(castle, 3);
    expect(rehearsal).toBeUndefined();
    expect(new Set(obstacles.map(({ object }) => object.replace(/ on .*/, "")))).toEqual(
      new Set([
        "exit 1",
        "kubelet",
        "kube-apiserver",
        "Pod store/shell",
        "servicecidrs of networking.k8s.io/v1beta1",
        // Their kernel arguments.
        "t-rehearsed-cp-1",
        "t-rehearsed-worker-1",
      ]),
    );
    await castle.kubectl("-n", "store", "delete", "pod/shell");
    await castle.spec(SPEC);
    await castle.run("up", "--yes");
  });

  it("reports the problems that only the upgraded twin shows", { timeout: HOUR_MS }, async () => {
    const images = join(castle.labs.state, "registry/docker/registry/v2/repositories");
    await cp(join(images, "pause"), join(images, "tea"), { recursive: true });
    await apply(bound, deployment("tea", { image: "castle.local/tea:3.10" }));
    await rm(join(images, "tea"), { recursive: true });
    const map = await castle.kubectl("-n", "kube-system", "get", "configmap", "coredns", "-o", "json");
    const edited = await castle.file("coredns.json", JSON.parse(map.replace("cache 30", "cache 31")));
    await castle.kubectl("replace", "-f", edited);
    const { rehearsal } = await rehearse(castle, 3);
    const objects = rehearsal?.findings.map(({ object }) => object);
    expect(new Set(objects)).toEqual(
      new Set(["castle.local/tea:3.10", "Deployment store/bound", "ConfigMap kube-system/coredns"]),
    );
  });
});

describe.skipIf(!canRunLab)("the rehearsal of a cluster with a blog", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-staged");
    const blog = await BlogCastle.create(castle, SPEC);
    await blog.publish();
  }, HOUR_MS);
  afterAll(() => castle.remove());
  stopAfterFailure();

  it("reports the budgets of the ingress and the blog, whose pods have no other worker", async () => {
    const { obstacles } = await rehearse(castle, 3);
    expect(obstacles).toEqual([
      { object: "PodDisruptionBudget site-blog/web" },
      { object: "PodDisruptionBudget traefik/traefik" },
    ]);
  });

  it("has no findings with a spare worker, and changes nothing", { timeout: HOUR_MS }, async () => {
    expect(await rehearse(castle, 0, "--surge")).toEqual({ ...CLEAN, done: false });
    expect(await systemsOf(castle)).toEqual(Array(2).fill(`Talos (${talos}), ${kubernetes}`));
  });

  it("upgrades the cluster after its twin with --yes", { timeout: HOUR_MS }, async () => {
    expect(await rehearse(castle, 0, "--surge", "--yes", "--no-verify")).toEqual({ ...CLEAN, done: true });
    expect(await systemsOf(castle)).toEqual(
      Array(2).fill(`Talos (${versions.talos}), ${versions.kubernetes}`),
    );
    expect(await castle.run("plan")).toContain("matches its configuration");
  });
});
