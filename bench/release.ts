import { installCommit, releases } from "../test/fixtures/released-castle.ts";
import { createOnce } from "./alternating.ts";
import { PLATFORM_SPEC } from "./create-castle.ts";
import type { Section } from "./section.ts";

const RELEASE = "cb11b8c";

/** Tells what the platform costs from what the newer Talos and Kubernetes cost. */
const RELEASED_SPEC = `${PLATFORM_SPEC}talos: { version: ${releases[RELEASE].talos} }
kubernetes: { version: ${releases[RELEASE].kubernetes} }
`;

/** Whether a site comes later than with the released castle, which orders certificates without cert-manager. */
export const releaseSection: Section = {
  name: "release",
  title: "From nothing to a page over HTTPS, compared with the release",
  measure: async (bench) => {
    const release = await installCommit(RELEASE, bench.folder);
    const ways = [
      { what: RELEASE, installation: release, spec: PLATFORM_SPEC },
      { what: "this checkout, same Talos", installation: {}, spec: RELEASED_SPEC },
      { what: "this checkout", installation: {}, spec: PLATFORM_SPEC },
    ].map((way) => ({ ...way, values: new Array<number>() }));
    for (let run = 1; run <= bench.runs; run += 1) {
      for (const { what, installation, spec, values } of ways) {
        const { ready, pages = Number.NaN } = await createOnce(bench, spec, installation);
        values.push(pages);
        bench.tell(
          `${run} of ${bench.runs}: ${what}: Ready ${ready.toFixed(1)} s, page ${pages.toFixed(1)} s`,
        );
      }
    }
    return ways.map(({ what, values }) => ({ what, unit: "s", values }));
  },
};
