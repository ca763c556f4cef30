import { dirname, join } from "node:path";
import { selectStrings } from "../objects/fields.ts";
import type { UnseenObjects } from "../objects/input.ts";
import { type SourceFiles, isBelow } from "./source-files.ts";

/** The chart of the Rancher Fleet bundle that contains a folder. Fleet adds its output to the kustomization's resources. */
export function listFleetCharts(files: SourceFiles, folder: string): readonly UnseenObjects[] {
  const file = ["fleet.yaml", "fleet.yml"].map((name) => join(folder, name)).find((one) => files.isFile(one));
  if (file === undefined) return isBelow(folder, files.root) ? listFleetCharts(files, dirname(folder)) : [];
  const body = files.objects(file)[0]?.body;
  const hasChart =
    files.isFile(join(folder, "Chart.yaml")) ||
    ["helm.chart", "helm.repo", "targetCustomizations.helm.chart"].some(
      (field) => selectStrings(body, field).length > 0,
    );
  return hasChart ? [{ source: `Helm chart ${files.show(folder)}`, origin: files.place(file, 1) }] : [];
}
