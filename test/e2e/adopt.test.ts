import { readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parse, parseDocument } from "yaml";
import { documents } from "../../src/cli/documents.ts";
import { compareConfigs } from "../../src/cluster/node/config-diff.ts";
import { exists } from "../../src/support/exists.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { HandMadeCluster, MACHINES, REGISTRY_PASSWORD } from "./adopt/hand-made-cluster.ts";
import { deployPhotos, PHOTOS_FILE, startClient } from "./adopt/photos.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { bootsOf, systemsOf } from "./cluster.ts";
import { nextPatch, prepareNextPatch } from "./next-patch.ts";
import { stopAfterFailure } from "./one-castle.ts";

const [OAK, ELM, ASH] = MACHINES;

let castle: CastleCommand;
let cluster: HandMadeCluster;
let adopt: readonly string[];

const readBoots = () =>
  bootsOf(
    castle,
    MACHINES.map((machine) => ({ ...machine, mac: "" })),
  );
const readOptions = (machine: { host: string; vmid: number }) =>
  cluster.withProxmox((client) => client.options(machine, "next"));
const readPhotos = () => cluster.talosctl("-n", ASH.address, "read", PHOTOS_FILE);
const query = (template: string, ...what: string[]) =>
  cluster.kubectl("get", ...what, `-o=jsonpath={range .items[*]}{.metadata.name} ${template}{"\\n"}{end}`);

/** What a restart, a new configuration or a deleted object changes. */
async function readState(podNamespaces = ["--all-namespaces"]) {
  const versions = MACHINES.map(async ({ address }) => {
    const text = await cluster.talosctl("-n", address, "get", "machineconfig", "v1alpha1");
    return text.split("\n")[1];
  });
  return {
    boots: await readBoots(),
    bootIds: await query("{.status.nodeInfo.bootID}", "nodes"),
    configs: await Promise.all(versions),
    claims: await query("{.metadata.uid}", "pvc", "--all-namespaces"),
    pods: await query("{.metadata.uid} {.status.containerStatuses[*].containerID}", "pods", ...podNamespaces),
  };
}

async function editSpec(path: readonly string[], value: unknown): Promise<void> {
  const file = join(castle.folder, "castle.yaml");
  const document = parseDocument(await readFile(file, "utf8"));
  document.setIn(path, value);
  await writeFile(file, document.toString());
}

