import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, statusShape } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";

const SPEC = `network: { vip: off }
nodes:
  controlPlanes:
    names: [oak.lab.example, elm.lab.example, ash.lab.example]
    workloads: true
    proxmox: { scsihw: virtio-scsi-single, scsi0: { iothread: 1 } }
`;

describe.skipIf(!canRunLab)("three control planes without a VIP", () => {
  let castle: CastleCommand;

  const readVoters = async () => (await castle.ask(statusShape, "status")).etcd.voters.toSorted();

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-no-vip");
    await castle.spec(SPEC);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("are created with a warning, and are named without their domain", async () => {
    expect(await castle.run("up", "--install-tools")).toContain("network.vip is off");
    expect(await readVoters()).toEqual(["ash", "elm", "oak"]);
    expect(await castle.talosctl("get", "hostname")).toContain("lab.example");
  });

  it("survive the replacement of the one whose address the API has", async () => {
    await castle.run("replace", "oak", "--yes");
    expect(await readVoters()).toEqual(["ash", "elm", "oak"]);
    await castle.run("plan");
  });
});
