import { readFile } from "node:fs/promises";
import { z } from "zod";
import type { CastleCommand } from "../castle-command.ts";
import { buildStaticClaim, describeNodeFolder } from "../../fixtures/static-claims.ts";
import { ensureWritersImage, WRITERS_IMAGE } from "../../fixtures/writers-image.ts";

/** With `CASTLE_TEST_DRIVER=qemu`, the worker is a VM, which has cgroup v2 and XFS. */
export const isVm = process.env["CASTLE_TEST_DRIVER"] === "qemu";
export const NODES = `nodes: { controlPlanes: { count: 1 }, workers: { count: 1${isVm ? ", driver: qemu" : ""} } }`;

const PORT = 8080;

/** A Deployment that runs writer.py. */
export interface Writer {
  readonly name: string;
  readonly kind: "journal" | "wal" | "postgres" | "mmap" | "files" | "idle";
  /** In MiB; for `files`, their number. */
  readonly size: number;
  readonly annotations?: Readonly<Record<string, string>>;
}

/** What writer.py has found in its data. */
export const checkShape = z.object({ lastWrite: z.int().optional(), damage: z.string().optional() });

const statusShape = z.object({
  /** The number of the last write that has returned. */
  acknowledged: z.int(),
  /** The longest time without running, since `resetGaps`. */
  longestGapMs: z.int(),
  atStart: checkShape,
});

/** The claim at /data, and for PostgreSQL that at /wal, as NAMESPACE/NAME. */
export function listClaims({ name, kind }: Writer): string[] {
  return [`default/${name}`, ...(kind === "postgres" ? [`default/${name}-wal`] : [])];
}

export async function readStatus(castle: CastleCommand, writer: Writer) {
  return statusShape.parse(JSON.parse(await request(castle, writer, "status")));
}

export async function resetGaps(castle: CastleCommand, writers: readonly Writer[]): Promise<void> {
  for (const writer of writers) await request(castle, writer, "reset");
}

function request(castle: CastleCommand, { name }: Writer, path: string): Promise<string> {
  return castle.kubectl("get", "--raw", `/api/v1/namespaces/default/services/${name}:${PORT}/proxy/${path}`);
}

/** Gives a running cluster the writers' image and program. */
export async function installWriters(castle: CastleCommand): Promise<void> {
  await castle.run("lab", "load", (await ensureWritersImage()).archive);
  const data = { "writer.py": await readFile(new URL("writer.py", import.meta.url), "utf8") };
  const program = { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "writer" }, data };
  await castle.kubectl("apply", "-f", await castle.file("writer.json", program));
}

/** Returns when they all write. */
export async function deployWriters(castle: CastleCommand, writers: readonly Writer[]): Promise<void> {
  const items = writers.flatMap((writer) => buildObjects(writer, `${castle.name}-worker-1`));
  await castle.kubectl(
    "apply",
    "-f",
    await castle.file("writers.json", { apiVersion: "v1", kind: "List", items }),
  );
  for (const writer of writers) await waitForWriter(castle, writer);
}

export async function waitForWriter(castle: CastleCommand, { name }: Writer): Promise<void> {
  await castle.kubectl("rollout", "status", `deployment/${name}`, `--timeout=${isVm ? 7200 : 600}s`);
}

export async function stopWriter(castle: CastleCommand, { name }: Writer): Promise<void> {
  await castle.kubectl("scale", `deployment/${name}`, "--replicas=0");
  await castle.kubectl("wait", "pods", `--selector=writer=${name}`, "--for=delete", "--timeout=600s");
}

function buildObjects({ name, kind, size, annotations }: Writer, node: string): object[] {
  const [metadata, labels] = [{ namespace: "default", name }, { writer: name }];
  const wal = `${name}-wal`;
  const mounts = Object.entries({ data: name, ...(kind === "postgres" && { wal }) });
  const container = {
    name,
    image: WRITERS_IMAGE,
    args: ["/app/writer.py", "run", kind, String(size)],
    // At their usual pace, the writers would use up an emulated processor.
    env: [{ name: "SLOWDOWN", value: isVm ? "10" : "1" }],
    livenessProbe: { tcpSocket: { port: PORT } },
    readinessProbe: { httpGet: { port: PORT, path: "/ready" } },
    // An emulated processor needs longer to start Python than the liveness probe allows.
    startupProbe: { tcpSocket: { port: PORT }, periodSeconds: 2, failureThreshold: 300 },
    volumeMounts: ["app", ...mounts.map(([folder]) => folder)].map((folder) => ({
      name: folder,
      mountPath: `/${folder}`,
    })),
  };
  const volumes = [
    { name: "app", configMap: { name: "writer" } },
    ...mounts.map(([folder, claimName]) => ({ name: folder, persistentVolumeClaim: { claimName } })),
  ];
  const template = { metadata: { labels, annotations }, spec: { containers: [container], volumes } };
  const storage = `${kind === "files" ? 2048 : size + 256}Mi`;
  return [
    {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata,
      spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage } } },
    },
    // castle reads this one through its claim, and the others as folders of the data disk.
    ...(kind === "postgres"
      ? buildStaticClaim({ namespace: "default", name: wal }, describeNodeFolder(node, `/var/${wal}`))
      : []),
    { apiVersion: "v1", kind: "Service", metadata, spec: { selector: labels, ports: [{ port: PORT }] } },
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata,
      spec: {
        selector: { matchLabels: labels },
        strategy: { type: "Recreate" },
        progressDeadlineSeconds: 7200,
        template,
      },
    },
  ];
}
