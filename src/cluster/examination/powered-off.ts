import { replaceAdvice, suggest } from "./advice.ts";
import type { FindingBody } from "./rule.ts";

/** The power state that the hypervisor reports, by node name. */
export type PowerStates = ReadonlyMap<string, "running" | "stopped" | "missing" | "unknown">;

/**
 * Adjusts a check's findings to the power state of the machines. A node whose machine is off cannot be inspected, so
 * the only useful fix is to start it.
 */
export function explainByPower(
  { id, findings }: { readonly id: string; readonly findings: readonly FindingBody[] },
  powers: PowerStates | undefined,
): readonly FindingBody[] {
  return findings.map((finding) => {
    const { object } = finding;
    const power = powers?.get(object);
    if (power === undefined || power === "unknown") return finding;
    const isUnreachable = id === "apid-ready";
    if (power === "running") {
      const fix = "its machine is running, so check its console and its network connection";
      return isUnreachable ? replaceAdvice(finding, { fix }) : finding;
    }
    const message = power === "stopped" ? "its machine is powered off" : "its machine does not exist";
    return replaceAdvice(isUnreachable ? { ...finding, message } : finding, suggest("castle up"));
  });
}
