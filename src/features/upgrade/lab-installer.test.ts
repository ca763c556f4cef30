import { expect, it, onTestFinished } from "vitest";
import { fortress, fortressNode } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { UpgradableNodes } from "../../../test/fixtures/talos/upgradable-nodes.ts";
import type { LabControl } from "../../lab/daemon/control-client.ts";
import { createLabInstaller, listVersions } from "./lab-installer.ts";
import { upgradeTalos } from "./upgrade-talos.ts";

const createCastle = fakeCastles();

it("a Talos upgrade changes no machine while an etcd member is unhealthy", async () => {
  // Five members tolerate two failures, so only the Talos rule prevents this upgrade.
  const castle = {
    ...fortress,
    nodes: [1, 2, 3, 4, 5].map((number) => fortressNode("controlplane", number)),
  };
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  const { run, clients } = await createCastle(
    (node) => (node.name === "fortress-cp-3" ? undefined : nodes.answersOf(node)),
    castle,
  );
  const calls: string[] = [];
  const lab: LabControl = {
    call: (operation) => {
      calls.push(operation);
      return Promise.reject(new Error("nothing may be called"));
    },
  };
  const stub = await nodes.openApi();
  onTestFinished(() => stub.close());
  const context = {
    run,
    clients,
    api: stub.api,
    installer: createLabInstaller(lab),
    renderInstallers: async (talos: string) => new Map([["fortress-cp-1", `installer:${talos}`]]),
    powerCycle: () => Promise.reject(new Error("no machine hangs")),
    replaceNode: () => Promise.reject(new Error("no machine is replaced")),
    syncGuestAgent: () => Promise.reject(new Error("no system has the guest agent")),
    assertHealthy: async () => undefined,
  };
  const from = fortress.talos.version;
  const step = {
    product: "talos",
    id: "talos-1.12",
    from: [from],
    to: "v1.12.6",
    nodes: ["fortress-cp-1"],
  } as const;
  await expect(upgradeTalos(context, step)).rejects.toMatchObject({
    code: "lifecycle/quorum",
    message: expect.stringContaining("an etcd member is not healthy"),
  });
  expect(calls).toEqual([]);
});

const step = (product: "talos" | "kubernetes", from: string, to: string) => ({
  step: { product, id: `${product}-${to}`, from: [from], to, nodes: [], components: [] },
  minutes: 0,
  breakages: [],
});

it("names the pair of versions that runs after each step", () => {
  const steps = [
    step("talos", "v1.11.5", "v1.12.6"),
    step("kubernetes", "v1.34.4", "v1.35.12"),
    step("talos", "v1.12.6", "v1.13.9"),
  ];
  const targets = { talos: "v1.13.9", kubernetes: "v1.35.12" };
  expect(listVersions({ targets, steps })).toEqual([
    { talos: "v1.12.6", kubernetes: "v1.34.4" },
    { talos: "v1.12.6", kubernetes: "v1.35.12" },
    { talos: "v1.13.9", kubernetes: "v1.35.12" },
  ]);
  const only = listVersions({ targets, steps: [step("kubernetes", "v1.34.4", "v1.35.12")] });
  expect(only).toEqual([{ talos: "v1.13.9", kubernetes: "v1.35.12" }]);
});
