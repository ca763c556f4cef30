import { parameterError } from "../api/api-error.ts";
import type { Input } from "../api/input.ts";
import type { Row } from "../inventory/memberships.ts";

/** @throws ApiError 400 outside of the Proxmox range. */
export function assertValidVmId(vmid: number): void {
  if (vmid < 100 || vmid > 999_999_999) {
    throw parameterError({ vmid: "invalid format - value does not look like a valid VM ID\n" });
  }
}

/** The id in a path. */
export function parseVmId(text: string): number {
  if (!/^\d+$/.test(text)) throw parameterError({ vmid: `type check ('integer') failed - got '${text}'` });
  return Number(text);
}

/** @param names the parameters that the call takes, separated by spaces @throws ApiError 400 */
export function readRow(input: Input, names: string): Row {
  const unknown = [...input.keys()].find((key) => !names.split(" ").includes(key));
  if (unknown === undefined) return Object.fromEntries(input);
  throw parameterError({
    [unknown]: "property is not defined in schema and the schema does not allow additional properties",
  });
}

/** @throws ApiError 400 if another row has the same value for the key */
export function addRow(rows: Row[], key: string, row: Row): void {
  if (rows.some((other) => other[key] === row[key]))
    throw parameterError({ [key]: `'${row[key]}' already exists` });
  rows.push(row);
}
