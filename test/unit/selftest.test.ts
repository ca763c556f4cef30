import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { listResources } from "../../src/clients/machines/proxmox/list-resources.ts";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { parseSpecFile } from "../../src/cluster/config/spec-file.ts";
import { formatTestSpec } from "../../src/features/selftest/test-spec.ts";
import { known } from "../../src/spec/known.ts";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { TestLab } from "../contract/hypervisor/lab.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";

const SPEC = `castle: home
hypervisor: { proxmox: { endpoint: "https://192.0.2.2:8006", node: pve1 } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1 }
nodes: { controlPlanes: { count: 1, from: 192.0.2.11 }, workers: { count: 0 } }
`;

async function describeTestCluster(more = "") {
  const cwd = await mkdtemp(join(tmpdir(), "castle-selftest-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const parse = (text: string) => parseSpecFile(fakeTerminal({ cwd }).context, { file: "castle.yaml", text });
  const real = await parse(SPEC + more);
  return (await parse(formatTestSpec(real, "192.0.2.50", real.castle.talos.version))).castle;
}

async function startProxmox() {
  const [castle, lab] = await Promise.all([describeTestCluster(), TestLab.start()]);
  const { connection } = lab;
  const client = new ProxmoxClient(connection);
  onTestFinished(() => client.close().then(() => lab.remove()));
  const list = () => listResources({ castle, connection, client });
  return { lab, client, list, vmid: known(castle.nodes[0]).vmid };
}

test("the node gets no extension that would wait for a patch", async () => {
  const { nodes } = await describeTestCluster(`talos:
  extensions: [siderolabs/tailscale, siderolabs/qemu-guest-agent, siderolabs/zfs]
  patches:
    - { apiVersion: v1alpha1, kind: ExtensionServiceConfig, name: tailscale, environment: [A=b] }
    - { machine: { kernel: { modules: [{ name: zfs }] } } }
`);
  expect(nodes[0]?.extensions).toEqual(["siderolabs/qemu-guest-agent"]);
});

test("a disk that has outlived the VM is left, unless another VM has the ID", async () => {
  const { lab, list, vmid } = await startProxmox();
  expect(await list()).toEqual([]);
  await lab.machine(vmid);
  expect(await list()).toEqual([]);
  lab.hypervisor.datacenter?.file.state.vms.delete(vmid);
  expect(await list()).toEqual([`the disk local-lvm:vm-${vmid}-disk-0`]);
});

test("the node's datastore does not count as empty if it cannot be read", async () => {
  const { client, list } = await startProxmox();
  vi.spyOn(client, "volumes").mockRejectedValue(new CastleError("infra/api-failed", { message: "timeout" }));
  await expect(list()).rejects.toThrow("local-lvm cannot be read");
});

test("it does not ask an ESXi server for images", async () => {
  const { client, list } = await startProxmox();
  vi.spyOn(client, "storages").mockResolvedValue([{ storage: "old", type: "esxi", content: "import" }]);
  expect(await list()).toEqual([]);
});
