import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { versions } from "../../src/support/versions.ts";
import { machinePower, powerOn, shutDown } from "../../src/clients/machines/proxmox/machine-power.ts";
import { createPoolLock } from "../../src/clients/machines/proxmox/pool-lock.ts";
import { preflight } from "../../src/clients/machines/proxmox/preflight.ts";
import { ROLE_PRIVILEGES } from "../../src/clients/machines/proxmox/privileges.ts";
import { ProxmoxClient, type ProxmoxQuery } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import { tagNewMachines } from "../../src/clients/machines/proxmox/resource-pool.ts";
import { createDisks, deleteDisks } from "../../src/clients/machines/proxmox/storage/changes.ts";
import { known } from "../../src/spec/known.ts";
import { castle as runCastle, fakeTerminal } from "../fixtures/cli-context.ts";
import { part, partsStore } from "../fixtures/parts.ts";
import { testCastle, withExtensions } from "./infra-castle.ts";
import { type TestProxmox, readOptions, startProxmox } from "./infra-hypervisor.ts";

const page = await readFile(new URL("../../docs/reference/proxmox.md", import.meta.url), "utf8");
const ROLE = [...ROLE_PRIVILEGES, "VM.GuestAgent.Audit"];
const grants: Record<string, readonly string[]> = Object.fromEntries(
  [...page.matchAll(/^pveum acl modify (\S+) /gm)].map(([, path = ""]) => [path, ROLE]),
);
const { nodes } = withExtensions(testCastle(), ["siderolabs/qemu-guest-agent"]);
const plane = known(nodes[0]);
const worker = { ...known(nodes[4]), storage: { size: 2 } };
const castle = testCastle({ nodes: [plane, worker] });
const OTHER = 100;
const highAvailability = new Set<number>();
let proxmox: TestProxmox;
let query: ProxmoxQuery;

const terraform = () => proxmox.terraform(castle, query.connection);
const listFaults = (asked = castle, connection = query.connection) =>
  preflight(asked, connection, { client: query.client });

const kill = () =>
  vi.spyOn(ProxmoxClient.prototype, "changeMachine").mockRejectedValueOnce(new Error("killed"));

async function asRoot(work: () => Promise<unknown>): Promise<void> {
  grants["/"] = ROLE;
  await work();
  delete grants["/"];
}

beforeAll(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"), {
    grants,
    jobs: { highAvailability },
    talosVersions: ["v1.11.5", versions.talos],
  });
  const connection = { ...proxmox.connection, pool: "castle" };
  query = { castle, connection, client: new ProxmoxClient(connection) };
  await asRoot(() => proxmox.lab.task("POST", "nodes/pve1/qemu", { vmid: OTHER, name: "photos" }));
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});
afterAll(async () => {
  await query.client.close();
  await proxmox.lab.remove();
});

