import { mkdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { documents } from "../src/cli/documents.ts";
import { machineNames } from "../src/lab/machine/names.ts";
import { vmId } from "../src/spec/identity.ts";
import { CastleCommand } from "../test/e2e/castle-command.ts";
import { type S3Server, startS3Server } from "../test/fixtures/s3-server.ts";
import { buildStaticClaim, describeNodeFolder } from "../test/fixtures/static-claims.ts";
import { withCleanup } from "./ending.ts";
import { formatMeasurement } from "./report.ts";
import type { Bench, Measurement, Section } from "./section.ts";

/** Each claim has `folders` folders, each with `files` files of `bytes` random bytes. */
const WORKLOADS = [
  { label: "5 claims", namespace: "few", claims: 5, folders: 1, files: 16, bytes: 65_536 },
  { label: "2 GiB", namespace: "large", claims: 1, folders: 1, files: 256, bytes: 8 * 1024 ** 2 },
  { label: "50 claims", namespace: "many", claims: 50, folders: 1, files: 16, bytes: 65_536 },
  { label: "200,000 files", namespace: "small", claims: 1, folders: 200, files: 1000, bytes: 512 },
] as const;
type Workload = (typeof WORKLOADS)[number];

const AIMS = { folder: "aim: 2", S3: "aim: 1.3" };
const NODES = "nodes: { controlPlanes: { count: 1, workloads: true } }\n";
const DATA_PATH = "/var/bench";
const FILL = `folders=$1 files=$2 bytes=$3; shift 3
for claim; do for folder in $(seq $folders); do
  mkdir -p $claim/$folder; head -c $((files * bytes)) /dev/urandom | split -a 3 -b $bytes - $claim/$folder/
done; done`;

interface Run {
  readonly bench: Bench;
  readonly castle: CastleCommand;
  readonly s3: S3Server;
  readonly record: (measurement: Measurement) => void;
}

export const volumesSection: Section = {
  name: "volumes",
  title:
    "Backups (with etcd) and one claim's restore; by hand: plain restic on the same files, once for each claim",
  measure: async (bench) => {
    const castle = await CastleCommand.prepare("bench-volumes");
    const measured = new Map<string, Measurement>();
    const record = (next: Measurement) => {
      bench.tell(formatMeasurement(next).join("\n"));
      const { values = [], byHand = [] } = measured.get(next.what) ?? {};
      measured.set(next.what, {
        ...next,
        values: [...values, ...next.values],
        ...(next.byHand && { byHand: [...byHand, ...next.byHand] }),
      });
    };
    return withCleanup(
      async () => {
        await castle.spec(`${NODES}backup: { volumes: { include: ["*/*"] } }\n`);
        await castle.run("up");
        for (const workload of WORKLOADS) await createClaims(castle, workload);
        for (let count = 0; count < bench.runs; count += 1) {
          const s3 = await startS3Server();
          await withCleanup(() => measureRun({ bench, castle, s3, record }), s3.stop);
        }
        return [...measured.values()];
      },
      () => castle.remove(),
    );
  },
};

function listClaims({ claims }: Workload): string[] {
  return Array.from({ length: claims }, (_, index) => `data-${index}`);
}

/** The node's folder with the workload's claims, as the host sees it. */
function locateData({ name, labs }: CastleCommand, { namespace }: Workload): string {
  const vmid = vmId(name, { role: "controlplane", index: 0 });
  return join(machineNames({ lab: name, state: labs.state }, vmid).disk, DATA_PATH, namespace);
}

async function createClaims(castle: CastleCommand, workload: Workload): Promise<void> {
  const { namespace, folders, files, bytes } = workload;
  const node = await castle.kubectl("get", "nodes", "-o=jsonpath={.items[0].metadata.name}");
  const items = listClaims(workload).flatMap((name) =>
    buildStaticClaim({ namespace, name }, describeNodeFolder(node, `${DATA_PATH}/${namespace}/${name}`)),
  );
  await castle.kubectl("create", "namespace", namespace);
  await castle.kubectl(
    "create",
    "-f",
    await castle.file("claims.json", { apiVersion: "v1", kind: "List", items }),
  );
  const data = locateData(castle, workload);
  await mkdir(data, { recursive: true });
  await execa("sh", ["-ec", FILL, "fill", ...[folders, files, bytes].map(String), ...listClaims(workload)], {
    cwd: data,
  });
  await castle.kubectl(
    "-n",
    namespace,
    "wait",
    "pvc",
    "--all",
    "--for=jsonpath={.status.phase}=Bound",
    "--timeout=240s",
  );
}

async function measureRun(run: Run): Promise<void> {
  const { bench, castle, s3 } = run;
  Object.assign(castle.env, s3.environment);
  // A new SeaweedFS delays its first repository by many seconds, which would count against castle.
  const args = ["init", `--repo=s3:${s3.environment.AWS_ENDPOINT_URL_S3}/backups/first`];
  await execa(await bench.store.resolve("restic"), args, {
    env: { ...s3.environment, RESTIC_PASSWORD: "bench" },
  });
  for (const workload of WORKLOADS) {
    await castle.spec(`${NODES}backup: { volumes: { include: ["${workload.namespace}/*"] } }\n`);
    for (const place of ["folder", "S3"] as const) await measurePlace(run, workload, place);
  }
}

async function measurePlace(
  { bench, castle, s3, record }: Run,
  workload: Workload,
  place: keyof typeof AIMS,
): Promise<void> {
  const [label, work] = [`${workload.label}, ${place}`, join(bench.folder, "run")];
  const [data, prefix] = [locateData(castle, workload), `backups/${workload.namespace}`];
  const restic = await bench.store.resolve("restic");
  await mkdir(work);
  const [own, plain] =
    place === "S3" ? [`s3://${prefix}`, `s3:${s3.environment.AWS_ENDPOINT_URL_S3}/${prefix}`] : [work, work];
  const env = {
    ...s3.environment,
    RESTIC_REPOSITORY: `${plain}/plain`,
    RESTIC_PASSWORD: "bench",
    RESTIC_CACHE_DIR: join(work, "cache"),
  };
  let peakMib = 0;
  const compare: Compare = async (step, args, script) => {
    bench.signal.throwIfAborted();
    await execa("sync", ["-f", data]);
    const product = await timeCommand(castle, args);
    peakMib = Math.max(peakMib, product.peakMib);
    await execa("sync", ["-f", data]);
    const start = performance.now();
    await execa("sh", ["-ec", script, restic, ...listClaims(workload)], { cwd: data, env });
    const byHand = [(performance.now() - start) / 1000];
    record({ what: `${label}: ${step}`, unit: "s", values: [product.seconds], byHand, wanted: AIMS[place] });
    return product.stdout;
  };
  await compareSteps(workload, data, `${own}/castle`, compare);
  await rm(work, { recursive: true });
  record({ what: `${label}: peak memory`, unit: "MiB", values: [peakMib], wanted: "aim: below 300" });
}

/** Times castle, and then a script with restic as $0 and the claims as arguments. @returns castle's output */
type Compare = (step: string, args: readonly string[], script: string) => Promise<string>;

async function compareSteps(
  workload: Workload,
  data: string,
  target: string,
  compare: Compare,
): Promise<void> {
  const { namespace, claims, folders, files } = workload;
  const [backup, script] = [["backup", "--to", target], 'for claim; do "$0" backup $claim; done'];
  const output = await compare("first backup", backup, `"$0" init; ${script}`);
  const { name, volumes } = documents.CastleBackup.parse(JSON.parse(output));
  if (volumes?.held.filter((volume) => volume.files === folders * files).length !== claims)
    throw new Error(`The backup is incomplete: ${output}`);
  // These workloads measure only what each further claim adds to a backup.
  if (claims > 1) return;
  await compare("unchanged", backup, script);
  // restic would skip the files that are still there.
  await rename(join(data, "data-0"), join(data, "original"));
  await mkdir(join(data, "data-0"));
  await compare(
    "restore",
    ["volumes", "restore", `${namespace}/data-0`, "--from", `${target}/${name}`, "--yes"],
    '"$0" restore latest --target plain; sync -f .',
  );
  await execa("sh", ["-ec", "diff -rq original data-0; rm -r original plain"], { cwd: data });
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
  return { stdout, seconds: (performance.now() - start) / 1000, peakMib: peakKib / 1024 };
}
