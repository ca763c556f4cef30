import { setTimeout as delay } from "node:timers/promises";
import { CastleCommand } from "../test/e2e/castle-command.ts";
import { nodesOf } from "../test/e2e/cluster.ts";
import { type DashboardPage, openDashboardPage, waitForVerdict } from "../test/e2e/dashboard-page.ts";
import { withCleanup } from "./ending.ts";
import { readProcessorTime } from "./processor-time.ts";
import type { Measurement, Section } from "./section.ts";

/** Milliseconds over which the processor's time is counted. */
const WATCHED_MS = 60_000;

/** The dashboard of a castle of five nodes with a site, in Chromium on the same cores. */
export const dashboardSection: Section = {
  name: "dashboard",
  title: "The dashboard",
  measure: async ({ runs }) => {
    const castle = await CastleCommand.prepare("bench-dashboard");
    return withCleanup(
      async () => {
        await castle.spec("gitops: {}\n");
        await castle.run("up", "--install-tools");
        const looks: Look[] = [];
        for (let count = 1; count <= runs; count += 1) looks.push(await look(castle));
        const each = (what: string, key: keyof Look, unit: Measurement["unit"], wanted: string) => ({
          what,
          unit,
          values: looks.map((one) => one[key]),
          wanted,
        });
        return [
          each("time to the first status", "verdict", "s", "aim 1 s"),
          each("page size", "size", "KiB", "aim 150 KiB"),
          each("of a core, with the page open", "watched", "%", "aim 3 %"),
          each("of a core, with no page open", "alone", "%", "0 %"),
          ...(await measureReactions(castle)),
        ];
      },
      () => castle.remove(),
    );
  },
};

interface Look {
  readonly verdict: number;
  readonly size: number;
  readonly watched: number;
  readonly alone: number;
}

async function look(castle: CastleCommand): Promise<Look> {
  const dashboard = castle.start("dashboard", "--no-open");
  try {
    const { browser, page, firstVerdict } = await openDashboardPage(dashboard);
    const size = await page.evaluate(() =>
      performance
        .getEntries()
        .reduce((sum, entry) => sum + ("encodedBodySize" in entry ? Number(entry.encodedBodySize) : 0), 0),
    );
    const { pid = 0 } = dashboard;
    const watched = await loadOf(pid);
    await browser.close();
    // What was being read when the page went is read to its end, and a minute later Node frees its memory, once.
    await delay(120_000);
    const alone = await loadOf(pid);
    return { verdict: firstVerdict / 1000, size: size / 1024, watched, alone };
  } finally {
    dashboard.kill("SIGINT");
    await dashboard;
  }
}

/** How soon the page shows what happens to the castle; once, because it cuts the power of all nodes. */
async function measureReactions(castle: CastleCommand): Promise<readonly Measurement[]> {
  const measured: Measurement[] = [];
  const time = async (what: string, limit: number, shown: Promise<void>) => {
    const start = performance.now();
    await shown;
    const values = [(performance.now() - start) / 1000];
    measured.push({ what: `until the page shows ${what}`, unit: "s", values, wanted: `at most ${limit} s` });
  };
  const [worker = "", ...others] = (await nodesOf(castle)).map(({ name }) => name).toReversed();
  const dashboard = castle.start("dashboard", "--no-open");
  let opened: DashboardPage | undefined;
  try {
    opened = await openDashboardPage(dashboard);
    const { page } = opened;
    await castle.run("lab", "power", "cut", worker);
    await time("a worker's power cut", 2, waitForVerdict(page, "warning", `${worker} is off`));
    for (const name of others) await castle.run("lab", "power", "cut", name);
    await time("that all machines are off", 5, waitForVerdict(page, "bad", "machines are off"));
    await Promise.all([
      castle.run("up"),
      time("the steps of castle up", 10, page.locator(".lanes .steps li").first().waitFor()),
    ]);
    await time("the end of castle up", 10, page.locator(".receipt", { hasText: "Done" }).waitFor());
    dashboard.kill("SIGINT");
    await time("that the dashboard has stopped", 10, page.getByRole("alert").waitFor());
    return measured;
  } finally {
    await opened?.browser.close();
    dashboard.kill("SIGINT");
    await dashboard;
  }
}

/** Percent of a core that a process uses during the next minute. */
async function loadOf(pid: number): Promise<number> {
  const before = await readProcessorTime(pid);
  await delay(WATCHED_MS);
  const seconds = (await readProcessorTime(pid)) - before;
  return (100 * seconds) / (WATCHED_MS / 1000);
}
