import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { TalosClient } from "../../clients/talos/client.ts";
import { type PullOptions, pullNodeImage } from "../../clients/talos/node-images.ts";

/**
 * Makes a node pull an image before it is needed. A node that cannot pull ahead pulls when it needs the image.
 * @throws CastleError lifecycle/upgrade-blocked
 */
export async function pullAhead(client: TalosClient, image: string, options: PullOptions): Promise<void> {
  try {
    await pullNodeImage(client, image, options);
  } catch (error) {
    if (!isFailure(error)) throw error;
    if (error.code === "talos/unsupported") return;
    throw new CastleError("lifecycle/upgrade-blocked", {
      message: `${client.name} cannot pull ${image}: ${error.message}`,
      hint: "check the version, the node's access to that registry and its disk space; then run the same command again",
      cause: error,
    });
  }
}
