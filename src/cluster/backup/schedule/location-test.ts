import { z } from "zod";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { tryPoll } from "../../../support/poll.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";

/** With this argument, the backup's container only tests the location. */
export const TEST_LOCATION = "test-location";

/** The termination message of that container. */
export const locationResultShape = z.discriminatedUnion("state", [
  z.object({ state: z.literal("writable") }),
  z.object({ state: z.literal("failed"), message: z.string(), hint: z.string().optional() }),
]);
export type LocationResult = z.infer<typeof locationResultShape>;

/** In a new cluster, a pod may start before the name server responds. */
const NAME_SERVER_WAIT = { interval: 2_000, timeout: 30_000 };

/** Lists the location, and writes a file that it removes again. @throws CastleError backup/place */
export async function assertWritable(storage: BackupStorage, castle: string): Promise<void> {
  await storage.list();
  const probe = `${castle}.write-test`;
  await storage.write(probe, Buffer.from("castle\n"));
  // A key that may not delete can still take backups.
  await storage.remove(probe).catch(ignoreFailure);
}

/** Runs in the pod. */
export async function testLocation(
  storage: BackupStorage,
  castle: string,
  signal: AbortSignal,
): Promise<LocationResult> {
  let result: LocationResult = { state: "writable" };
  const attempt = async () => {
    try {
      await assertWritable(storage, castle);
      result = { state: "writable" };
    } catch (error) {
      if (!isFailure(error)) throw error;
      result = { state: "failed", message: error.message, hint: error.hint };
    }
    return result.state === "failed" && result.message.includes("EAI_AGAIN") ? undefined : true;
  };
  await tryPoll(attempt, { ...NAME_SERVER_WAIT, signal });
  return result;
}
