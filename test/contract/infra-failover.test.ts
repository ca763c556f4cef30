import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import type { ProxmoxConnection } from "../../src/clients/machines/proxmox/connection.ts";
import { createProxmoxProvider } from "../../src/clients/machines/proxmox/provider.ts";
import { locateTerraform } from "../../src/clients/machines/terraform-program.ts";
import { known } from "../../src/spec/known.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { serveHostApi } from "./hypervisor/host-apis.ts";
import { NODE, POOL_GRANTS, startOneMachine } from "./hypervisor/one-machine.ts";
import { writeMirror } from "./hypervisor/terraform.ts";

const terraformProvider = await partOrSkip("terraform-provider-proxmox");

/** The endpoint is pve3, and one command has run while it was up. */
async function startHosts(
  settings: Parameters<typeof startOneMachine>[0] = {},
  edit: Partial<ProxmoxConnection> = {},
) {
  const hostApis = new Map<string, Awaited<ReturnType<typeof serveHostApi>>>();
  const world = await startOneMachine({ ...settings, hostApis });
  const serve = (last: number) => serveHostApi(world.lab, `127.0.0.${last}`);
  const [pve1, pve2, pve3] = await Promise.all([serve(11), serve(12), serve(13)]);
  hostApis.set("pve1", pve1).set("pve2", pve2).set("pve3", pve3);
  const connection: ProxmoxConnection = {
    ...world.lab.connection,
    endpoint: pve3.endpoint,
    trust: { kind: "certificate", pem: pve3.certificate },
    hostsFile: join(world.lab.folder, "home", "hosts.json"),
    ...edit,
  };
  const run = world.specify(NODE);
  const list = (other: Partial<ProxmoxConnection> = {}) =>
    createProxmoxProvider({ ...connection, ...other }).list(run);
  await list();
  return { ...world, pve1, pve2, pve3, connection, run, list };
}

it.each([
  ["the role on /", {}, {}],
  ["a pool's token", { grants: POOL_GRANTS }, { pool: "k8s" }],
])(
  "takes the lock and stops a machine while the endpoint's host is off, with %s",
  async (_, settings, edit) => {
    const { pve3, offline, managed, connection, run, shutdown, datacenter } = await startHosts(
      settings,
      edit,
    );
    managed.add(NODE.vmid);
    pve3.hang();
    offline.add("pve3");
    const provider = createProxmoxProvider(connection);
    expect(await provider.createLock?.(run).take("stop", undefined)).toContain("castle-fortress-lock-1");
    expect(await provider.power?.off(NODE, shutdown)).toBe(true);
    expect(datacenter.highAvailability.state(NODE.vmid)).toBe("stopped");
  },
);

it.each<Partial<ProxmoxConnection>>([{}, { trust: { kind: "insecure" } }])(
  "sends nothing to a host with another certificate, with %j",
  async (edit) => {
    const { pve1, pve2, pve3, list } = await startHosts({}, edit);
    pve3.close();
    await pve1.replaceCertificate();
    expect(await list()).toMatchObject([{ vmid: NODE.vmid }]);
    pve2.close();
    await expect(list()).rejects.toMatchObject({
      code: "infra/endpoint-unreachable",
      message: expect.stringContaining(`${pve3.endpoint} does not respond: ECONNREFUSED`),
    });
    expect(pve1.state.receivedBytes).toBe(0);
  },
);

it("repeats a read on another host if the endpoint goes off before it responds", async () => {
  const { pve3, datacenter, connection, run } = await startHosts();
  vi.spyOn(datacenter.highAvailability, "state").mockImplementationOnce(() => {
    pve3.close();
    return undefined;
  });
  expect(await createProxmoxProvider(connection).readPower({ vmid: NODE.vmid }, run.signal)).toBe("running");
});

it("reports an endpoint whose certificate is not trusted", async () => {
  const { pve1, pve2, pve3, list } = await startHosts();
  pve1.hang();
  pve2.hang();
  await pve3.replaceCertificate();
  await expect(list()).rejects.toMatchObject({ code: "infra/certificate-untrusted" });
});

it("uses neither a damaged record nor one that an unverified endpoint gave", async () => {
  const { pve3, connection, list } = await startHosts({}, { trust: { kind: "insecure" } });
  pve3.close();
  const unreachable = { code: "infra/endpoint-unreachable" };
  await expect(list({ trust: { kind: "certificate", pem: pve3.certificate } })).rejects.toMatchObject(
    unreachable,
  );
  await writeFile(known(connection.hostsFile), "{");
  await expect(list()).rejects.toMatchObject(unreachable);
});

it.skipIf(terraformProvider === undefined)("gives Terraform another host with its certificate", async () => {
  const { lab, pve3, offline, connection, run } = await startHosts();
  pve3.close();
  offline.add("pve3");
  const programs = {
    terraform: await locateTerraform(),
    terraformConfig: await writeMirror(lab.folder, known(terraformProvider)),
  };
  await createProxmoxProvider(connection).manager?.remove({ ...run, programs }, "machines", [NODE.name]);
  expect(lab.driver.machines.size).toBe(0);
});
