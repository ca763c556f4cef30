import { expect, it } from "vitest";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";

/** Needs `monitoring.metricsServer`. */
export function testMetrics(context: () => CastleCommand): void {
  const top = (...args: readonly string[]) => context().kubectl("top", ...args, "--no-headers");

  it("kubectl top shows the usage of all nodes, and of pods", async () => {
    await expect.poll(() => top("nodes"), EVENTUALLY).toMatch(/^(\S+ +\d+m +\d+% +[1-9]\d*Mi +\d+%\s*)+$/);
    await expect
      .poll(() => top("pods", "-n", "kube-system"), EVENTUALLY)
      .toMatch(/coredns\S+ +\d+m +[1-9]\d*Mi/);
  });
}
