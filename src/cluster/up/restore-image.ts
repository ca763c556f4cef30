import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { readKubeletImage } from "../../clients/talos/component-images.ts";
import { pullNodeImage } from "../../clients/talos/node-images.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";

const PULL_TIMEOUT_MS = 120_000;

/**
 * Gives the control planes the image of the pod with which a restore removes etcd's data, because the registry or the
 * name server may be down with the cluster. Talos skips an image that it has.
 * @throws CastleError backup/etcd-data, once all have been tried
 */
export async function pullRestoreImage(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  clients: Pick<NodeClients, "trusted">,
): Promise<void> {
  const pulls = controlPlanes(castle).map(async (node) => {
    try {
      const client = await clients.trusted(node);
      const image = readKubeletImage(
        (await activeConfig(client, { signal })) ?? "",
        castle.kubernetes.version,
      );
      await pullNodeImage(client, image, { namespace: "CRI", deadline: PULL_TIMEOUT_MS, signal });
      return [];
    } catch (error) {
      if (!isFailure(error)) throw error;
      return error.code === "talos/unsupported" ? [] : [`${node.name}: ${error.message}`];
    }
  });
  const problems = (await Promise.all(pulls)).flat();
  if (problems.length === 0) return;
  throw new CastleError("backup/etcd-data", {
    message: `The kubelet's image was not pulled for pods, so castle restore would need its registry (${problems.join("; ")})`,
    hint: "castle up tries again",
  });
}
