import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, it } from "vitest";
import { compareFiles, readFolder } from "../fixtures/diff-trees.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { followSteps, isPreventable, listCases } from "../fixtures/pruning/cases.ts";
import { FluxCluster } from "../fixtures/pruning/flux-cluster.ts";
import { CHART_FILES, type Item, toFiles } from "../fixtures/pruning/items.ts";
import type { DataChange } from "../../src/features/diff/documents.ts";

const PREVIEW = {
  "remove-claim": "deleted",
  "existing-claim": "deleted",
  "remove-namespace": "deleted",
  "target-namespace": "recreated",
  "rename-ks": "recreated",
  "move-claim": "recreated",
  "rename-hr": "recreated",
  "class-force": "recreated",
  "remove-protected": "kept",
  "remove-hr-keep": "kept",
  "remove-sts": "kept",
  "class-plain": "untouched",
  unchanged: "untouched",
};
const cases = listCases();
/** A second copy of each loss, whose author follows the steps. */
const guided = listCases("safe-").filter(isPreventable);
const cleanups: (() => Promise<void>)[] = [];

function buildFiles(preview: "base" | "head", items: readonly Item[]) {
  const root = join(import.meta.dirname, "../fixtures/changes/preview-cases", preview);
  const files = { ...readFolder(root), ...CHART_FILES, ...toFiles("clusters/home/more.yaml", items) };
  files["clusters/home/kustomization.yaml"] += "- more.yaml\n";
  return files;
}

function buildCommit(side: "first" | "before" | "after", advice: readonly DataChange[] = []) {
  return buildFiles(side === "after" ? "head" : "base", [
    ...cases.flatMap((one) => one[side]),
    ...followSteps(
      guided.flatMap((one) => one[side]),
      advice,
    ),
  ]);
}

describe.skipIf(!canRunLab)("predictions of castle diff, and what Flux then does", () => {
  let cluster: FluxCluster;
  let original: ReadonlyMap<string, string | undefined>;
  let advice: readonly DataChange[];
  let preparation: readonly DataChange[];
  let prediction: readonly DataChange[];

  async function applyCommits() {
    const first = buildCommit("first");
    advice = (await compareFiles(first, buildCommit("after"))).report.data;
    const [before, after] = [buildCommit("before", advice), buildCommit("after", advice)];
    preparation = (await compareFiles(first, before)).report.data;
    prediction = (await compareFiles(before, after)).report.data;
    cluster = await FluxCluster.open(cleanups);
    await cluster.apply(first);
    original = await cluster.readData();
    await cluster.apply(before);
    await cluster.applyInWorstOrder(after, ["class-plain", "remove-namespace", "definition-b"]);
  }

  // Once for all tests, but inside of one, because compareFiles removes its folders when a test ends.
  let applying: Promise<void> | undefined;
  beforeEach(async () => {
    applying ??= applyCommits();
    await applying;
  }, 900_000);

  afterAll(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });

  async function observeLosses(namespace: string) {
    const current = await cluster.readData();
    const objects = [...original.keys()].filter((object) => object.includes(` ${namespace}/`));
    expect(objects).not.toEqual([]);
    return objects
      .filter((object) => current.get(object) !== original.get(object))
      .map((object) => ({ object, fate: current.has(object) ? "recreated" : "deleted" }));
  }

  it.each([...Object.entries(PREVIEW).map(([name, fate]) => ({ name, fate })), ...cases])(
    "$name: $fate",
    async ({ name, fate }) => {
      const predicted = selectCase(prediction, name);
      expect(predicted[0]?.fate ?? "untouched").toBe(fate);
      const losses = predicted.filter((one) => one.fate === "deleted" || one.fate === "recreated");
      // Kubernetes' garbage collector has no status to wait for.
      await expect.poll(() => observeLosses(name), { interval: 1000, timeout: 20_000 }).toEqual(losses);
    },
  );

  it.each(guided)("$name: the steps keep the UID", async ({ name, fate }) => {
    expect(selectCase(advice, name)[0]?.fate).toBe(fate);
    expect(await observeLosses(name)).toEqual([]);
  });

  it("predicts that each of the steps is harmless", () => {
    expect(preparation).toEqual([]);
    expect(prediction.filter(({ object, fate }) => object.includes("safe-") && fate !== "kept")).toEqual([]);
  });
});

function selectCase(changes: readonly DataChange[], namespace: string) {
  return changes
    .filter(({ object }) => object.includes(` ${namespace}/`))
    .map(({ object, fate }) => ({ object, fate }));
}