describe("a token with only the documented permissions for a pool", () => {
  it("passes the preflight once the pool exists", async () => {
    expect(await listFaults()).toMatchObject([{ hint: expect.stringContaining("pveum pool add castle") }]);
    await asRoot(() => proxmox.lab.call("POST", "pools", { poolid: "castle" }));
    expect(await listFaults()).toEqual([]);
  });

  it("gets its pool from castle init, and castle plan accepts the result", async () => {
    const { folder: cwd, token } = proxmox.lab;
    const { env } = fakeTerminal({ cwd }).context;
    const terminal = {
      cwd,
      env: { ...env, CASTLE_PARTS: partsStore.objects.root, PROXMOX_VE_API_TOKEN: token },
    };
    const flags = [
      "--endpoint",
      proxmox.connection.endpoint,
      "--insecure",
      "--gateway",
      "192.168.1.1/24",
      "--bridge",
      "vmbr0",
    ];
    expect(await runCastle(terminal, "init", "--proxmox", ...flags)).toMatchObject({ exit: 0 });
    expect(await readFile(join(cwd, "castle.yaml"), "utf8")).toContain("    pool: castle\n");
    vi.stubEnv("TF_CLI_CONFIG_FILE", proxmox.cliConfig);
    const { stdout } = await runCastle(terminal, "plan");
    expect(stdout).toContain("+ machine fortress-cp-1");
    expect(stdout).not.toContain("token");
  });

  it("is not told to get the role on / if a permission or the pool in castle.yaml is missing", async () => {
    const [unnamed] = await listFaults(castle, proxmox.connection);
    expect(unnamed?.hint).toBe("set hypervisor.proxmox.pool: castle in castle.yaml");
    const [fault] = await listFaults(castle, { ...query.connection, datastore: "fast" });
    expect(fault?.hint.match(/acl modify \S+/g)).toEqual(["acl modify /storage/fast"]);
  });

  it("cannot see or stop another guest, but finds that its ID is taken", async () => {
    expect(await query.client.guests()).toEqual([]);
    await expect(powerOn(query.client, { host: "pve1", vmid: OTHER })).rejects.toMatchObject({
      code: "infra/permission-denied",
    });
    const [fault] = await listFaults(testCastle({ nodes: [{ ...plane, vmid: OTHER }] }));
    expect(fault?.hint).toContain(`pveum pool modify castle --vms ${OTHER}`);
  });

  it("takes, renews, takes over and releases the lock, which an operator without the pool sees", async () => {
    const lock = createPoolLock(castle.name, query);
    const version = known(await lock.take("one", undefined));
    expect(await lock.take("other", undefined)).toBeUndefined();
    expect(await lock.renew("renewed", { text: "one", version })).toBe("castle/castle-fortress-lock-1");
    const seen = await createPoolLock(castle.name, { ...query, connection: proxmox.connection }).read();
    expect(seen).toEqual({ text: "renewed", version });
    await lock.release({ text: "two", version: known(await lock.take("two", seen)) });
    expect(await lock.read()).toBeUndefined();
  });

  it("cannot create a machine with tags", async () => {
    const form = { vmid: "4000", pool: "castle", tags: "castle" };
    await expect(
      query.client.changeHost("pve1", "qemu", { method: "POST", form, signal: undefined }),
    ).rejects.toThrow("/vms/4000, VM.Config.Options");
  });

  it("creates data disks and machines, also if it is interrupted before it tags them", async () => {
    kill();
    await expect(createDisks(query, () => undefined)).rejects.toThrow("killed");
    expect(await listFaults()).toEqual([]);
    await createDisks(query, () => undefined);
    kill();
    await expect(terraform().apply()).rejects.toThrow("killed");
    expect(await listFaults()).toEqual([]);
    expect(await terraform().plan()).toMatchObject({ creates: [], clean: false });
    await tagNewMachines(query);
    await terraform().apply();
    expect(await terraform().plan()).toMatchObject({ clean: true });
    expect(await readOptions(proxmox, worker)).toMatchObject({
      tags: "castle;castle-fortress;worker",
      description: expect.stringContaining("managed by castle"),
      scsi30: expect.stringContaining("data-fortress-worker-2"),
    });
    expect(await machinePower(query.client, plane)).toBe("running");
  });

  it("shuts down and starts a machine under high availability", async () => {
    highAvailability.add(plane.vmid);
    expect(await shutDown(query.client, plane, { askGuest: () => Promise.resolve(), timeout: 5_000 })).toBe(
      true,
    );
    expect(await machinePower(query.client, plane)).toBe("stopped");
    await powerOn(query.client, plane);
    expect(await machinePower(query.client, plane)).toBe("running");
    highAvailability.clear();
  });

  it("replaces a machine, which is missing in between", async () => {
    await terraform().remove([plane.name]);
    expect(await machinePower(query.client, plane)).toBe("missing");
    await terraform().apply();
    expect(await machinePower(query.client, plane)).toBe("running");
  });

  it("deletes all that it created", async () => {
    expect(await terraform().destroy()).toHaveLength(2);
    expect(await deleteDisks(query)).toHaveLength(1);
    await asRoot(async () => expect(await query.client.guests()).toMatchObject([{ vmid: OTHER }]));
  });
});
