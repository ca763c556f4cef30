import { relative } from "node:path";
import type { TestProject } from "vitest/node";
import { ensureTools, labTools } from "../../src/parts/tool-requirements.ts";
import { buildParts } from "../fixtures/build-parts.ts";
import { buildProbe } from "../fixtures/open-loop/open-loop.ts";
import { canRunLab, partsStore, rackPartsStore } from "../fixtures/parts.ts";
import { listTests, ROOT } from "../select-suites.ts";
import { suites } from "../suites.ts";

/** Builds the missing parts of the suites whose files are about to run, and no others. */
export default async function setUp({ name, vitest }: TestProject): Promise<void> {
  if (!canRunLab) return;
  const files = new Set(vitest.state.getPaths().map((path) => relative(ROOT, path)));
  const running = suites.filter((suite) => listTests(suite).some((file) => files.has(file)));
  const hasLab = running.some(({ sets }) => sets !== undefined);
  await ensureTools([...(hasLab ? labTools : []), ...running.flatMap(({ tools = [] }) => tools)], true);
  const names = running.flatMap(({ sets = [], parts = [] }) => partsStore.defaultParts(sets).concat(parts));
  // The shared cluster helpers query etcd directly, but no set includes its client.
  if (hasLab) names.push("etcdctl");
  await buildParts(partsStore, names);
  if (names.includes("talosctl")) await buildParts(rackPartsStore, ["talosctl"]);
  // Now, so that no compiler runs beside a cluster.
  if (name !== "contract") buildProbe();
}
