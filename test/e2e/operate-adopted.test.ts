import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { HandMadeCluster, MACHINES } from "./adopt/hand-made-cluster.ts";
import { deployPhotos, PHOTOS_FILE } from "./adopt/photos.ts";
import { CastleCommand } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { expectError } from "./volumes/database.ts";
import { documents } from "../../src/cli/documents.ts";

const [OAK, , ASH] = MACHINES;

describe.skipIf(!canRunLab)("an adopted cluster with two control planes and a Flux of its own", () => {
  let castle: CastleCommand;
  let cluster: HandMadeCluster;
  let data: string;

  const readOptions = () => cluster.withProxmox((client) => client.options(ASH, "next"));
  const expectIntact = async () => {
    await castle.kubectl("-n", "photos", "rollout", "status", "deployment/photos", "--timeout=120s");
    expect(await castle.talosctl("-n", ASH.address, "read", PHOTOS_FILE)).toContain(data);
    expect(await castle.run("plan")).toContain("matches its configuration");
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-operate-adopted");
    cluster = new HandMadeCluster(castle);
    await cluster.create();
    await deployPhotos(castle, cluster);
    const { endpoint } = (await castle.lab()).descriptor.api;
    await castle.run("adopt", "--talosconfig", cluster.talosconfig, "--endpoint", endpoint);
    data = await cluster.talosctl("-n", ASH.address, "read", PHOTOS_FILE);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("refuses to lose its quorum", async () => {
    await expectError(castle, "lifecycle/quorum", "maintenance", "start", OAK.host, "--yes");
    expect(await castle.run("reboot", OAK.name, "--dry-run")).toContain("cannot restart now");
  });

  it("has its machine's settings unchanged after a maintenance", async () => {
    const { digest: _, ...before } = await readOptions();
    expect(await castle.run("maintenance", "start", ASH.host, "--yes")).toContain("Deployment photos/photos");
    await castle.run("maintenance", "end", ASH.host);
    expect(await readOptions()).toEqual({ ...before, digest: expect.anything() });
    await expectIntact();
  });

  it("keeps its data through a reboot, a stop, and a start", async () => {
    await castle.run("reboot", ASH.name);
    const { nodes } = await castle.ask(documents.CastleStopped, "stop", "--yes");
    expect(nodes.map(({ outcome }) => outcome)).toEqual(MACHINES.map(() => "shut down"));
    expect((await castle.ask(documents.CastleStarted, "start")).warnings).toEqual([]);
    console.log(castle.outputs.slice(-6).join("\n"));
    await expectIntact();
  });

  it("refuses the credentials of its earlier tools after a rotation of the age identity and both CAs", async () => {
    expect(await castle.ask(documents.CredentialRotated, "rotate", "age-identity", "--yes")).toMatchObject({
      done: true,
    });
    await castle.run("rotate", "talos-ca", "--yes");
    await expect(cluster.talosctl("version")).rejects.toThrow(/certificate/);
    await castle.run("rotate", "kubernetes-ca", "--yes");
    await expect(cluster.kubectl("get", "nodes")).rejects.toThrow(/certificate/);
    await expectIntact();
  });
});
