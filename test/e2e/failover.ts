import { lanNamespace } from "../../src/lab/namespaces.ts";
import { KubernetesProbe } from "../fixtures/open-loop/kubernetes-probe.ts";
import { longestOutage, type ProbeSummary } from "../fixtures/open-loop/open-loop.ts";
import type { CastleCommand } from "./castle-command.ts";
import { waitForStatus } from "./cluster.ts";

export interface Failover {
  /** The control plane that lost its power. */
  readonly holder: string;
  readonly summary: ProbeSummary;
  /** Milliseconds: the longest time in a row in which another control plane answered and the VIP did not. */
  readonly alone: number;
}

/**
 * Cuts the power of the VIP's holder, and returns what an administrator on the LAN sees until the VIP answers again.
 * @param watched milliseconds that the API is watched at least
 */
export async function cutHolder(castle: CastleCommand, watched: number): Promise<Failover> {
  const { vip, nodes } = await waitForStatus(
    castle,
    ({ healthy }) => healthy,
    "healthy before the power cut",
  );
  const holder = vip.holder ?? "";
  const survivor = nodes.find(({ name, role }) => role === "controlplane" && name !== holder);
  if (survivor === undefined) throw new Error("no control plane is left");
  // As a person gets it; its secrets are not to be found in what castle prints otherwise.
  const { stdout } = await castle.start("kubeconfig", "--lan");
  const lan = lanNamespace(castle.name);
  const [probe, control] = await Promise.all([
    KubernetesProbe.start(lan, stdout),
    KubernetesProbe.start(lan, stdout, `https://${survivor.address}:6443`),
  ]);
  await castle.run("lab", "power", "cut", holder);
  await new Promise((resolve) => setTimeout(resolve, watched));
  await probe.waitForSuccess();
  const [summary, other] = await Promise.all([probe.stop(), control.stop()]);
  return { holder, summary, alone: longestOutage(summary, other) };
}
