import { expect, test } from "vitest";
import { upgradableCastles } from "../../../test/fixtures/talos/upgradable-castle.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import { upgradeCastle } from "./upgrade.ts";
import { STORAGE_VOLUME } from "../../clients/talos/volumes.ts";

const openCastle = upgradableCastles();

test("tuppr blocks an upgrade until it is suspended", async () => {
  const { nodes, start, tools } = await openCastle(0);
  const { run, source } = await start();
  const upgrade = (annotations: object) => {
    const items = [{ metadata: { name: "kubernetes", annotations } }];
    nodes.objects.set("/apis/tuppr.home-operations.com/v1alpha1/kubernetesupgrades", { items });
    return upgradeCastle(run, { wanted: { kubernetes: "v1.35.12" }, source, tools });
  };
  await expect(upgrade({})).rejects.toThrow(
    "annotate kubernetesupgrade/kubernetes tuppr.home-operations.com/suspend=true",
  );
  expect(nodes.changes).toEqual([]);
  await upgrade({ "tuppr.home-operations.com/suspend": "true" });
  expect(nodes.versions()).toEqual(new Set(["v1.35.12"]));
});

test("an upgrade to Talos 1.14 warns of the volumes that become noexec", async () => {
  const { nodes, start, tools } = await openCastle(0);
  const { run, source } = await start();
  const volumes = [
    { kind: "UserVolumeConfig", name: "local-path" },
    { kind: "UserVolumeConfig", name: "games", mount: { secure: false } },
    STORAGE_VOLUME,
  ].map((volume) => JSON.stringify(volume));
  const { configs } = nodes.nodes;
  for (const [name, config] of configs) configs.set(name, [config, ...volumes].join("\n---\n"));
  const warnings: string[] = [];
  const report = (event: StepEvent) => event.type === "warning" && warnings.push(event.message);
  await upgradeCastle({ ...run, report }, { wanted: { talos: "v1.14.1" }, source, tools });
  expect(warnings.filter((warning) => warning.includes("noexec"))).toEqual([
    expect.stringContaining("UserVolumeConfig local-path on fortress-cp-1"),
  ]);
});
