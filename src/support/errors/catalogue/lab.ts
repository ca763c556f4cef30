import type { ExitCode } from "../exit-code.ts";

/** The lab. */
export const labErrors = {
  "lab/not-running": 4,
  "lab/other-user": 4,
  "lab/not-root": 1,
  "lab/none": 2,
  "lab/refused": 1,
  "lab/start-failed": 1,
  "lab/disk-full": 1,
  "lab/unknown-machine": 2,
  "lab/settings-broken": 1,
  "lab/other-network": 2,
  "lab/restart-needed": 2,
  "lab/elsewhere": 2,
  "lab/unreachable-endpoint": 2,
  "lab/leftovers": 1,
  "lab/version": 2,
  "lab/kernel-too-old": 2,

  "hypervisor/port-taken": 1,
  "hypervisor/state-damaged": 1,

  "lan/name-invalid": 2,
  "lan/kernel-feature-missing": 1,
  "lan/agent-unreachable": 4,
  "lan/unreachable": 4,
  "lan/service-failed": 1,
  "lan/image-broken": 1,

  "machine/no-lan": 1,
  "machine/no-image": 1,
  "machine/no-firmware": 1,
  "machine/disk-format": 1,
  "machine/start-failed": 1,
  "machine/crashed": 1,
  "machine/start-timed-out": 4,
  "machine/shutdown-timed-out": 4,
  "machine/running": 1,
  "machine/disk-in-use": 1,
  "machine/not-running": 1,
  "machine/will-not-die": 4,
} as const satisfies Record<string, ExitCode>;
