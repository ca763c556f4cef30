import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { bootsOf, type Node, nodesOf } from "./cluster.ts";
import { stopAfterFailure } from "./one-castle.ts";

const BASE = `network: { vip: off }
nodes:
  controlPlanes: { count: 1, workloads: true }
  workers: { count: 0 }
`;
const POOL = `  pools:
    db:
      count: 1 # for the database
      from: 192.168.1.221
      names: [pantry]
      labels: { tier: data, node-role.kubernetes.io/db: "" }
      taints: ["dedicated=db:NoSchedule"]
      nics: [{ bridge: vmbr1, vlan: 40, mtu: 9000, addresses: [10.0.40.1/24] }]
      disks: [{ size: 10GiB }]
      patches:
        - [{ op: add, path: /machine/nodeAnnotations, value: { patched: json } }]
`;
const OVERRIDES = `  overrides:
    pantry: { patches: ["@pantry.yaml"] }
`;
const PATCH = `apiVersion: v1alpha1
kind: HostnameConfig
hostname: pantry
auto: "off"
---
apiVersion: v1alpha1
kind: ResolverConfig
searchDomains: { domains: [home.arpa] }
---
apiVersion: v1alpha1
kind: KubeletConfig
config: { maxPods: 150 }
`;

const strings = z.record(z.string(), z.string());
const nodeShape = z.object({
  metadata: z.object({ uid: z.string(), labels: strings, annotations: strings }),
  spec: z.object({ taints: z.array(strings).default([]) }),
  status: z.object({ capacity: strings }),
});

