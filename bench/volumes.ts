import { mkdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { z } from "zod";
import { formatBytes } from "../src/support/format.ts";
import { MOVER, STORAGE_NAMESPACE, volumePath } from "../src/volumes/layout.ts";
import { CastleCommand } from "../test/e2e/castle-command.ts";
import { startS3Server } from "../test/fixtures/s3-server.ts";
import { withCleanup } from "./ending.ts";
import type { Bench, Measurement, Section } from "./section.ts";

const SIZES_MIB = [200, 2048];
const STEPS = ["first backup", "unchanged", "restore"];
const CLAIM = { namespace: "default", name: "bench" };
/** Fills the folder $1 with $2 MiB of random files. */
const FILL =
  'mkdir -p "$1"; i=0; while [ $i -lt $2 ]; do head -c 8388608 /dev/urandom >"$1/$i"; i=$((i + 8)); done; sync -f "$1"';

export const volumesSection: Section = {
  name: "volumes",
  title:
    "A volume's backup (with etcd) and restore; by hand: plain restic on this machine, with sync after the restore",
  measure: async (bench) => {
    const castle = await CastleCommand.prepare("bench-volumes");
    return withCleanup(
      async () => {
        await castle.spec(
          "nodes: { controlPlanes: { count: 1, workloads: true } }\nstorage: { size: 6GiB }\n",
        );
        await castle.run("up");
        const measured: Measurement[] = [];
        for (const size of SIZES_MIB) {
          const fill = (folder: string) => ["-ec", FILL, "fill", folder, String(size)];
          await castle.kubectl(
            "-n",
            STORAGE_NAMESPACE,
            "exec",
            `daemonset/${MOVER}`,
            "--",
            "sh",
            ...fill(volumePath(CLAIM)),
          );
          await execa("sh", fill(join(bench.folder, "data")));
          for (const place of ["dir", "S3"] as const)
            measured.push(...(await measurePlace(bench, castle, place, size)));
        }
        return measured;
      },
      () => castle.remove(),
    );
  },
};

async function measurePlace(
  bench: Bench,
  castle: CastleCommand,
  place: "dir" | "S3",
  size: number,
): Promise<Measurement[]> {
  const label = `${formatBytes(size * 1024 ** 2)} ${place}`;
  const product: Awaited<ReturnType<typeof timeCastle>>[] = [];
  const plain: number[][] = [];
  for (let count = 1; count <= bench.runs; count += 1) {
    const work = join(bench.folder, "run");
    await mkdir(work);
    const s3 = place === "S3" ? await startS3Server() : undefined;
    Object.assign(castle.env, s3?.environment);
    await withCleanup(
      async () => {
        product.push(
          await timeCastle(castle, s3 === undefined ? join(work, "castle") : "s3://backups/castle"),
        );
        const root = s3 === undefined ? work : `s3:${s3.environment.AWS_ENDPOINT_URL_S3}/backups`;
        plain.push(await timeRestic(bench, work, { ...s3?.environment, RESTIC_REPOSITORY: `${root}/plain` }));
      },
      async () => {
        await s3?.stop();
        await rm(work, { recursive: true });
      },
    );
    bench.tell(`${label}: ${count} of ${bench.runs}`);
  }
  const times = STEPS.map(
    (step, at): Measurement => ({
      what: `${label} ${step}`,
      unit: "s",
      values: product.flatMap((run) => run[at]?.seconds ?? []),
      byHand: plain.flatMap((run) => run[at] ?? []),
      ...(size === SIZES_MIB.at(-1) ? { wanted: "aim: 1.5" } : {}),
    }),
  );
  const values = product.map((run) => Math.max(...run.map(({ peakGib }) => peakGib)));
  return [
    ...times,
    { what: `${label} peak memory`, unit: "GiB", values, wanted: "aim: the same at both sizes" },
  ];
}

async function timeCastle(castle: CastleCommand, place: string) {
  const first = await timeCommand(castle, ["backup", "--to", place]);
  const unchanged = await timeCommand(castle, ["backup", "--to", place]);
  const { name } = z.object({ name: z.string() }).parse(JSON.parse(unchanged.stdout));
  return [
    first,
    unchanged,
    await timeCommand(castle, ["volumes", "restore", CLAIM.name, "--from", `${place}/${name}`, "--yes"]),
  ];
}

async function timeCommand(castle: CastleCommand, args: readonly string[]) {
  const start = performance.now();
  const child = castle.start(...args, "-o", "json");
  let peakKib = 0;
  const sample = async () => {
    const status = await readFile(`/proc/${child.pid}/status`, "utf8").catch(() => "");
    peakKib = Math.max(peakKib, Number(/VmHWM:\s*(\d+)/.exec(status)?.[1] ?? 0));
  };
  const timer = setInterval(() => void sample(), 100);
  const { exitCode, stdout, stderr } = await child.finally(() => clearInterval(timer));
  if (exitCode !== 0) throw new Error(`castle ${args.join(" ")}: exit ${exitCode}\n${stdout}\n${stderr}`);
  return { stdout, seconds: (performance.now() - start) / 1000, peakGib: peakKib / 1024 ** 2 };
}

async function timeRestic(
  { store, signal }: Bench,
  work: string,
  repository: Record<string, string>,
): Promise<number[]> {
  const env = { ...repository, RESTIC_PASSWORD: "bench", RESTIC_CACHE_DIR: join(work, "cache") };
  const restic = await store.resolve("restic");
  const seconds: number[] = [];
  for (const script of [
    '"$0" init; "$0" backup ../data',
    '"$0" backup ../data',
    '"$0" restore latest --target restored; sync -f .',
  ]) {
    signal.throwIfAborted();
    const start = performance.now();
    await execa("sh", ["-ec", script, restic], { cwd: work, env });
    seconds.push((performance.now() - start) / 1000);
  }
  return seconds;
}
