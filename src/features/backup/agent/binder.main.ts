// Runs beside the provisioner, and decides for each new claim whether it gets existing data or an empty volume.
import { setTimeout as delay } from "node:timers/promises";
import { bindWaitingClaims } from "../../../cluster/volumes/persistent-volumes.ts";
import { openClusterApi } from "./cluster-api.ts";

const POLL_INTERVAL_MS = 1_000;

const stop = new AbortController();
process.once("SIGTERM", () => stop.abort());
const api = await openClusterApi();
let previous: readonly string[] = [];
while (!stop.signal.aborted) {
  const lines = await bindWaitingClaims(api, stop.signal).catch((error: unknown) => [String(error)]);
  for (const line of lines) if (!previous.includes(line)) process.stdout.write(`${line}\n`);
  previous = lines;
  await delay(POLL_INTERVAL_MS);
}
api.close();
