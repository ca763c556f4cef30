/** The name of the extension, and of its service. */
export const GUEST_AGENT = "qemu-guest-agent";

/** The service waits for this device, and Talos does not finish booting before the service runs. */
export const GUEST_AGENT_DEVICE = "/dev/virtio-ports/org.qemu.guest_agent.0";
