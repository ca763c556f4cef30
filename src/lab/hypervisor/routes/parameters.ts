import { parameterError } from "../api/api-error.ts";

/** @throws ApiError 400 outside of the Proxmox range. */
export function assertValidVmId(vmid: number): void {
  if (vmid < 100 || vmid > 999_999_999) {
    throw parameterError({ vmid: "invalid format - value does not look like a valid VM ID\n" });
  }
}

export function assertNoPool(pool: string | undefined): void {
  if (pool !== undefined && pool !== "") throw parameterError({ pool: `pool '${pool}' does not exist` });
}

/** The id in a path. */
export function parseVmId(text: string): number {
  if (!/^\d+$/.test(text)) throw parameterError({ vmid: `type check ('integer') failed - got '${text}'` });
  return Number(text);
}
