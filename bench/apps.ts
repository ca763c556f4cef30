import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { poll } from "../src/support/poll.ts";
import { BlogCastle } from "../test/e2e/blog-castle.ts";
import { CastleCommand } from "../test/e2e/castle-command.ts";
import { ManifestsClone } from "../test/e2e/manifests-clone.ts";
import { fetchPage } from "../test/e2e/page-visit.ts";
import { Upstreams } from "../test/fixtures/upstreams.ts";
import { withCleanup } from "./ending.ts";
import type { Section } from "./section.ts";

const NAME = "bench-apps";
/** Flux fetches the repository this often. */
const FETCH_INTERVAL_MS = 20_000;

const planShape = z.object({ folder: z.string(), files: z.record(z.string(), z.string()) });

export const appsSection: Section = {
  name: "apps",
  title: "An application, to its first page over HTTPS",
  measure: async ({ runs, folder, tell, signal }) => {
    const castle = await CastleCommand.prepare(NAME);
    const upstreams = await Upstreams.start(folder);
    Object.assign(castle.env, upstreams.env);
    return withCleanup(
      async () => {
        const blog = await BlogCastle.create(castle);
        const manifests = await ManifestsClone.open(castle);
        const prepare = async (name: string) => {
          await upstreams.pushImage(`${name}:1`, { page: name });
          await blog.waitUntilIdle();
          return ["app", "add", name, "--image", `${name}:1`];
        };
        const values: number[] = [];
        const byHand: number[] = [];
        for (let count = 1; count <= runs; count += 1) {
          const command = await prepare(`added-${count}`);
          values.push(await timeFirstPage(blog, `added-${count}`, () => castle.run(...command)));
          const plan = await castle.ask(planShape, ...(await prepare(`pushed-${count}`)), "--dry-run");
          const files = Object.entries(plan.files).map(([file, text]) => [`${plan.folder}/${file}`, text]);
          // Spreads the pushes over the time between two fetches.
          await sleep((FETCH_INTERVAL_MS * (count - 1)) / runs, undefined, { signal });
          byHand.push(
            await timeFirstPage(blog, `pushed-${count}`, () =>
              manifests.pushFiles(Object.fromEntries(files)),
            ),
          );
          tell(`${count} of ${runs}: ${values.at(-1)?.toFixed(1)} s, by hand ${byHand.at(-1)?.toFixed(1)} s`);
        }
        return [{ what: "castle app add --image", unit: "s", values, byHand, wanted: "aim: 30 s" }];
      },
      () => upstreams.close().then(() => castle.remove()),
    );
  },
};

/** @returns the seconds from the start of the work until the application's page has a valid certificate */
async function timeFirstPage(
  { castle, ingress }: BlogCastle,
  name: string,
  work: () => Promise<unknown>,
): Promise<number> {
  const start = performance.now();
  await work();
  await poll(
    async () => {
      const page = await fetchPage(castle, ingress, `${name}.${NAME}.lan`).catch(() => undefined);
      return page?.body === name ? true : undefined;
    },
    {
      interval: 300,
      maxInterval: 300,
      timeout: 240_000,
      onTimeout: () => new Error(`${name} does not serve its page`),
    },
  );
  return (performance.now() - start) / 1000;
}
