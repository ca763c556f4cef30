import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";

const writeSpec = (controlPlane = "") => `nodes:
  controlPlanes: { count: 1, workloads: true, ${controlPlane} }
  pools:
    gpu: { count: 1, names: [anvil], from: 192.168.1.40, metal: { disk: /dev/nvme0n1 }, extensions: [siderolabs/amdgpu] }
`;

describe.skipIf(!canRunLab)("a cluster whose physical worker is switched off", () => {
  let castle: CastleCommand;
  const listNodes = () => castle.kubectl("get", "nodes", "--show-labels");

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-off");
    await castle.spec(writeSpec());
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("is created without it, and up then fails with the URL of its ISO", async () => {
    const { exitCode, stderr } = await castle.try("up");
    expect(stderr).toMatch(/The cluster is up without anvil.*\n.*\/metal-amd64\.iso/);
    expect(exitCode).toBe(4);
    expect(await listNodes()).toMatch(/t-off-cp-1 +Ready/);
  });

  it("gets its changes once that worker is a Node", async () => {
    const node = { apiVersion: "v1", kind: "Node", metadata: { name: "anvil" } };
    await castle.kubectl("create", "-f", await castle.file("node.json", node));
    await castle.spec(writeSpec("labels: { shelf: top }"));
    expect(await castle.run("up")).toContain("anvil did not respond and was left as it is");
    expect(await listNodes()).toContain("shelf=top");
  });

  it("has no ghost, and keeps the Node through a cure", async () => {
    await castle.run("ghosts", "--cure", "--yes");
    expect(await listNodes()).toMatch(/anvil +(?:NotReady|Unknown)/);
  });

  it("is backed up, and doctor says to switch the machine on", async () => {
    await castle.run("backup");
    expect((await castle.try("doctor")).stdout).toContain("switch the machine on");
  });

  it("loses the Node through scale, with a warning that the machine was not wiped", async () => {
    const { exitCode, stderr } = await castle.try("scale", "--pool", "gpu=0", "--yes");
    expect(stderr).toContain("anvil does not respond, so it was not wiped");
    expect(exitCode).toBe(0);
    expect(await listNodes()).not.toContain("anvil");
  });
});
