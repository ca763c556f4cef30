import { poll } from "../../src/support/poll.ts";
import { Secret } from "../../src/support/secret.ts";
import { TalosClient } from "../../src/clients/talos/client.ts";
import { hasEnded } from "../../src/clients/talos/service-state.ts";
import { getService, restartService } from "../../src/clients/talos/services.ts";
import { readCredentials, readTargets } from "../../src/clients/talos/talosconfig.ts";
import type { CastleCommand } from "./castle-command.ts";
import { type Node, nodesOf } from "./cluster.ts";

/** Milliseconds: enough for Talos to take the order, and too few for a kubelet to end. */
const CALL_TIMEOUT_MS = 100;

/** Orders a restart of a control plane's kubelet and goes away, as a castle that is killed: Talos ends it, and no more. */
export async function stopKubelet(castle: CastleCommand, { name }: Node): Promise<void> {
  const talosconfig = new Secret(await castle.run("talosconfig"));
  const planes = (await nodesOf(castle)).filter(({ role }) => role === "controlplane");
  const index = planes.findIndex((plane) => plane.name === name);
  const [host = "", port] = readTargets(talosconfig).endpoints[index]?.split(":") ?? [];
  const client = new TalosClient({
    endpoint: { host, port: Number(port) },
    name,
    credentials: readCredentials(talosconfig),
  });
  const kubelet = () => getService(client, "kubelet");
  try {
    // Also opens the connection.
    if ((await kubelet())?.state !== "Running") throw new Error(`${name} has no kubelet that runs`);
    await restartService(client, "kubelet", { deadline: CALL_TIMEOUT_MS }).catch(() => undefined);
    await poll(
      async () => {
        const found = await kubelet();
        return found !== undefined && hasEnded(found) ? true : undefined;
      },
      { interval: 200, timeout: 30_000, onTimeout: () => new Error(`the kubelet of ${name} has not ended`) },
    );
  } finally {
    client.close();
  }
}
