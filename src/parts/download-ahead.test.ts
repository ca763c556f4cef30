import { once } from "node:events";
import { setImmediate as settle } from "node:timers/promises";
import { expect, it } from "vitest";
import { partsCatalogue } from "./catalogue.ts";
import { DownloadAhead } from "./download-ahead.ts";

const parts = partsCatalogue
  .filter(({ name }) => ["machined", "kubelet", "etcd", "pause", "hugo"].includes(name))
  .map((part) => ({ ...part, seconds: 100 }));

it("the sources of the next parts are downloaded once, even after a failed download", async () => {
  const asked: string[] = [];
  const downloads = new DownloadAhead({
    download: async ({ programs }) => {
      asked.push(...Object.keys(programs));
      throw new Error("the network is away");
    },
  });
  downloads.advance(parts);
  await settle();
  expect(asked).toEqual(["machined", "kubelet"]);
  for (const index of parts.keys()) downloads.advance(parts.slice(index));
  await settle();
  expect(asked).toEqual(["machined", "kubelet", "etcd"]);
});

it("stopping aborts the current download and starts no other", async () => {
  const events: string[] = [];
  const downloads = new DownloadAhead({
    download: async ({ group }, signal) => {
      events.push(`${group} begun`);
      await once(signal, "abort");
      events.push(`${group} ended`);
    },
  });
  downloads.advance(parts);
  await settle();
  await downloads.stop();
  expect(events).toEqual(["talos begun", "talos ended"]);
});
