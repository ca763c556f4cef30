import { expect, it } from "vitest";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { awaitOperator } from "./drop-instances.ts";

const cluster = { namespace: "db", name: "pg" };
const dropped = ["pg-1", "pg-1-wal"].map((name) => ({ ...cluster, name }));

/** @param statuses of the Cluster, one for each look at it. @returns the number of looks */
async function countLooks(statuses: readonly object[], existing: readonly string[] = []) {
  let looks = 0;
  const call: KubernetesApi["call"] = async ({ path }) => {
    const name = path.split("/").at(-1) ?? "";
    const status = name === "pg" ? statuses[looks++] : undefined;
    const exists = status !== undefined || existing.includes(name);
    return { status: exists ? 200 : 404, body: { metadata: { name }, status }, warnings: [] };
  };
  await awaitOperator({ api: { call }, signal: new AbortController().signal }, cluster, dropped);
  return looks;
}

it("waits while the operator would still create a pod for a deleted claim", async () => {
  const statuses = [{ danglingPVC: ["pg-1", "pg-1-wal"] }, { unusablePVC: ["pg-1-wal"] }, {}];
  expect(await countLooks(statuses)).toBe(3);
});

it("does not wait for other claims, for those that the operator has created again, or without a Cluster", async () => {
  expect(await countLooks([{ danglingPVC: ["pg-2"] }])).toBe(1);
  expect(await countLooks([{ danglingPVC: ["pg-1"] }], ["pg-1"])).toBe(1);
  expect(await countLooks([])).toBe(1);
});