describe.skipIf(!canRunLab)("a pool", () => {
  let castle: CastleCommand;
  let planes: readonly Node[];
  let planeBoots: readonly string[];
  let firstNodes: readonly Node[];
  let boots: readonly string[];

  const readSpec = () => readFile(join(castle.folder, "castle.yaml"), "utf8");
  const editSpec = async (from: string, to: string) =>
    writeFile(join(castle.folder, "castle.yaml"), (await readSpec()).replace(from, to));
  const readNode = async (name: string) =>
    nodeShape.parse(JSON.parse(await castle.kubectl("get", "node", name, "-o", "json")));
  const listTaints = async (name: string) =>
    (await readNode(name)).spec.taints.map(({ key, value }) => `${key}=${value}`).sort();
  const listNodes = () => castle.kubectl("get", "nodes", "-o", "jsonpath={.items[*].metadata.name}");
  const readPod = (name: string, path: string) =>
    castle.kubectl("get", "pod", name, "-o", `jsonpath={${path}}`);

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-pools");
  });
  afterAll(() => castle.remove());
  stopAfterFailure();

  it("is added to a running cluster of one node", async () => {
    await castle.spec(BASE);
    await castle.run("up");
    planes = await nodesOf(castle);
    planeBoots = await bootsOf(castle, planes);
    await writeFile(join(castle.folder, "pantry.yaml"), PATCH);
    await castle.spec(BASE + POOL);
    firstNodes = await nodesOf(castle);
    await castle.spec(BASE + POOL + OVERRIDES);
    await castle.run("up");
    boots = await bootsOf(castle, firstNodes);
    expect(await castle.run("status")).toMatch(/pantry +worker +db +192\.168\.1\.221/);
  });

  it("gives its node labels, taints, a second card and patches", async () => {
    await expect
      .poll(() => readNode("pantry"), EVENTUALLY)
      .toMatchObject({
        metadata: {
          labels: {
            tier: "data",
            "node-role.kubernetes.io/db": "",
            "topology.kubernetes.io/region": "t-pools",
            "topology.kubernetes.io/zone": expect.stringMatching(/^pve/),
          },
          annotations: { patched: "json" },
        },
        spec: { taints: [{ key: "dedicated", value: "db", effect: "NoSchedule" }] },
        status: { capacity: { pods: "150" } },
      });
    expect(await castle.talosctl("-n", "pantry", "get", "addresses")).toContain("eth1/10.0.40.1/24");
    expect(await castle.talosctl("-n", "pantry", "get", "link", "eth1", "-o", "yaml")).toContain("mtu: 9000");
    expect(await castle.kubectl("get", "node", "pantry", "-o", "wide")).toContain(" 192.168.1.221 ");
    expect(await castle.talosctl("-n", "pantry", "get", "resolvers", "-o", "yaml")).toContain("home.arpa");
  });

  it("takes only pods that tolerate its taint", async () => {
    for (const [name, tolerations] of Object.entries({
      plain: [],
      tolerant: [{ key: "dedicated", operator: "Exists" }],
    })) {
      const overrides = JSON.stringify({ spec: { nodeSelector: { tier: "data" }, tolerations } });
      // Only the scheduling matters.
      await castle.kubectl(
        "run",
        name,
        "--image=none",
        "--image-pull-policy=Never",
        `--overrides=${overrides}`,
      );
    }
    await expect.poll(() => readPod("tolerant", ".spec.nodeName"), EVENTUALLY).toBe("pantry");
    await expect
      .poll(() => readPod("plain", ".status.conditions[0].message"), EVENTUALLY)
      .toContain("untolerated taint");
    await castle.kubectl("delete", "pods", "plain", "tolerant", "--now", "--wait=false");
  });

  it("changes its taint and label, and keeps those that others set", async () => {
    await castle.kubectl("taint", "node", "pantry", "mine=yes:PreferNoSchedule");
    await castle.kubectl("label", "node", "pantry", "node-role.kubernetes.io/mine=");
    await editSpec("dedicated=db", "reserved=sql");
    await editSpec("kubernetes.io/db", "kubernetes.io/sql");
    expect(await castle.try("plan")).toMatchObject({
      exitCode: 3,
      stdout: expect.stringContaining('taint dedicated:NoSchedule "db" → (none)'),
    });
    await castle.run("up");
    await expect.poll(() => listTaints("pantry"), EVENTUALLY).toEqual(["mine=yes", "reserved=sql"]);
    expect(await castle.kubectl("get", "node", "pantry")).toContain(" mine,sql ");
  });

  it("grows by a node with a name of its own", async () => {
    const before = await readSpec();
    await castle.run("scale", "--pool", "db=2", "--names", "cellar");
    expect(await readSpec()).toBe(
      before
        .replace("1 #", "2 #")
        .replace("[pantry]", "[pantry, cellar]")
        .replace("1/24", "1/24, 10.0.40.2/24"),
    );
    expect(await castle.talosctl("-n", "cellar", "get", "addresses")).toContain("10.0.40.2/24");
    const namespace = `castle-${castle.name}-${firstNodes[1]?.vmid}`;
    await execa("ip", ["netns", "exec", namespace, "bash", "-c", "</dev/tcp/10.0.40.2/50000"]);
  });

  it("refuses another order of its names, also without the local state", async () => {
    await editSpec("pantry, cellar", "cellar, pantry");
    const refusal = { exitCode: 1, stderr: expect.stringContaining("cannot change its name") };
    expect(await castle.try("replace", "cellar", "--yes")).toMatchObject(refusal);
    await rm(join(castle.home, "terraform", "terraform.tfstate"));
    await rm(join(castle.home, "ledger.json"));
    expect(await castle.try("up")).toMatchObject(refusal);
    await editSpec("cellar, pantry", "pantry, cellar");
  });

  it("has a member replaced", async () => {
    const { uid } = (await readNode("cellar")).metadata;
    await castle.run("replace", "cellar", "--yes");
    const { metadata } = await readNode("cellar");
    expect(metadata.uid).not.toBe(uid);
    expect(metadata.labels).toMatchObject({ "node-role.kubernetes.io/sql": "" });
    expect(await listTaints("cellar")).toContain("reserved=sql");
    expect(await castle.run("plan")).toContain("matches its configuration");
  });

  it("shrinks, and no other node has restarted", async () => {
    await castle.run("scale", "--pool", "db", "1", "--yes");
    expect(await listNodes()).toBe("pantry t-pools-cp-1");
    expect(await bootsOf(castle, firstNodes)).toEqual(boots);
  });

  it("is removed after it was deleted from the spec, but only on request", async () => {
    await castle.spec(BASE);
    expect(await castle.try("up", "--yes")).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining("castle scale --prune"),
    });
    expect(await castle.try("scale", "--prune")).toMatchObject({
      exitCode: 2,
      stderr: expect.stringContaining("delete the machine and the system disk of pantry"),
    });
    await castle.run("scale", "--prune", "--yes");
    expect(await listNodes()).toBe("t-pools-cp-1");
    expect(await castle.run("plan")).toContain("matches its configuration");
    expect(await bootsOf(castle, planes)).toEqual(planeBoots);
  });
});
