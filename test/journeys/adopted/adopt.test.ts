import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parse } from "yaml";
import { documents } from "../../../src/cli/documents.ts";
import { exists } from "../../../src/support/exists.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { MACHINES, REGISTRY_PASSWORD } from "../../e2e/adopt/hand-made-cluster.ts";
import { startClient } from "../../e2e/adopt/photos.ts";
import { EVENTUALLY } from "../../e2e/castle-command.ts";
import { useCluster } from "../scenario.ts";
import { adopted, ASH, OAK, PhotosCluster } from "./cluster.ts";

describe.skipIf(!canRunLab)("a cluster that was made without castle", () => {
  const castle = useCluster(adopted, { createsCluster: true });
  const cluster = new PhotosCluster(castle);
  let adopt: readonly string[];
  let stopClient: Awaited<ReturnType<typeof startClient>>;
  let before: Awaited<ReturnType<PhotosCluster["readState"]>>;
  let ofPhotos: typeof before;

  beforeAll(async () => {
    adopt = await cluster.createWithPhotos();
    stopClient = await startClient((await castle.lab()).descriptor.lan.namespace, ASH.address);
    [before, ofPhotos] = await Promise.all([cluster.readState(), cluster.readState(["-n", "photos"])]);
  });
  afterAll(() => stopClient?.());

  it("is described by a dry run, which writes nothing and shows no credential", async () => {
    const [files, options] = [await readdir(castle.folder), await cluster.readOptions(OAK)];
    const plan = await castle.ask(documents.CastleAdopted, ...adopt, "--dry-run");
    expect(parse(plan.files[0]?.text ?? "")).toMatchObject({
      network: { vip: "192.168.1.50" },
      adopted: { nodes: { ash: { link: "eth0", vm: { balloon: 2048 } } } },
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
    expect([await readdir(castle.folder), await cluster.readOptions(OAK)]).toEqual([files, options]);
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
    expect(await cluster.readOptions(OAK)).toMatchObject({
      name: "talos-one",
      tags: "castle-t-adopt;castle.adopted;kubernetes",
    });
    expect(await readFile(join(castle.folder, "t-adopt.patches", "all.yaml"), "utf8")).toContain(
      "password: ${secret:",
    );
  });

  it("keeps every node, configuration, pod and claim through castle up", async () => {
    await castle.run("up");
    expect(await cluster.readState()).toEqual(before);
  });

  it("passes castle health after a backup, and the doctor and the dashboard read it", async () => {
    expect((await castle.try("health")).stdout).toMatch(/Volume photos\/\S+: has no backup/);
    await castle.run("backup");
    await castle.run("health");
    expect(JSON.parse((await castle.try("doctor", "-o", "json")).stdout).kind).not.toBe("Error");
    const dashboard = await castle.run("dashboard", "-o", "json");
    for (const { name } of MACHINES) expect(dashboard).toContain(name);
  });

  it("keeps its application and its claim when gitops is added, and a client loses no request", async () => {
    await cluster.addGitops();
    expect(await cluster.readState(["-n", "photos"])).toEqual(ofPhotos);
    const { served = 0, ...failures } = await stopClient();
    expect(served).toBeGreaterThan(100);
    expect(failures).toEqual({});
  });

  it("applies a label from castle.yaml without a restart", async () => {
    await castle.editSpec(["nodes", "workers", "labels"], { disk: "fast" });
    await castle.run("up");
    await expect
      .poll(() => cluster.query("{.metadata.labels.disk}{.metadata.labels.room}", "nodes"), EVENTUALLY)
      .toContain("ash fastattic");
    expect(await cluster.readBoots()).toEqual(before.boots);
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
    expect(await cluster.readBoots()).toEqual(before.boots);
  });

  it("has printed no password of its configuration", () => {
    expect(castle.outputs.join()).not.toContain(REGISTRY_PASSWORD);
  });
});
