import { setImmediate } from "node:timers/promises";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { Secret } from "../../../support/secret.ts";
import { watchOutput } from "./restic.ts";

const READ_ALL = JSON.stringify({ message_type: "status", bytes_done: 100, total_bytes: 100 });
const RETRY = "Save(<data/1>) returned error, retrying after 1s: connection refused";

beforeEach(() => void vi.useFakeTimers({ toFake: ["Date"] }));
afterEach(() => void vi.useRealTimers());

/** @param events lines of restic, and seconds between them */
async function givesUp(...events: readonly (string | number)[]): Promise<boolean> {
  const failure = new AbortController();
  const repository = { storage: createFolderStorage("/backups"), castle: "home", key: new Secret("") };
  const output = watchOutput({ repository }, failure);
  for (const event of events) {
    if (typeof event === "number") vi.advanceTimersByTime(event * 1000);
    else output.write(Buffer.from(`${event}\n`));
    await setImmediate();
  }
  return failure.signal.aborted;
}

it("restic survives a short outage, regardless of how long the uploads take afterward", async () => {
  expect(await givesUp(READ_ALL, RETRY, 15, RETRY, 3600, RETRY, 15, RETRY)).toBe(false);
});

it("gives up while errors keep arriving, and sooner if nothing has worked yet", async () => {
  expect(await givesUp(READ_ALL, RETRY, 100, RETRY, 100, RETRY)).toBe(false);
  expect(await givesUp(READ_ALL, RETRY, 100, RETRY, 100, RETRY, 100, RETRY)).toBe(true);
  expect(await givesUp(RETRY, 31, RETRY)).toBe(true);
});

it("gives up if restic goes on reporting progress after a write has failed for good", async () => {
  const lost = "Save(<data/1a>) failed: sftp: no space left on device";
  expect(await givesUp(READ_ALL, lost, 5, READ_ALL)).toBe(false);
  expect(await givesUp(READ_ALL, lost, 31, READ_ALL)).toBe(true);
});
