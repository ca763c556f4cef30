import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { BlogCastle } from "./blog-castle.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { bootsOf, nodesOf, systemsOf } from "./cluster.ts";
import { ManifestsClone } from "./manifests-clone.ts";
import { nextPatch, prepareNextPatch } from "./next-patch.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { componentOverride } from "./person-git.ts";

const NODES = "nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }\n";
const SPEC = `${NODES}loadBalancer: { provider: cilium }
network: { cni: cilium, cilium: { values: { annotations: { source: spec } } } }
`;

let castle: CastleCommand;

const readSystem = (what: string, path: string) =>
  castle.kubectl("-n", "kube-system", "get", what, `-o=jsonpath={${path}}`);
const readSource = () => readSystem("daemonset/cilium", ".metadata.annotations.source");
const readBoots = async () => bootsOf(castle, await nodesOf(castle));

/** What an agent would change on the host. */
async function readHost() {
  const sysctls = ["timer_migration", "unprivileged_bpf_disabled"];
  return Promise.all(sysctls.map((name) => readFile(`/proc/sys/kernel/${name}`, "utf8")));
}

/** The names of Cilium's programs on a node's cgroup. @param flags "effective" adds those of its ancestors */
async function listPrograms(...flags: string[]) {
  const command = ["bpftool", "cgroup", "show", "/sys/fs/cgroup", ...flags];
  const list = await castle.kubectl("-n", "kube-system", "exec", "daemonset/cilium", "--", ...command);
  return list.match(/cil_\w+/g)?.toSorted() ?? [];
}

describe.skipIf(!canRunLab)("a cluster with Cilium", () => {
  let blog: BlogCastle;
  let host: readonly string[];

  beforeAll(async () => {
    host = await readHost();
    castle = await CastleCommand.prepare("t-cilium");
    blog = await BlogCastle.create(castle, SPEC);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("serves the blog without flannel, kube-proxy and MetalLB, and is healthy", async () => {
    expect(await castle.kubectl("get", "daemonsets", "-A", "-o=name")).toBe("daemonset.apps/cilium");
    expect((await blog.publish()).public.files).toBeGreaterThan(0);
    await blog.waitUntilIdle();
    for (const command of ["health", "doctor", "plan"]) await castle.run(command);
  });

  it("has handed the release to Flux without restarting an agent", async () => {
    expect(await readSystem("daemonset/cilium", ".metadata.labels")).toContain("helm.toolkit.fluxcd.io/name");
    expect(await readSystem("daemonset/cilium", ".metadata.generation")).toBe("1");
    expect(await readSource()).toBe("spec");
  });

  it("keeps a value from Git in castle up", async () => {
    const override = componentOverride(
      { kind: "HelmRelease", name: "castle-cilium" },
      "{ op: add, path: /spec/values/annotations/source, value: git }",
    );
    const clone = await ManifestsClone.open(castle);
    await clone.push(`clusters/${castle.name}/overrides/castle-cilium/kustomization.yaml`, override);
    await castle.run("reconcile");
    expect(await readSource()).toBe("git");
    expect(await castle.try("up")).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining("managed by Flux"),
    });
    expect(await readSource()).toBe("git");
  });

  it("refuses another CNI", async () => {
    for (const cni of ["flannel", "none"]) {
      await castle.spec(`gitops: {}\n${NODES}network: { cni: ${cni} }\n`);
      const { exitCode, stderr } = await castle.try("up");
      expect([exitCode, stderr]).toEqual([2, expect.stringContaining("castle rebuild")]);
    }
    await castle.spec(`gitops: {}\n${SPEC}`);
    await castle.run("plan");
  });

  it("verifies a backup", async () => {
    expect(await castle.try("backup", "verify", "--new")).toMatchObject({ exitCode: 0 });
  });

  it("takes an upgrade of Talos, which restarts both nodes", async () => {
    const boots = await readBoots();
    const { upgrade } = await prepareNextPatch(castle);
    // No other node takes the pods of the only worker.
    const ignoredBudgets = ["site-blog/web", "traefik/traefik"];
    await upgrade({ talos: nextPatch.talos }, (run) => ({ ...run, ignoredBudgets }));
    await expect.poll(async () => (await systemsOf(castle)).join(), EVENTUALLY).toContain(nextPatch.talos);
    expect((await readBoots()).filter((boot) => boots.includes(boot))).toEqual([]);
    expect(await readSource()).toBe("git");
    const stopVisitors = await blog.visitors({ interval: 200 });
    const { answers, lost } = await stopVisitors();
    expect(lost).toBeLessThan(answers.length);
  });

  it("has changed neither the host's sysctls nor its root cgroup", async () => {
    expect(await readHost()).toEqual(host);
    // Only the root has no type.
    await castle.kubectl(
      "-n",
      "kube-system",
      "exec",
      "daemonset/cilium",
      "--",
      "cat",
      "/sys/fs/cgroup/cgroup.type",
    );
    const own = await listPrograms();
    expect(own).not.toEqual([]);
    expect(await listPrograms("effective")).toEqual(own);
  });
});
