import { CastleCommand } from "../test/e2e/castle-command.ts";
import { waitForStatus } from "../test/e2e/cluster.ts";
import { cutHolder, type Failover } from "../test/e2e/failover.ts";
import { withCleanup } from "./ending.ts";
import type { Bench, Section } from "./section.ts";

/** Milliseconds that the API is watched after each cut. */
const WATCH_MS = 12_000;
/** Power cuts a run: 20 with the bench's five. */
const CUTS_PER_RUN = 4;

/** How long the API is away on the LAN, behind the VIP, when its holder loses its power; real power cuts of one castle. */
export const failoverSection: Section = {
  name: "failover",
  title: "The VIP holder loses power",
  measure: async ({ runs, tell, signal }) => {
    const castle = await CastleCommand.prepare("bench-vip");
    return withCleanup(
      async () => {
        await castle.spec("");
        await castle.run("up", "--install-tools");
        const cuts = await cutAgain(castle, runs * CUTS_PER_RUN, { tell, signal });
        const gaps = cuts.map(({ summary }) => summary.gap / 1000);
        const worst = Math.max(...gaps);
        return [
          { what: "API unavailable", unit: "s" as const, values: gaps, wanted: "at most 5 s, each" },
          { what: "worst case", unit: "s" as const, values: [worst], wanted: "at most 5 s" },
          {
            what: "while another control plane responded",
            unit: "s" as const,
            values: cuts.map(({ alone }) => alone / 1000),
            wanted: "at most 5 s, each",
          },
        ];
      },
      () => castle.remove(),
    );
  },
};

async function cutAgain(
  castle: CastleCommand,
  cuts: number,
  { tell, signal }: Pick<Bench, "tell" | "signal">,
): Promise<readonly Failover[]> {
  const failovers: Failover[] = [];
  for (let cut = 1; cut <= cuts; cut += 1) {
    signal.throwIfAborted();
    const { holder, summary, alone } = await cutHolder(castle, WATCH_MS);
    failovers.push({ holder, summary, alone });
    tell(
      `cut ${cut} of ${cuts}: ${holder}, ${summary.gap} ms unavailable, ${summary.lost} of ${summary.answers.length} lost`,
    );
    await castle.run("lab", "power", "on", holder);
    await waitForStatus(castle, ({ healthy }) => healthy, `healthy after cut ${cut}`);
  }
  return failovers;
}
