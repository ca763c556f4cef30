import { describe, expect, it } from "vitest";
import { compareConfigs } from "../../../src/cluster/node/config-diff.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { useCluster } from "../scenario.ts";
import { adopted, ELM, PhotosCluster } from "./cluster.ts";

describe.skipIf(!canRunLab)("an adopted cluster", () => {
  const castle = useCluster(adopted);
  const cluster = new PhotosCluster(castle);

  it("replaces a node with one that has its ID, options, and configuration, and names what differs", async () => {
    const readConfig = () =>
      cluster.talosctl("-n", ELM.address, "get", "machineconfig", "v1alpha1", "-o", "jsonpath={.spec}");
    const config = await readConfig();
    await cluster.kubectl("label", "node", ELM.name, "zigbee=true");
    const { stdout: plan } = await castle.try("replace", "elm.home.example", "--dry-run");
    expect(plan.match(/the new node .*/g)).toEqual([expect.stringContaining("lack the labels zigbee=true")]);
    await castle.run("replace", ELM.name, "--yes");
    expect(compareConfigs(config, await readConfig())).toEqual([]);
    const options = await cluster.readOptions(ELM);
    expect(options).toMatchObject({
      name: "elm",
      memory: "2560",
      scsihw: "virtio-scsi-single",
      startup: "order=3",
    });
    expect(options["tags"]).not.toContain("castle.adopted");
    await castle.run("plan");
  });
});