describe.skipIf(!canRunLab)("a cluster that was made without castle", () => {
  let stopClient: Awaited<ReturnType<typeof startClient>> | undefined;
  let before: Awaited<ReturnType<typeof readState>>;
  let ofPhotos: typeof before;
  let data: string;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-adopt");
    cluster = new HandMadeCluster(castle);
    await cluster.create();
    await deployPhotos(castle, cluster);
    await cluster.kubectl(
      "wait",
      "pods",
      "--all",
      "--all-namespaces",
      "--for=condition=Ready",
      "--timeout=240s",
    );
    const { api, lan } = (await castle.lab()).descriptor;
    adopt = ["adopt", "--talosconfig", cluster.talosconfig, "--endpoint", api.endpoint];
    stopClient = await startClient(lan.namespace, ASH.address);
    [before, ofPhotos, data] = await Promise.all([readState(), readState(["-n", "photos"]), readPhotos()]);
  });
  afterAll(async () => {
    await stopClient?.();
    await castle.remove();
  });

  stopAfterFailure();

  it("is described by a dry run, which writes nothing and shows no credential", async () => {
    const [files, options] = [await readdir(castle.folder), await readOptions(OAK)];
    const plan = await castle.ask(documents.CastleAdopted, ...adopt, "--dry-run");
    expect(parse(plan.files[0]?.text ?? "")).toMatchObject({
      network: { vip: "192.168.1.50" },
      adopted: { nodes: { ash: { link: "eth0", vm: { balloon: 2048 } } } },
      backup: { volumes: { include: ["*/*"] } },
      nodes: {
        controlPlanes: { names: ["oak.home.example", "elm.home.example"], cores: 2, cpuType: "host" },
        workers: { disks: [{ size: "5GiB" }] },
        overrides: { oak: { vmid: 310 }, elm: { vmid: 127 }, ash: { vmid: 4711 } },
      },
    });
    expect(plan.claims).toEqual([{ claim: "photos/photos", protection: "selected" }]);
    expect(plan.notes.join()).toContain("two control planes");
    expect(plan.suggestions.join()).toContain("onboot");
    expect(JSON.stringify(plan)).not.toContain(REGISTRY_PASSWORD);
    expect([await readdir(castle.folder), await readOptions(OAK)]).toEqual([files, options]);
  });

  it("is adopted, also after a kill, and then has an empty plan", async () => {
    const killed = castle.start(...adopt);
    await expect
      .poll(() => exists(join(castle.folder, "castle.yaml")), { ...EVENTUALLY, interval: 20 })
      .toBe(true);
    killed.kill("SIGKILL");
    await killed;
    expect(await castle.run(...adopt)).toContain("terraform state rm");
    expect(await castle.run("plan")).toContain("matches its configuration");
    expect(await readOptions(OAK)).toMatchObject({
      name: "talos-one",
      tags: "castle-t-adopt;castle.adopted;kubernetes",
    });
    expect(await readFile(join(castle.folder, "t-adopt.patches", "all.yaml"), "utf8")).toContain(
      "password: ${secret:",
    );
  });

  it("keeps every node, configuration, pod and claim through castle up", async () => {
    await castle.run("up");
    expect(await readState()).toEqual(before);
  });

  it("passes castle health, and the doctor and the dashboard read it", async () => {
    await castle.run("health");
    expect(JSON.parse((await castle.try("doctor", "-o", "json")).stdout).kind).not.toBe("Error");
    const dashboard = await castle.run("dashboard", "-o", "json");
    for (const { name } of MACHINES) expect(dashboard).toContain(name);
  });

  it("keeps its application and its claim when gitops is added, and a client loses no request", async () => {
    await editSpec(["gitops"], { path: "castle", apps: ["clusters/home"] });
    await editSpec(["sites"], []);
    await castle.run("up", "--yes", "--install-tools");
    expect(await readState(["-n", "photos"])).toEqual(ofPhotos);
    const { served = 0, ...failures } = (await stopClient?.()) ?? {};
    expect(served).toBeGreaterThan(100);
    expect(failures).toEqual({});
  });

  it("applies a label from castle.yaml without a restart", async () => {
    await editSpec(["nodes", "workers", "labels"], { disk: "fast" });
    await castle.run("up");
    await expect
      .poll(() => query("{.metadata.labels.disk}{.metadata.labels.room}", "nodes"), EVENTUALLY)
      .toContain("ash fastattic");
    expect(await readBoots()).toEqual(before.boots);
  });

  it("grows from two control planes to three", async () => {
    await castle.run("scale", "--control-planes", "3");
    const { etcd, nodes } = await castle.ask(documents.CastleStatus, "status");
    expect(etcd.voters).toHaveLength(3);
    expect(await readFile(join(castle.folder, "castle.yaml"), "utf8")).toContain("like: oak");
    expect(
      nodes
        .filter(({ etcd: member }) => member)
        .map(({ host }) => host)
        .sort(),
    ).toEqual(["pve1", "pve2", "pve3"]);
    expect(await readBoots()).toEqual(before.boots);
  });

  it("has a backup that is verified", async () => {
    expect(await castle.run("backup", "verify", "--new")).toMatch(/verified/i);
    expect((await castle.ask(documents.CastleVolumes, "volumes")).volumes).toMatchObject([
      { claim: "photos/photos", protection: "backed-up", verified: { level: "cluster" } },
    ]);
  });

  it("gets an extension after a rehearsal, and keeps its data", async () => {
    await editSpec(["nodes", "overrides", ASH.name, "extensions"], ["siderolabs/qemu-guest-agent"]);
    await castle.run("upgrade", "--rehearse", "--yes", "--no-verify", "--ignore-budgets=traefik/traefik");
    expect(await cluster.talosctl("-n", ASH.address, "services")).toMatch(/ext-qemu-guest-agent\s+Running/);
    expect((await readPhotos()).startsWith(data)).toBe(true);
    await castle.run("plan");
  });

  it("replaces a node with one that has its ID, options, and configuration, and names what differs", async () => {
    const readConfig = () =>
      cluster.talosctl("-n", ELM.address, "get", "machineconfig", "v1alpha1", "-o", "jsonpath={.spec}");
    const config = await readConfig();
    await cluster.kubectl("label", "node", ELM.name, "zigbee=true");
    const { stdout: plan } = await castle.try("replace", "elm.home.example", "--dry-run");
    expect(plan.match(/the new node .*/g)).toEqual([expect.stringContaining("lack the labels zigbee=true")]);
    await castle.run("replace", ELM.name, "--yes");
    expect(compareConfigs(config, await readConfig())).toEqual([]);
    const options = await readOptions(ELM);
    expect(options).toMatchObject({
      name: "elm",
      memory: "2560",
      scsihw: "virtio-scsi-single",
      startup: "order=3",
    });
    expect(options["tags"]).not.toContain("castle.adopted");
    await castle.run("plan");
  });

  it("is upgraded to the next releases of Talos and Kubernetes", async () => {
    const file = join(castle.folder, "castle.yaml");
    const text = await readFile(file, "utf8");
    const patch = await prepareNextPatch(castle);
    await patch.upgrade(nextPatch, (run) => ({ ...run, ignoredBudgets: ["traefik/traefik"] }));
    // A lab accepts only the releases that it can build.
    await writeFile(file, text);
    const wanted = `Talos (${nextPatch.talos}), ${nextPatch.kubernetes}`;
    await expect.poll(async () => new Set(await systemsOf(castle)), EVENTUALLY).toEqual(new Set([wanted]));
    expect((await readPhotos()).startsWith(data)).toBe(true);
  });

  it("is left running, with everything that talosctl needs and without castle's tags", async () => {
    const state = await readState(["-n", "photos"]);
    const { folder, files } = await castle.ask(documents.CastleLeft, "leave");
    for (const file of files) expect((await stat(join(folder, file))).mode % 0o100).toBe(0);
    expect(await readOptions(OAK)).toMatchObject({ tags: "kubernetes" });
    const [endpoint] = parse(await readFile(cluster.talosconfig, "utf8")).contexts[castle.name].endpoints;
    const handed = ["--talosconfig", join(folder, "talosconfig"), "-e", endpoint, "-n", ASH.address];
    expect(await cluster.talosctl(...handed, "get", "hostname")).toContain("home.example");
    expect(await readFile(join(folder, "nodes", "ash.yaml"), "utf8")).toContain("room: attic");
    for (const command of ["down", "reset"])
      expect((await castle.try(command, "--yes")).stderr).toContain("lifecycle/handed-over");
    expect(await readState(["-n", "photos"])).toEqual(state);
    expect(castle.outputs.join()).not.toContain(REGISTRY_PASSWORD);
  });

  it("returns to its castle.yaml, with the nodes that castle has created since", async () => {
    expect(await castle.ask(documents.CastleAdopted, "adopt")).toMatchObject({ done: true });
    expect(await readOptions(OAK)).toMatchObject({ tags: expect.stringContaining("castle.adopted") });
    const { stdout } = await castle.try("down", "--dry-run", "-o", "json");
    expect(JSON.parse(stdout).machines).toHaveLength(4);
  });
});
