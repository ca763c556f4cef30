import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readFile } from "node:fs/promises";
import { z } from "zod";
import { Secret } from "../../src/support/secret.ts";
import { poll } from "../../src/support/poll.ts";
import { TalosClient } from "../../src/clients/talos/client.ts";
import { etcdHasData, etcdMembers, etcdStatus } from "../../src/clients/talos/etcd.ts";
import { watchEvents } from "../../src/clients/talos/events.ts";
import { machineStatuses, members } from "../../src/clients/talos/kinds.ts";
import { downloadKubeconfig } from "../../src/clients/talos/kubeconfig.ts";
import { serviceLog } from "../../src/clients/talos/logs.ts";
import { bootstrap, reset, getVersion } from "../../src/clients/talos/machine.ts";
import { getResource, listResources } from "../../src/clients/talos/resources.ts";
import { listServices } from "../../src/clients/talos/services.ts";
import { machineState } from "../../src/clients/talos/stage.ts";
import { queryOwnership } from "../../src/clients/talos/node-ownership.ts";
import { readCredentials } from "../../src/clients/talos/talosconfig.ts";
import { holdsAddress } from "../../src/clients/talos/vip.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { versions } from "../../src/support/versions.ts";
import { CastleCommand } from "../e2e/castle-command.ts";

const VIP = "192.168.1.210";
const NODE = "t-api-cp-1";

/** Every call of the machine API that castle makes, answered by a real Talos node. */
describe.skipIf(!canRunLab)("the machine API of a real node", () => {
  let castle: CastleCommand;
  let client: TalosClient;
  let endpoint: { host: string; port: number };
  let talosconfig: Secret;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-api");
    await castle.spec("nodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }\n");
    await castle.run("up");
    talosconfig = new Secret(await castle.run("talosconfig"));
    const port = Number(/127\.0\.0\.1:(\d+)/.exec(talosconfig.reveal())?.[1]);
    endpoint = { host: "127.0.0.1", port };
    client = new TalosClient({ endpoint, name: NODE, credentials: readCredentials(talosconfig) });
  });

  afterAll(async () => {
    client.close();
    await castle.remove();
  });

  it("reports the version, the stage, the services and the VIP", async () => {
    expect(await getVersion(client)).toMatchObject({ talos: versions.talos, platform: "container" });
    expect(await machineState(client)).toMatchObject({ stage: "running" });
    expect(await listServices(client)).toContainEqual(
      expect.objectContaining({ id: "etcd", state: "Running", health: "healthy" }),
    );
    expect(await holdsAddress(client, VIP)).toBe(true);
    expect(await holdsAddress(client, "192.168.1.99")).toBe(false);
  });

  it("reports etcd's members and leader", async () => {
    const found = await etcdMembers(client);
    expect(found).toMatchObject([{ name: NODE, learner: false, peerUrls: ["https://192.168.1.211:2380"] }]);
    const status = await etcdStatus(client);
    expect(status).toMatchObject({ id: found[0]?.id, leader: found[0]?.id, learner: false, errors: [] });
    expect(status.sizeInUse).toBeGreaterThan(0);
    expect(await etcdHasData(client)).toBe(true);
  });

  it("reports that etcd is already bootstrapped", async () => {
    expect(await bootstrap(client)).toBe("already-bootstrapped");
  });

  it("gets and lists resources", async () => {
    expect((await getResource(client, machineStatuses, "machine"))?.spec.stage).toBe("running");
    expect(await getResource(client, machineStatuses, "nothing")).toBeUndefined();
    expect((await listResources(client, members)).map(({ id }) => id)).toEqual([NODE]);
  });

  it("streams events, logs and a kubeconfig", async () => {
    const past: string[] = [];
    const enough = new AbortController();
    for await (const event of watchEvents(client, { tail: -1, signal: enough.signal, deadline: 10_000 })) {
      past.push(event.type);
      if (past.includes("service") && past.includes("stage")) break;
    }
    expect(past).toContain("service");
    const lines: string[] = [];
    for await (const line of serviceLog(client, "etcd", { tail: 5, deadline: 10_000 })) lines.push(line);
    expect(lines.length).toBeGreaterThan(0);
    expect((await downloadKubeconfig(client)).reveal()).toContain(`server: https://${VIP}:6443`);
  });

  it("accepts the cluster's credentials, and rejects a client without them", async () => {
    const credentials = readCredentials(talosconfig);
    expect(await queryOwnership({ endpoint, credentials })).toMatchObject({ kind: "ours", stage: "running" });
    const stranger = new TalosClient({ endpoint, name: NODE });
    await expect(getVersion(stranger)).rejects.toMatchObject({ code: "talos/not-in-maintenance" });
    stranger.close();
  });

  it("responds again after lab down --keep-disks and lab up", async () => {
    await castle.run("lab", "down", "--keep-disks", "--yes");
    await castle.run("lab", "up");
    const credentials = readCredentials(talosconfig);
    const back = await poll(
      async () => {
        const found = await queryOwnership({ endpoint, credentials });
        return found.kind === "ours" && found.stage === "running" ? found : undefined;
      },
      { interval: 500, timeout: 120_000, onTimeout: () => new Error(`${NODE} did not come back`) },
    );
    expect(back).toMatchObject({ kind: "ours", stage: "running" });
  });

  it("wipes and powers off the node on reset, so that it next starts without a configuration", async () => {
    const states = z.object({ machines: z.array(z.object({ name: z.string(), state: z.string() })) });
    await reset(client, { graceful: false, reboot: false });
    await poll(
      async () => {
        const { machines } = await castle.ask(states, "lab", "status");
        return machines[0]?.state === "stopped" ? true : undefined;
      },
      { interval: 500, timeout: 120_000, onTimeout: () => new Error(`${NODE} did not stop after its reset`) },
    );
    await castle.run("lab", "power", "on", NODE);
    const credentials = readCredentials(talosconfig);
    const after = await poll(
      async () => {
        const found = await queryOwnership({ endpoint, credentials });
        return found.kind === "silent" ? undefined : found;
      },
      { interval: 500, timeout: 60_000, onTimeout: () => new Error(`${NODE} did not come back`) },
    );
    expect(after).toEqual({ kind: "new" });
    expect(await readFile(castle.labs.log, "utf8")).toContain("ended: reset");
  });
});
