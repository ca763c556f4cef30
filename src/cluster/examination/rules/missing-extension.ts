import { findChartNeeds } from "../chart-needs.ts";
import type { FindingBody, Rule } from "../rule.ts";
import { listChartReleases } from "../../../manifests/read/objects/chart-releases.ts";
import { listStrings, selectValues } from "../../../manifests/read/objects/fields.ts";
import { checkFiles } from "../references/inventory.ts";
import { isCastleFile } from "../references/pod-admission.ts";
import { openCommand } from "../../../manifests/read/remedy.ts";

export const missingExtension: Rule = {
  id: "missing-extension",
  title: "A chart needs a Talos system extension that castle.yaml does not list",
  diagnose: checkFiles(({ input }) => {
    const specs = (input.repository?.documents ?? []).filter(({ body }) => isCastleFile(body));
    // An adopted node has the extensions of its own image.
    if (specs[0] === undefined || specs.some(({ body }) => selectValues(body, "adopted").length > 0))
      return [];
    const { origin: spec } = specs[0];
    const listed = specs
      .flatMap(({ body }) => listStrings(body))
      .flatMap(({ path, text }) => (path.endsWith(".extensions") ? [text] : []));
    return listChartReleases(input).flatMap(({ chart, values, object, origin }): FindingBody | [] => {
      const missing = (findChartNeeds(chart, values)?.extensions ?? []).filter(
        (name) => !listed.some((one) => one === name || name.endsWith(`/${one}`)),
      );
      if (missing.length === 0) return [];
      return {
        // The chart may be meant for another cluster.
        severity: "warning",
        object,
        message: `it needs ${missing.join(" and ")} on the nodes`,
        evidence: [`${origin}: chart ${chart}`, `${spec}: no extensions list has ${missing.join(" or ")}`],
        fix: "add them to talos.extensions, then run castle upgrade",
        command: openCommand(spec),
      };
    });
  }),
};
