import { expect, test } from "vitest";
import { memoryStore } from "../../../test/fixtures/memory-store.ts";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import type { Castle } from "../../spec/castle.ts";
import { Secret } from "../../support/secret.ts";
import { buildWebhookObjects } from "./cluster-secrets.ts";

const HOST = { report: () => undefined, now: () => new Date("2026-01-02T03:04:05Z") };
const ADDRESS = "https://alerts.lan/T0KEN";

function watched(webhook: string | undefined): Castle {
  return {
    ...fortress,
    gitops: { repository: "https://git.lan/k8s.git", branch: "main", path: "clusters/fortress" },
    monitoring: { prometheus: true, grafana: false, ...(webhook === undefined ? {} : { webhook }) },
  };
}

const urls = (objects: Awaited<ReturnType<typeof buildWebhookObjects>>) =>
  objects
    .filter(({ kind }) => kind === "Secret")
    .map((secret) => ("data" in secret ? JSON.stringify(secret.data) : ""));
const encoded = (url: string) => JSON.stringify({ url: Buffer.from(url).toString("base64") });

test("there is no webhook without an address in the spec, or without monitoring", async () => {
  const store = memoryStore(new Map());
  expect(await buildWebhookObjects({ ...HOST, castle: watched(undefined), store }, undefined)).toEqual([]);
  const idle = { ...watched(ADDRESS), monitoring: { prometheus: false, grafana: false, webhook: ADDRESS } };
  expect(await buildWebhookObjects({ ...HOST, castle: idle, store }, undefined)).toEqual([]);
});

test("a webhook URL in the spec becomes a Secret, together with its namespace", async () => {
  const objects = await buildWebhookObjects(
    { ...HOST, castle: watched(ADDRESS), store: memoryStore(new Map()) },
    undefined,
  );
  expect(objects.map(({ kind }) => kind)).toEqual(["Namespace", "Secret"]);
  expect(urls(objects)).toEqual([encoded(ADDRESS)]);
});

test("a secret webhook URL is stored and reused in later runs", async () => {
  const kept = new Map<string, Secret>();
  const run = { ...HOST, castle: watched("secret"), store: memoryStore(kept) };
  expect(urls(await buildWebhookObjects(run, new Secret(ADDRESS)))).toEqual([encoded(ADDRESS)]);
  expect(kept.get("monitoring-webhook")?.reveal()).toBe(ADDRESS);
  expect(urls(await buildWebhookObjects(run, undefined))).toEqual([encoded(ADDRESS)]);
  await buildWebhookObjects(run, new Secret("https://alerts.lan/other"));
  expect(kept.get("value-monitoring-webhook-former-20260102T030405Z")?.reveal()).toBe(ADDRESS);
});

test("a missing secret webhook URL fails with a hint to set the variable", async () => {
  const run = { ...HOST, castle: watched("secret"), store: memoryStore(new Map()) };
  await expect(buildWebhookObjects(run, undefined)).rejects.toMatchObject({
    code: "platform/webhook-unknown",
    hint: expect.stringContaining("CASTLE_MONITORING_WEBHOOK"),
  });
});
