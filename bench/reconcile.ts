import { waitUntilIdle } from "../test/e2e/blog-castle.ts";
import { CastleCommand } from "../test/e2e/castle-command.ts";
import { ManifestsClone } from "../test/e2e/manifests-clone.ts";
import { componentOverride } from "../test/e2e/person-git.ts";
import { withCleanup } from "./ending.ts";
import type { Bench, Section } from "./section.ts";

const NAME = "bench-git";

/** From a push to the castle's repository until `castle reconcile` says that the cluster runs it. */
export const reconcileSection: Section = {
  name: "reconcile",
  title: "A push to Git, applied by castle reconcile",
  measure: async (bench) => {
    const castle = await CastleCommand.prepare(NAME);
    return withCleanup(
      async () => {
        await castle.spec("gitops: {}\n");
        await castle.run("up", "--install-tools");
        const manifests = await ManifestsClone.open(castle);
        const times = await pushAgain(bench, castle, manifests);
        const reconciled = CHANGES.map(({ what }, index) => ({
          what: `pushed, applied, healthy: ${what}`,
          unit: "s" as const,
          values: times.map((run) => run[index] ?? 0),
          wanted: "at most 2 s",
        }));
        const values = await pushAndWait(bench, castle, manifests);
        return [
          ...reconciled,
          {
            what: "a plain push to definitions, applied by Flux alone",
            unit: "s" as const,
            values,
            wanted: "at most 60 s",
          },
        ];
      },
      () => castle.remove(),
    );
  },
};

/** Changes that start no new pod: what is measured is the way through Git. */
const CHANGES = [
  {
    what: "a site's Service",
    component: "sites",
    override: (count: number) =>
      componentOverride(
        { kind: "Service", name: "web" },
        `{ op: add, path: /metadata/annotations, value: { bench: "${count}" } }`,
      ),
  },
  {
    what: "the ingress Service",
    component: "traefik",
    override: (count: number) =>
      componentOverride(
        { kind: "Service", name: "traefik" },
        `{ op: add, path: /metadata/annotations/bench, value: "${count}" }`,
      ),
  },
] as const;

/** @returns the seconds of each push, which comes just after Flux has fetched the one before it */
async function pushAndWait(
  { runs }: Bench,
  castle: CastleCommand,
  manifests: ManifestsClone,
): Promise<number[]> {
  const target = { kind: "CustomResourceDefinition", name: "middlewares.traefik.io" };
  const times: number[] = [];
  for (let count = 1; count <= runs; count += 1) {
    const override = componentOverride(
      target,
      `{ op: add, path: /metadata/annotations, value: { bench: "${count}" } }`,
    );
    await manifests.push(`clusters/${NAME}/overrides/traefik-crds/kustomization.yaml`, override);
    const start = performance.now();
    await castle.kubectl(
      "wait",
      `crd/${target.name}`,
      `--for=jsonpath={.metadata.annotations.bench}=${count}`,
      "--timeout=15m",
    );
    times.push((performance.now() - start) / 1000);
  }
  return times;
}

/** @returns for each run the seconds of each change */
async function pushAgain(
  { runs, tell }: Bench,
  castle: CastleCommand,
  manifests: ManifestsClone,
): Promise<readonly (readonly number[])[]> {
  const times: number[][] = [];
  for (let count = 1; count <= runs; count += 1) {
    const run: number[] = [];
    for (const { component, override } of CHANGES) {
      await waitUntilIdle(castle);
      await manifests.push(`clusters/${NAME}/overrides/${component}/kustomization.yaml`, override(count));
      const start = performance.now();
      await castle.run("reconcile");
      run.push((performance.now() - start) / 1000);
    }
    times.push(run);
    tell(`${count} of ${runs}: ${run.map((time) => time.toFixed(2)).join(", ")} s`);
  }
  return times;
}
