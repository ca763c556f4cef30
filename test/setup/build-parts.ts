import { relative } from "node:path";
import type { TestProject } from "vitest/node";
import { buildParts } from "../fixtures/build-parts.ts";
import { buildProbe } from "../fixtures/open-loop/open-loop.ts";
import { canRunLab, partsStore, proxmoxPartsStore } from "../fixtures/parts.ts";
import { listTests, ROOT, type Suite } from "../suite.ts";
import { suites } from "../suites.ts";
import { listParts, provideTools } from "./provide-tools.ts";

/** Builds the missing parts of the suites whose files are about to run, and no others. */
export default async function setUp({ name, vitest }: TestProject): Promise<void> {
  if (!canRunLab) return;
  const files = new Set(vitest.state.getPaths().map((path) => relative(ROOT, path)));
  const running = suites.filter((suite) => listTests(suite).some((file) => files.has(file)));
  await provideTools(running);
  await buildSuiteParts(running);
  // Now, so that no compiler runs beside a cluster.
  if (name !== "contract") buildProbe();
}

export async function buildSuiteParts(running: readonly Suite[]): Promise<void> {
  const names = running.flatMap(listParts);
  const options = { keepsDownloads: running.every(({ acceptsDownloads }) => acceptsDownloads === true) };
  await buildParts(partsStore, names, options);
  if (names.includes("talosctl")) await buildParts(proxmoxPartsStore, ["talosctl"], options);
  const origins = await Promise.all(names.map((part) => partsStore.origin(part)));
  // Nothing is missing now, so castle asks no server. With "build", it would compile the downloaded parts again.
  if (options.keepsDownloads && origins.includes("pulled")) process.env["CASTLE_PARTS_SOURCE"] = "download";
}
