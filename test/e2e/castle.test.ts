import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { CONTROL_PLANE_COMPONENTS } from "../../src/cluster/examination/control-plane-pods.ts";
import { selectLabVersions } from "../../src/lab/host-kernel.ts";
import { cgroupProcesses } from "../../src/lab/machine/cgroup.ts";
import { labCgroup } from "../../src/lab/machine/names.ts";
import { run } from "../../src/support/run.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { testDoctorOnHealthy } from "./broken-cluster/broken-cluster.ts";
import { CastleCommand, createdShape } from "./castle-command.ts";
import { type Node, bootsOf, etcdctl, nodesOf, resolveInCluster, waitForStatus } from "./cluster.ts";
import { ManifestsClone, overrideReplicas, readReplicas, reconciledShape } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { fetchPage } from "./page-visit.ts";
import { testFirstPublication } from "./publications.ts";
import { testFailover } from "./test-failover.ts";
import { testTeardown } from "./test-teardown.ts";

const NAME = "t-e2e";
const HOST = `blog.${NAME}.lan`;
const INGRESS = "192.168.1.230";
const FOLDER = `clusters/${NAME}`;

const platformShape = createdShape.extend({
  platform: z.object({
    revision: z.string().regex(/^main@sha1:[0-9a-f]{40}$/),
    ingress: z.string(),
    sites: z.array(z.object({ name: z.string(), host: z.string(), url: z.string() })),
  }),
});
const openedShape = z.object({ kind: z.literal("SiteOpened"), host: z.literal(HOST), url: z.url() });

