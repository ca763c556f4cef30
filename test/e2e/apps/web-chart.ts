import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import type { CastleCommand } from "../castle-command.ts";
import { ManifestsClone } from "../manifests-clone.ts";
import { fetchPage } from "../page-visit.ts";

export const WEB_CHART = fileURLToPath(new URL("../../fixtures/web-chart", import.meta.url));

/** Needs no upstream: the chart is in the GitOps repository, and the image in the lab. */
export function testChartFromGit(getCastle: () => CastleCommand, ingress: string): void {
  it("installs a HelmRelease, serves it over HTTPS, and removes it when that is confirmed", async () => {
    const castle = getCastle();
    const chart = `clusters/${castle.name}/apps/charts/web`;
    const files: Record<string, string> = {};
    for (const path of ["Chart.yaml", "values.yaml", "templates/web.yaml"])
      files[`${chart}/${path}`] = await readFile(join(WEB_CHART, path), "utf8");
    await (await ManifestsClone.open(castle)).pushFiles(files);
    const values = await castle.file("values.yaml", { image: "castle.local/placeholder:v1" });
    await castle.run("app", "add", "wiki", "--chart", `./${chart}`, "--values", values);
    expect((await fetchPage(castle, ingress, `wiki.${castle.name}.lan`)).body).toContain("Hello from 1.0.0");
    expect(await castle.run("app", "list")).toMatch(/^wiki .* web@1\.0\.0.* https:\/\/wiki\./m);
    expect((await castle.try("app", "remove", "wiki")).exitCode).toBe(2);
    await castle.run("app", "remove", "wiki", "--yes");
    expect(await castle.kubectl("get", "namespace/wiki", "--ignore-not-found")).toBe("");
  });
}
