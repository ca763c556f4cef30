import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import type { StepEvent } from "../../../src/support/journal/step.ts";
import type { MachineRun } from "../../../src/clients/machines/provider.ts";
import { ROLE_PRIVILEGES } from "../../../src/clients/machines/proxmox/privileges.ts";
import { createProxmoxProvider } from "../../../src/clients/machines/proxmox/provider.ts";
import type { CastleNode } from "../../../src/spec/castle.ts";
import { known } from "../../../src/spec/known.ts";
import { testCastle } from "../infra-castle.ts";
import { TestLab, type TestSettings } from "./lab.ts";

export const NODE: CastleNode = { ...known(testCastle().nodes[0]), disk: 2 };
export const TAGS = "castle;castle-fortress";

/** The grants of a token that is limited to the pool k8s. */
export const POOL_GRANTS = Object.fromEntries(
  ["/pool/k8s", "/storage", "/sdn", "/nodes"].map((path) => [path, ROLE_PRIVILEGES]),
);

/** Three hosts for one test, with the machine of `NODE` running on pve1 in the pool k8s. The token has the role Castle. */
export async function startOneMachine(settings: Partial<TestSettings> = {}) {
  const offline = new Set<string>();
  const managed = new Set<number>();
  const lab = await TestLab.start({
    grants: { "/": ROLE_PRIVILEGES },
    jobs: { highAvailability: managed },
    outages: { hosts: offline },
    ...settings,
  });
  onTestFinished(() => lab.remove());
  vi.spyOn(lab.driver, "hasBeenReady").mockResolvedValue(false);
  const { vmid, name, mac } = NODE;
  await lab.call("POST", "pools", { poolid: "k8s" });
  const net0 = `virtio=${mac},bridge=vmbr0`;
  await lab.machine(vmid, "pve1", { name, net0, ide2: "local-lvm:cloudinit", pool: "k8s", start: 1 });
  lab.editAsRoot(vmid, { tags: TAGS });
  const provider = createProxmoxProvider(lab.connection);
  const events: StepEvent[] = [];
  const specify = (...nodes: CastleNode[]): MachineRun => ({
    castle: testCastle({ hypervisor: { ...lab.connection, kind: "proxmox", insecure: false }, nodes }),
    signal: new AbortController().signal,
    report: (event) => events.push(event),
    home: { terraform: join(lab.folder, "terraform") },
    programs: { terraform: { command: "terraform", version: "1.6.0" } },
    provideImages: () => Promise.resolve(),
  });
  return {
    lab,
    offline,
    managed,
    events,
    specify,
    provider,
    manager: known(provider.manager),
    power: known(provider.power),
    datacenter: known(lab.hypervisor.datacenter),
    machine: known(lab.driver.machines.get(vmid)),
    shutdown: { askGuest: async () => lab.driver.exit(vmid, { kind: "shut-down" }), timeout: 60_000 },
  };
}
