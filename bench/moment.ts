import { rm } from "node:fs/promises";
import { join } from "node:path";
import { documents } from "../src/cli/documents.ts";
import { addRemark, describeConsistency } from "../src/cluster/backup/files/consistency.ts";
import { run } from "../src/support/run.ts";
import { CastleCommand } from "../test/e2e/castle-command.ts";
import {
  deployWriters,
  installWriters,
  listClaims,
  NODES,
  readStatus,
  resetGaps,
  stopWriter,
  type Writer,
} from "../test/e2e/moment/writers.ts";
import { checkOutCommit, type Installation } from "../test/fixtures/released-castle.ts";
import { withCleanup } from "./ending.ts";
import type { Bench, Measurement, Section } from "./section.ts";

/** It reads the files while the application writes them. */
const EARLIER = "d7571582";
/** `CASTLE_BENCH_WORKLOADS` replaces this list. */
const WORKLOADS = "100MiB,2GiB,200000files";

interface Workload {
  readonly label: string;
  readonly writer: Writer;
  readonly diskGib: number;
}

interface Cost {
  readonly seconds: number;
  /** The longest gap on the application's own clock. Without a pause, that is the noise of a busy machine. */
  readonly gapMs: number;
  /** Why it is not of one moment. */
  readonly remark: string | undefined;
}

/** `CASTLE_TEST_DRIVER=qemu` measures on XFS, which can clone files. */
export const momentSection: Section = {
  name: "moment",
  title: "Backups (with etcd) of a busy SQLite database, and of many files of which ten change",
  measure: async (bench) => {
    const workloads = (process.env["CASTLE_BENCH_WORKLOADS"] ?? WORKLOADS).split(",").map(parseWorkload);
    const commit = bench.against ?? EARLIER;
    const other = await bundleCommit(commit, bench.folder);
    const castle = await CastleCommand.prepare("bench-moment");
    const diskGib = workloads.reduce((sum, workload) => sum + workload.diskGib, 2);
    return withCleanup(
      async () => {
        const rows: Measurement[] = [];
        const measured: string[] = [];
        await castle.spec(`${NODES}\nstorage: { size: ${diskGib}GiB }\n`);
        await castle.run("up", "--install-tools");
        await installWriters(castle);
        for (const workload of workloads) {
          await deployWriters(castle, [workload.writer]);
          rows.push(...(await measureWorkload(bench, castle, workload, { commit, other })));
          await stopWriter(castle, workload.writer);
          measured.push(...listClaims(workload.writer));
          await castle.editSpec(["backup", "volumes", "exclude"], measured);
        }
        return rows;
      },
      () => castle.remove(),
    );
  },
};

function parseWorkload(text: string): Workload {
  const [, digits, unit] = /^([1-9]\d*)(MiB|GiB|files)$/.exec(text) ?? [];
  if (unit === undefined)
    throw new TypeError(`CASTLE_BENCH_WORKLOADS has "${text}"; write it like ${WORKLOADS}`);
  const size = Number(digits) * (unit === "GiB" ? 1024 : 1);
  const kind = unit === "files" ? "files" : "journal";
  // A small file takes one block and one inode, and ext4 has an inode for each 16 KiB.
  // A database's clone may grow to its size, and may take half of the free space.
  const mib = unit === "files" ? size / 64 : 4 * size;
  return {
    label: `${digits} ${unit}`,
    writer: { name: `${kind}-${size}`, kind, size },
    diskGib: Math.ceil(mib / 1024),
  };
}

/** Unlike `installCommit`, it builds no parts: that castle only backs up this checkout's cluster. */
async function bundleCommit(commit: string, parent: string): Promise<Installation> {
  const folder = await checkOutCommit(commit, parent);
  await run(process.execPath, ["scripts/bundle.js"], { cwd: folder });
  return { program: join(folder, "bin/castle.js"), env: { CASTLE_TEST_DOCUMENTS: "" } };
}

/** The two castles take turns, each with its own repository: a first backup, and then one more for each run. */
async function measureWorkload(
  { folder, runs, tell }: Bench,
  castle: CastleCommand,
  { label, writer }: Workload,
  { commit, other }: { commit: string; other: Installation },
): Promise<Measurement[]> {
  const [own, earlier, place] = [new Array<Cost>(), new Array<Cost>(), join(folder, writer.name)];
  const ways = [
    { who: "this checkout", installation: undefined, costs: own, target: join(place, "own") },
    { who: commit, installation: other, costs: earlier, target: join(place, "other") },
  ];
  for (let count = 0; count <= runs; count += 1) {
    for (const { who, installation, costs, target } of ways) {
      const cost = await measureBackup(castle, writer, target, installation);
      costs.push(cost);
      const figures = `${cost.seconds.toFixed(1)} s, longest gap ${cost.gapMs} ms`;
      tell(addRemark(`${count} of ${runs}: ${label}: ${who}: ${figures}`, cost.remark));
    }
  }
  await rm(place, { recursive: true });
  const compare = (select: (costs: readonly Cost[]) => number[]) => ({
    values: select(own),
    against: { commit, values: select(earlier) },
  });
  const share = (100 * own.filter(({ remark }) => remark === undefined).length) / own.length;
  return [
    {
      what: `${label}: longest pause`,
      unit: "ms",
      ...compare((costs) => [Math.max(...costs.map(({ gapMs }) => gapMs))]),
    },
    { what: `${label}: of one moment`, unit: "%", values: [share], wanted: "aim: 100" },
    {
      what: `${label}: first backup`,
      unit: "s",
      ...compare((costs) => costs.slice(0, 1).map(({ seconds }) => seconds)),
    },
    {
      what: `${label}: next backup`,
      unit: "s",
      ...compare((costs) => costs.slice(1).map(({ seconds }) => seconds)),
    },
  ];
}

async function measureBackup(
  castle: CastleCommand,
  writer: Writer,
  target: string,
  installation?: Installation,
): Promise<Cost> {
  await resetGaps(castle, [writer]);
  castle.installation = installation;
  const start = performance.now();
  const { exitCode, stdout, stderr } = await castle.try("backup", "--to", target, "-o", "json");
  const seconds = (performance.now() - start) / 1000;
  castle.installation = undefined;
  const [held, ...others] = documents.CastleBackup.safeParse(JSON.parse(stdout)).data?.volumes?.held ?? [];
  if (held === undefined || others.length > 0)
    throw new Error(`castle backup: exit ${exitCode}\n${stdout}\n${stderr}`);
  const { longestGapMs } = await readStatus(castle, writer);
  return { seconds, gapMs: longestGapMs, remark: describeConsistency(held) };
}
