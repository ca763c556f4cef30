import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parseDocument } from "yaml";
import { documents } from "../../src/cli/documents.ts";
import { changePlan } from "../../src/cluster/plan/documents.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { HandMadeCluster, MACHINES } from "./adopt/hand-made-cluster.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { NodeVolume } from "./node-volume.ts";
import { stopAfterFailure } from "./one-castle.ts";

const [OAK, ELM, ASH] = MACHINES;

describe.skipIf(!canRunLab)(
  "an adopted cluster with a volume on a control plane, and without a quorum",
  () => {
    let castle: CastleCommand;
    let photos: NodeVolume;
    let data: string;

    beforeAll(async () => {
      castle = await CastleCommand.prepare("t-restore");
      const cluster = new HandMadeCluster(castle, [OAK, ELM, { ...ASH, role: "controlplane" }]);
      await cluster.create({ hasFlux: false });
      // From now on it has its address only from its machine configuration.
      await cluster.withProxmox((client) =>
        client.changeMachine(ASH, { action: "config", form: { delete: "ipconfig0" } }),
      );
      const { endpoint } = (await castle.lab()).descriptor.api;
      await castle.run("adopt", "--talosconfig", cluster.talosconfig, "--endpoint", endpoint);
      const file = join(castle.folder, "castle.yaml");
      const spec = parseDocument(await readFile(file, "utf8"));
      // Without the selection, only the node has the data, and the claim is unprotected.
      spec.set("backup", { keep: 3 });
      await writeFile(file, spec.toString());
      photos = new NodeVolume(castle, "photos");
      data = await photos.deploy(ASH.name);
      await castle.run("backup", "verify", "--new");
      await castle.kubectl("create", "configmap", "after");
      for (const { options } of [OAK, ELM]) await castle.run("lab", "power", "cut", options.name);
    });
    afterAll(() => castle.remove());

    stopAfterFailure();

    it("is offered castle start, and a restore that removes only etcd's data", async () => {
      const { plan, loss, emptyClaims } = await castle.ask(
        documents.CastleRestored.extend({ plan: changePlan }),
        "restore",
        "newest",
        "--dry-run",
      );
      expect(plan?.notes[0]).toContain("castle start");
      expect(plan?.effects.flatMap(({ partitions = [] }) => partitions)).toEqual(["ETCD", "ETCD", "ETCD"]);
      expect(JSON.stringify(loss)).not.toContain("peerserverleases");
      expect(emptyClaims).toEqual([]);
      expect((await castle.try("restore", "newest")).stderr).toContain("castle start");
    });

    it("is restored with the volume's data and the node's static address", async () => {
      expect(await castle.run("restore", "newest", "--yes")).toContain("all workloads are healthy");
      await expect.poll(() => photos.read(), EVENTUALLY).toContain(data);
      expect(await castle.kubectl("get", "configmaps", "-o", "name")).not.toContain("configmap/after");
      expect((await castle.ask(documents.CastleStatus, "status")).etcd.voters).toHaveLength(3);
      expect(await castle.run("plan")).toContain("matches its configuration");
    });
  },
);
