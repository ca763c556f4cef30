import { renderImageApp } from "../src/features/apps/manifests.ts";
import { poll } from "../src/support/poll.ts";
import { BlogCastle } from "../test/e2e/blog-castle.ts";
import { CastleCommand, EVENTUALLY } from "../test/e2e/castle-command.ts";
import { ManifestsClone } from "../test/e2e/manifests-clone.ts";
import { type Installation, installCommit } from "../test/fixtures/released-castle.ts";
import { withCleanup } from "./ending.ts";
import { median } from "./median.ts";
import { findLabProcess, readProcessorTime } from "./processor-time.ts";
import type { Bench, Measurement, Section } from "./section.ts";

const NAME = "bench-commits";
const RELEASE = "4bc0a5a5";
const ONE_NODE =
  "network: { vip: off }\nnodes: { controlPlanes: { workloads: true, count: 1, memory: 4GiB } }\n";
const APPS_FOLDER = `clusters/${NAME}/apps`;
/** Every lab's registry has this image. */
const IMAGE = "castle.local/placeholder:v1";
const PORT = 8080;
const FEW = 3;
const MANY = 30;

/** Seconds that one commit costs. */
interface Cost {
  readonly command: "publish" | "app add";
  readonly apps: number;
  /** Until the command exits. */
  readonly exited: number;
  /** Until every Kustomization has applied the commit. The processor times are those of this period. */
  readonly applied: number;
  readonly kustomizeController: number;
  readonly apiServer: number;
}

const DETAILS = [
  ["applied", "  until Flux is idle"],
  ["kustomizeController", "  CPU, kustomize-controller"],
  ["apiServer", "  CPU, kube-apiserver"],
] as const;

/** Whether the cost of a commit grows with the applications that it leaves untouched. */
export const commitsSection: Section = {
  name: "commits",
  title: `One commit, with ${FEW} and with ${MANY} other applications`,
  measure: async (bench) => {
    const commit = bench.against ?? RELEASE;
    const installation = await installCommit(commit, bench.folder);
    const own = await measureCluster(bench, "this checkout");
    const other = await measureCluster(bench, commit, installation);
    const rows: Measurement[] = [];
    for (const command of ["publish", "app add"] as const) {
      const compare = (apps: number, key: "exited" | (typeof DETAILS)[number][0]) => {
        const select = (costs: readonly Cost[]) =>
          costs.filter((cost) => cost.command === command && cost.apps === apps).map((cost) => cost[key]);
        return { unit: "s", values: select(own), against: { commit, values: select(other) } } as const;
      };
      const growth = median(compare(MANY, "exited").values) / median(compare(FEW, "exited").values);
      for (const apps of [FEW, MANY]) {
        const wanted =
          apps === FEW ? "aim 0.5" : `aim 0.5; ${growth.toFixed(2)} times that with ${FEW}, aim 1.2`;
        rows.push({ what: `${command}, ${apps} apps`, ...compare(apps, "exited"), wanted });
        for (const [key, what] of DETAILS) rows.push({ what, ...compare(apps, key) });
      }
    }
    return rows;
  },
};

async function measureCluster(
  { runs, tell }: Bench,
  label: string,
  installation?: Installation,
): Promise<readonly Cost[]> {
  const castle = await CastleCommand.prepare(NAME);
  castle.installation = installation;
  return withCleanup(
    async () => {
      const blog = await BlogCastle.create(castle, ONE_NODE);
      // The first release replaces the placeholder and uploads every layer, so it is not measured.
      await blog.publish();
      const manifests = await ManifestsClone.open(castle);
      const costs: Cost[] = [];
      let added: string | undefined;
      for (const apps of [FEW, MANY]) {
        for (let run = 1; run <= runs; run += 1) {
          await deployApps(blog, manifests, apps, added);
          added = `added-${apps}-${run}`;
          const add = ["app", "add", added, `--image=${IMAGE}`, `--port=${PORT}`];
          // Both castles share a cache of layers, so each text is new.
          await blog.write(`Changed at ${Date.now()}`);
          costs.push(
            { command: "publish", apps, ...(await measureCommit(blog, () => blog.publish())) },
            { command: "app add", apps, ...(await measureCommit(blog, () => castle.run(...add))) },
          );
          for (const cost of costs.slice(-2)) tell(`${run} of ${runs}: ${label}: ${formatCost(cost)}`);
        }
      }
      return costs;
    },
    () => castle.remove(),
  );
}

/**
 * Gives the cluster this many applications in one commit, and waits until it is idle. Each has a Namespace, a Deployment
 * with one pod, and a Service.
 * @param obsolete the application that the previous measurement added
 */
async function deployApps(
  blog: BlogCastle,
  manifests: ManifestsClone,
  count: number,
  obsolete: string | undefined,
): Promise<void> {
  const { castle } = blog;
  const files: Record<string, string | undefined> = {};
  if (obsolete !== undefined) files[`${APPS_FOLDER}/${obsolete}`] = undefined;
  for (let number = 1; number <= count; number += 1) {
    const name = `idle-${number}`;
    for (const [file, text] of Object.entries(renderImageApp(name, IMAGE, PORT)))
      files[`${APPS_FOLDER}/${name}/${file}`] = text;
  }
  await manifests.pushFiles(files);
  await castle.run("reconcile");
  const replicas = "jsonpath={range .items[*]}{.metadata.name}:{.status.readyReplicas},{end}";
  await poll(
    async () => {
      const list = await castle.kubectl("get", "deployments,namespaces", "-A", "-o", replicas);
      const ready = list.match(/idle-\d+:1,/g)?.length ?? 0;
      return ready === count && !list.includes("added-") ? true : undefined;
    },
    { ...EVENTUALLY, onTimeout: () => new Error(`${count} applications did not become ready`) },
  );
  await blog.waitUntilIdle();
}

async function measureCommit(blog: BlogCastle, commit: () => Promise<unknown>) {
  const kustomizeController = await countProcessorTime("kustomize-controller");
  const apiServer = await countProcessorTime("kube-apiserver");
  const start = performance.now();
  await commit();
  const exited = (performance.now() - start) / 1000;
  await blog.waitUntilIdle();
  const applied = (performance.now() - start) / 1000;
  return { exited, applied, kustomizeController: await kustomizeController(), apiServer: await apiServer() };
}

/** @returns a function that reads the seconds that the program has used since this call */
async function countProcessorTime(program: string): Promise<() => Promise<number>> {
  const pid = await findLabProcess(NAME, program);
  const before = await readProcessorTime(pid);
  return async () => (await readProcessorTime(pid)) - before;
}

function formatCost({ command, apps, exited, applied, kustomizeController, apiServer }: Cost): string {
  const times = `${exited.toFixed(1)} s, Flux idle after ${applied.toFixed(1)} s`;
  const usage = `kustomize-controller ${kustomizeController.toFixed(1)} s, kube-apiserver ${apiServer.toFixed(1)} s`;
  return `${command} with ${apps} applications: ${times}; CPU: ${usage}`;
}