/** The one cluster of `npm run test:cluster`: five real nodes with the platform, from `castle up` to `castle down`. */
describe.skipIf(!canRunLab)("a cluster in the lab", () => {
  let castle: CastleCommand;
  let nodes: readonly Node[];
  let created: z.infer<typeof platformShape>;
  const addresses = (role: Node["role"]) =>
    nodes.flatMap((node) => (node.role === role ? [node.address] : [])).join(",");

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await castle.spec("gitops: {}\n");
    nodes = await nodesOf(castle);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("is created from its spec", async () => {
    created = await castle.ask(platformShape, "up", "--install-tools");
    expect(created).toMatchObject({ castle: NAME, vip: "192.168.1.210" });
    expect(created.nodes).toEqual(nodes.map(({ name }) => name));
    expect(created.nodes).toHaveLength(5);
  });

  it("serves a page over HTTPS with a certificate from the lab's CA", async () => {
    expect(created.platform).toMatchObject({
      ingress: INGRESS,
      sites: [{ name: "blog", host: HOST, url: expect.stringMatching(/^http:\/\/blog\.localhost:\d+\/$/) }],
    });
    const page = await fetchPage(castle, INGRESS);
    expect(page).toMatchObject({ status: 200, issuer: expect.stringMatching(/^Pebble/) });
    expect(page.body).toContain("The castle stands");
    const { control } = await castle.lab();
    const { host, port } = await control.call("forward", {
      name: "visit-80",
      targets: [{ address: INGRESS, port: 80 }],
    });
    const args = ["-s", "-o", "/dev/null", "-w", "%{http_code} %{redirect_url}", "-H", `Host: ${HOST}`];
    expect((await run("curl", [...args, `http://${host}:${port}/`])).stdout).toBe(`301 https://${HOST}/`);
  });

  it("serves its site at a URL that a local browser opens without setup", async () => {
    const opened = await castle.ask(openedShape, "open", "blog");
    // Like a browser, curl takes *.localhost for this machine without DNS.
    expect((await run("curl", ["-sS", opened.url])).stdout).toContain("The castle stands");
    expect((await run("curl", ["-sS", opened.url.replace("blog", "shop")])).stdout).toContain(opened.url);
  });

  it("is healthy according to the real talosctl", async () => {
    await castle.talosctl(
      "health",
      "--control-plane-nodes",
      addresses("controlplane"),
      "--worker-nodes",
      addresses("worker"),
    );
    const members = await castle.talosctl("get", "members");
    for (const { name } of nodes) expect(members).toContain(name);
  });

  it("stops kubectl when castle receives SIGTERM", async () => {
    // kubectl handles signals only after its first list, so this waits for the renewal of a lease instead.
    const watch = castle.start("kubectl", "--", "get", "leases", "--all-namespaces", "--watch-only");
    await once(watch.stdout, "data");
    watch.kill("SIGTERM");
    expect(await watch).toMatchObject({ exitCode: 1, isForcefullyTerminated: false });
  });

  it("has three voters according to the real etcdctl", async () => {
    const controlPlanes = nodes.filter(({ role }) => role === "controlplane");
    const { health, members } = await etcdctl(castle, controlPlanes);
    expect(health.map((endpoint) => endpoint.health)).toEqual([true, true, true]);
    expect(members.map(({ name }) => name).sort()).toEqual(controlPlanes.map(({ name }) => name));
    expect(members.filter(({ isLearner }) => isLearner === true)).toEqual([]);
  });

  it("prevents every kubelet from setting panic_on_oops on the host", async () => {
    const mountTables: string[] = [];
    for (const pid of await cgroupProcesses(labCgroup(castle.name))) {
      const read = (file: string) => readFile(`/proc/${pid}/${file}`, "utf8").catch(() => "");
      if ((await read("comm")) === "kubelet\n") mountTables.push(await read("mountinfo"));
    }
    // A kubelet's child has the same name until it runs its program, and may have ended since.
    const kubelets = mountTables.filter((table) => table !== "");
    expect(kubelets.length).toBeGreaterThanOrEqual(nodes.length);
    for (const table of kubelets) expect(table).toMatch(/ \/proc\/sys\/kernel\/panic_on_oops .* tmpfs /);
  });

  it("has five Ready nodes according to the real kubectl", async () => {
    const lines = (await castle.kubectl("get", "nodes", "--no-headers")).trim().split("\n");
    expect(lines.map((line) => line.split(/\s+/).slice(0, 2))).toEqual(
      nodes.map(({ name }) => [name, "Ready"]),
    );
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
  });

  it("runs pods, and resolves names over the pod network", async () => {
    await castle.kubectl(
      "run",
      "visitor",
      `--image=registry.k8s.io/kube-proxy:${selectLabVersions().kubernetes}`,
      "--restart=Never",
      "--command",
      "--",
      "sh",
      "-c",
      "echo alive",
    );
    await castle.kubectl("wait", "pod/visitor", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=120s");
    expect(await castle.kubectl("logs", "visitor")).toBe("alive");
    await castle.kubectl("delete", "pod/visitor");
    const dns = ["-n", "kube-system", "deployment/coredns"];
    await castle.kubectl("wait", ...dns, "--for=condition=Available", "--timeout=120s");
    const worker = nodes.find(({ role }) => role === "worker");
    if (worker === undefined) throw new Error("no worker");
    expect(await resolveInCluster(castle, worker, "kubernetes.default.svc.cluster.local")).toBe("10.96.0.1");
  });

  it("spreads ingress and site over the workers, and runs them without root", async () => {
    for (const namespace of ["traefik", "site-blog"]) {
      const at = await castle.kubectl(
        "-n",
        namespace,
        "get",
        "pods",
        "-o",
        "jsonpath={.items[*].spec.nodeName}",
      );
      expect(new Set(at.split(" ")).size).toBe(2);
    }
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

  it("is unchanged by a second castle up", async () => {
    const boots = await bootsOf(castle, nodes);
    // A kubelet tells the API of a static pod up to a minute after it has started it.
    const planes = nodes.filter(({ role }) => role === "controlplane");
    const mirrors = planes.flatMap(({ name }) =>
      CONTROL_PLANE_COMPONENTS.map((component) => `pod/${component}-${name}`),
    );
    await castle.kubectl("-n", "kube-system", "wait", ...mirrors, "--for=create", "--timeout=120s");
    const pods = () => castle.kubectl("get", "pods", "-A", "-o", "jsonpath={.items[*].metadata.uid}");
    const before = await pods();
    const { revision } = (await castle.ask(platformShape, "up")).platform;
    expect((await castle.ask(platformShape, "up")).platform.revision).toBe(revision);
    expect(await pods()).toBe(before);
    expect(await bootsOf(castle, nodes)).toEqual(boots);
  });

  describe("with the example blog", () => {
    testFirstPublication(() => castle, INGRESS);
  });

  it("applies a push at once by castle reconcile", async () => {
    const manifests = await ManifestsClone.open(castle);
    const head = await manifests.push(`${FOLDER}/overrides/sites/kustomization.yaml`, overrideReplicas(3));
    const { revision, components } = await castle.ask(reconciledShape, "reconcile");
    expect(revision).toBe(`main@sha1:${head}`);
    // A change of the sites wakes nothing else; Flux may have come to them by itself.
    expect(components.filter((name) => name !== "sites")).toEqual([]);
    expect(await readReplicas(castle)).toBe(3);
  });

  describe("the doctor", () => {
    testDoctorOnHealthy(() => castle);
  });

  testFailover(() => castle, ["first"]);
  testTeardown(() => castle);
});
