import { HandMadeCluster, MACHINES } from "../../e2e/adopt/hand-made-cluster.ts";
import { deployPhotos, PHOTOS_FILE } from "../../e2e/adopt/photos.ts";
import type { CastleCommand } from "../../e2e/castle-command.ts";
import { bootsOf } from "../../e2e/cluster.ts";
import type { SharedCluster } from "../shared-cluster.ts";

export const [OAK, ELM, ASH] = MACHINES;

/** A cluster that was made without castle, after what adopt.test.ts does: it has gitops and a third control plane. */
export const adopted: SharedCluster = {
  name: "t-adopt",
  async create(castle) {
    const cluster = new PhotosCluster(castle);
    await castle.run(...(await cluster.createWithPhotos()));
    await cluster.addGitops();
    await castle.run("scale", "--control-planes", "3");
  },
};

/** The hand-made cluster with its application, as its owner's own tools see it. */
export class PhotosCluster extends HandMadeCluster {
  readonly #castle: CastleCommand;

  constructor(castle: CastleCommand) {
    super(castle);
    this.#castle = castle;
  }

  /** @returns the command that adopts it */
  async createWithPhotos(): Promise<readonly string[]> {
    await this.create();
    await deployPhotos(this.#castle, this);
    await this.kubectl(
      "wait",
      "pods",
      "--all",
      "--all-namespaces",
      "--for=condition=Ready",
      "--timeout=240s",
    );
    const { api } = (await this.#castle.lab()).descriptor;
    return ["adopt", "--talosconfig", this.talosconfig, "--endpoint", api.endpoint];
  }

  async addGitops(): Promise<void> {
    await this.#castle.editSpec(["gitops"], { path: "castle", apps: ["clusters/home"] });
    await this.#castle.editSpec(["sites"], []);
    await this.#castle.run("up", "--yes", "--install-tools");
  }

  readBoots(): Promise<readonly string[]> {
    return bootsOf(
      this.#castle,
      MACHINES.map((machine) => ({ ...machine, mac: "" })),
    );
  }

  readOptions(machine: { host: string; vmid: number }) {
    return this.withProxmox((client) => client.options(machine, "next"));
  }

  readPhotos(): Promise<string> {
    return this.talosctl("-n", ASH.address, "read", PHOTOS_FILE);
  }

  query(template: string, ...what: string[]): Promise<string> {
    return this.kubectl(
      "get",
      ...what,
      `-o=jsonpath={range .items[*]}{.metadata.name} ${template}{"\\n"}{end}`,
    );
  }

  /** What a restart, a new configuration or a deleted object changes. */
  async readState(podNamespaces = ["--all-namespaces"]) {
    const versions = MACHINES.map(async ({ address }) => {
      const text = await this.talosctl("-n", address, "get", "machineconfig", "v1alpha1");
      return text.split("\n")[1];
    });
    return {
      boots: await this.readBoots(),
      bootIds: await this.query("{.status.nodeInfo.bootID}", "nodes"),
      configs: await Promise.all(versions),
      claims: await this.query("{.metadata.uid}", "pvc", "--all-namespaces"),
      pods: await this.query(
        "{.metadata.uid} {.status.containerStatuses[*].containerID}",
        "pods",
        ...podNamespaces,
      ),
    };
  }
}
