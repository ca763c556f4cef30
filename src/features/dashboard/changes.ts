import type { Readings } from "./readings.ts";
import { findRunning } from "./runs.ts";

/** Whether earlier readings are outdated because a machine's power or the cluster's health changed, or a run ended. */
export function hasChanged(before: Readings, after: Readings): boolean {
  const powers = before.machines.value;
  for (const [name, { power }] of after.machines.value ?? []) {
    const was = powers?.get(name)?.power;
    if (was !== undefined && was !== power) return true;
  }
  const wasRunning = findRunning(before.runs.value) !== undefined;
  if (wasRunning && findRunning(after.runs.value) === undefined) return true;
  const wasHealthy = before.status.value?.healthy;
  return wasHealthy !== undefined && wasHealthy !== after.status.value?.healthy;
}

/** When each machine was seen to go on or off. */
export function findPowerSince(before: Readings, after: Readings, now: Date): Readings["powerSince"] {
  const since = new Map<string, Date>();
  for (const [name, { power }] of after.machines.value ?? []) {
    const was = before.machines.value?.get(name)?.power;
    // On the first reading, it is unknown how long the machine has been in this state.
    if (was === undefined) continue;
    const known = (was === "running") === (power === "running") ? before.powerSince.get(name) : now;
    if (known !== undefined) since.set(name, known);
  }
  return since;
}
