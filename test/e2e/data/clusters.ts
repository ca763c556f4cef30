import { copyFile, cp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { vi } from "vitest";
import { ensureDriversImage, ensureOperator } from "../../fixtures/data/images.ts";
import {
  buildDatabase,
  buildFileApp,
  type FileApp,
  RECORDS,
  renderOperator,
} from "../../fixtures/data/workloads.ts";
import { ensurePostgresImage } from "../../fixtures/postgres-image.ts";
import { HandMadeCluster, joinObjects, MACHINES } from "../adopt/hand-made-cluster.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { DATABASE_READY } from "./applications.ts";

const [OAK, ELM, ASH] = MACHINES;

/** For a hook that may have to compile the fixtures. */
export const SETUP_TIMEOUT_MS = 3_600_000;

export const FILE_APPS: readonly FileApp[] = [
  { name: "photos", node: ASH.name, storageClass: "local-path" },
  {
    name: "notes",
    node: ELM.name,
    storageClass: "local-volume",
    annotations: { "castle.dev/backup-stop": "true" },
  },
  {
    name: "wiki",
    node: ASH.name,
    storageClass: "loop",
    annotations: {
      "castle.dev/backup-before": "echo flushed >/data/state",
      "castle.dev/backup-after": "echo running >/data/state",
    },
  },
  { name: "vault", node: ELM.name, storageClass: "loop", accessMode: "ReadWriteOncePod" },
];

/** Creates a cluster and its workloads without castle, adopts it, and adds `bootstrap`. @returns the output of `adopt` */
export async function createAdoptedCluster(castle: CastleCommand): Promise<string> {
  const images = [await ensurePostgresImage(), (await ensureOperator()).image, await ensureDriversImage()];
  const cluster = new HandMadeCluster(castle, [OAK, { ...ELM, role: "worker" }, ASH]);
  await cluster.create({ hasFlux: false });
  await castle.spec("");
  for (const image of images) await castle.run("lab", "load", image);
  await rm(join(castle.folder, "castle.yaml"));
  await copyFile(
    new URL("../../fixtures/data/drivers.yaml", import.meta.url),
    join(castle.folder, "drivers.yaml"),
  );
  const objects = [...buildDatabase({ data: "local-path", wal: "loop" }), ...FILE_APPS.flatMap(buildFileApp)];
  const files = ["drivers.yaml", ...(await writeManifests(castle, objects))];
  for (const file of files)
    await vi.waitFor(
      () => cluster.kubectl("apply", "--server-side", "-f", join(castle.folder, file)),
      EVENTUALLY,
    );
  const timeout = `--timeout=${DATABASE_READY.timeout}ms`;
  await cluster.kubectl(
    "-n",
    "db",
    "wait",
    "cluster/pg",
    "--for=jsonpath={.status.readyInstances}=2",
    timeout,
  );
  await cluster.kubectl("-n", "apps", "wait", "deployments", "--all", "--for=condition=Available", timeout);
  const { endpoint } = (await castle.lab()).descriptor.api;
  const output = await castle.run("adopt", "--talosconfig", cluster.talosconfig, "--endpoint", endpoint);
  await bootstrap(castle, files);
  await excludeRecords(castle);
  return output;
}

/** Creates a cluster with castle, and the database on castle's class. */
export async function createOwnCluster(castle: CastleCommand): Promise<void> {
  const images = [await ensurePostgresImage(), (await ensureOperator()).image];
  await castle.spec(
    "storage: { size: 2GiB }\nnodes: { controlPlanes: { count: 1 }, workers: { count: 2 } }\n",
  );
  await excludeRecords(castle);
  await castle.run("lab", "up", "--install-tools");
  for (const image of images) await castle.run("lab", "load", image);
  const files = await writeManifests(castle, buildDatabase({ data: "castle" }));
  await bootstrap(castle, files.slice(0, 1));
  // As Flux would: after `up`, so that castle has not seen the claims. The operator's webhook has to start first.
  const apply = () => castle.try("kubectl", "--", "apply", "-f", join(castle.folder, "applications.yaml"));
  await vi.waitUntil(async () => (await apply()).exitCode === 0, EVENTUALLY);
  await castle.editSpec(
    ["bootstrap"],
    files.map((file) => ({ manifests: [`@${file}`] })),
  );
}

/** The applications note their starts in a `hostPath` folder, which would otherwise stop every wipe. */
function excludeRecords(castle: CastleCommand): Promise<void> {
  return castle.editSpec(["backup", "volumes", "exclude"], [RECORDS]);
}

export async function writeManifests(castle: CastleCommand, objects: readonly object[]): Promise<string[]> {
  const files = { "operator.yaml": await renderOperator(), "applications.yaml": joinObjects(objects) };
  for (const [name, text] of Object.entries(files)) await writeFile(join(castle.folder, name), text);
  return Object.keys(files);
}

export async function bootstrap(castle: CastleCommand, files: readonly string[]): Promise<void> {
  await castle.editSpec(
    ["bootstrap"],
    files.map((file) => ({ manifests: [`@${file}`] })),
  );
  await castle.run("up", "--install-tools");
}

/** The same lab from a folder that has only the age identity. */
export async function openEmptyFolder(castle: CastleCommand): Promise<CastleCommand> {
  const other = await castle.elsewhere();
  const identity = "config/castle/identity";
  await rm(join(other.folder, "castle.yaml"));
  await cp(join(castle.folder, identity), join(other.folder, identity));
  Object.assign(other.env, castle.env);
  return other;
}
