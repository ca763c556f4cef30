import { schematicId } from "../../infra/schematic.ts";
import { GUEST_AGENT, GUEST_AGENT_DEVICE } from "../../talos/guest-agent.ts";
import type { MachineConfig } from "./machine.ts";

/** The only schematic that a lab knows. An image of any other one runs without extensions. */
export const GUEST_AGENT_SCHEMATIC = schematicId([`siderolabs/${GUEST_AGENT}`]);

/** Talos starts it like the real agent, but it only sleeps: the hypervisor answers in its place. */
const SERVICE = {
  name: GUEST_AGENT,
  depends: [{ path: GUEST_AGENT_DEVICE }],
  restart: "always",
  container: {
    entrypoint: "/usr/bin/sh",
    args: ["-c", "trap exit TERM; /usr/bin/sleep infinity & wait"],
    mounts: ["/usr", "/lib", "/lib64"].map((path) => ({
      source: path,
      destination: path,
      type: "bind",
      options: ["bind", "ro"],
    })),
  },
};

/** The files that the extension adds to a machine's root file system, by their path in its boot folder. */
export function buildExtensionFiles({ guestAgent }: MachineConfig): Readonly<Record<string, string>> {
  if (guestAgent !== true) return {};
  const layers = [
    { image: "0.sqsh", metadata: { name: GUEST_AGENT, version: "lab" } },
    { image: "1.sqsh", metadata: { name: "schematic", version: GUEST_AGENT_SCHEMATIC } },
  ];
  return {
    "upper/etc/extensions.yaml": JSON.stringify({ layers }),
    [`upper/usr/local/etc/containers/${GUEST_AGENT}.yaml`]: JSON.stringify(SERVICE),
    [`upper/usr/local/lib/containers/${GUEST_AGENT}/.keep`]: "",
  };
}
