import { join } from "node:path";
import { installRelease, RELEASE } from "../test/fixtures/released-castle.ts";
import { raiseOnce } from "./alternating.ts";
import { PLATFORM_SPEC } from "./castle-raise.ts";
import type { Section } from "./section.ts";

/** Whether a site comes later than with the released castle, which orders certificates without cert-manager. */
export const releaseSection: Section = {
  name: "release",
  title: "From nothing to a page over HTTPS, beside the release",
  measure: async (bench) => {
    const release = await installRelease(join(bench.folder, RELEASE));
    const ways = [
      { what: RELEASE, installation: release, values: new Array<number>() },
      { what: "this checkout", installation: {}, values: new Array<number>() },
    ];
    for (let run = 1; run <= bench.runs; run += 1) {
      for (const { what, installation, values } of ways) {
        const { ready, pages = Number.NaN } = await raiseOnce(bench, PLATFORM_SPEC, installation);
        values.push(pages);
        bench.tell(
          `${run} of ${bench.runs}: ${what}: Ready ${ready.toFixed(1)} s, page ${pages.toFixed(1)} s`,
        );
      }
    }
    return ways.map(({ what, values }) => ({ what, unit: "s", values }));
  },
};
