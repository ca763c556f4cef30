import type { MachineConfig } from "./machine.ts";

const GUEST_AGENT = "qemu-guest-agent";
export const GUEST_AGENT_DEVICE = "/dev/virtio-ports/org.qemu.guest_agent.0";

/** The schematic with only this extension. Images of other schematics run without extensions. */
export const GUEST_AGENT_SCHEMATIC = "ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515";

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
