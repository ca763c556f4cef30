import type { CallSettings, TalosClient } from "./client.ts";
import { hasExtension } from "./extensions.ts";
import { isPending, listServices } from "./services.ts";
import { machineState } from "./stage.ts";

const GUEST_AGENT = "qemu-guest-agent";

/** Whether the running system has the guest agent's extension. */
export function runsGuestAgent(client: TalosClient, settings: CallSettings): Promise<boolean> {
  return hasExtension(client, GUEST_AGENT, settings);
}

/** Whether the node stays in the booting stage only because its machine lacks the guest agent's device. */
export async function waitsForAgentDevice(client: TalosClient, settings: CallSettings): Promise<boolean> {
  if ((await machineState(client, settings)).stage !== "booting") return false;
  const [first, ...others] = (await listServices(client, settings)).filter(isPending);
  return (
    others.length === 0 && first?.id === `ext-${GUEST_AGENT}` && first.message.includes("/dev/virtio-ports/")
  );
}
