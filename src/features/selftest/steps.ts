import { listFactoryReleases } from "../../clients/talos/image-factory.ts";
import { openCastleParts, planRequiredParts } from "../../cluster/tools/parts.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import { isBuildable } from "../../parts/part.ts";
import type { Castle } from "../../spec/castle.ts";
import { listContainers } from "../../spec/driver.ts";
import { getLab } from "../../spec/lab.ts";
import { withVersions } from "../../spec/versions.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { TestCluster } from "./test-cluster.ts";
import { compareFiles, writeFiles } from "./test-files.ts";

export interface TestStep {
  readonly name: string;
  /** Why it cannot run. */
  readonly skipped?: string | undefined;
  /** @returns a note for the table */
  readonly run: (cluster: TestCluster) => Promise<string | void>;
}

/** The Talos version that the test cluster starts with. */
export interface Upgrade {
  readonly from: string;
  readonly to: string;
  readonly skipped?: string;
}

export async function planUpgrade(context: HostContext, castle: Castle): Promise<Upgrade> {
  const to = castle.talos.version;
  const skip = (skipped: string) => ({ from: to, to, skipped });
  const earlier = listEarlierPatches(to);
  const [from] = earlier;
  if (from === undefined) return skip(`${to} has no previous patch release`);
  if (getLab(castle) === undefined) {
    // The hosts may reach the factory even if this machine does not.
    const offered = (await listFactoryReleases(context)) ?? earlier;
    const newest = earlier.find((release) => offered.includes(release));
    return newest === undefined
      ? skip(`the Image Factory has no patch release before ${to}`)
      : { from: newest, to };
  }
  if (listContainers(castle).length > 0) return skip(`a lab has no containers of Talos ${from}`);
  const store = openCastleParts(context, withVersions(castle, { talos: from }));
  const { unavailable, builds } = await planRequiredParts(context, store, store.defaultParts(["vms"]));
  const lacking = [...unavailable.keys(), ...builds.map(({ name }) => name)];
  return lacking.every((name) => isBuildable(store.part(name)))
    ? { from, to }
    : skip(`the lab cannot download the image of Talos ${from}`);
}

/** For v1.13.2: v1.13.1 and v1.13.0. */
function listEarlierPatches(version: string): readonly string[] {
  const [, minor, patch = "0"] = /^(v\d+\.\d+)\.(\d+)$/.exec(version) ?? [];
  return Array.from({ length: Number(patch) }, (_, index) => `${minor}.${index}`).toReversed();
}

/**
 * The steps between the checks and the cleanup. Each that could lose data ends with a comparison.
 * @param flags.timeout for the commands that wait @param flags.tools for those that need programs
 */
export function listSteps(
  { from, to, skipped }: Upgrade,
  { timeout, tools }: Readonly<Record<"timeout" | "tools", readonly string[]>>,
): readonly TestStep[] {
  let written: readonly string[] = [];
  const compare = async (cluster: TestCluster, isNew = false) =>
    compareFiles(await cluster.reload(), written, isNew);
  const create = (cluster: TestCluster) => cluster.run("up", ...tools, ...timeout);
  return [
    { name: "Create the cluster", run: create },
    {
      name: "Write files to two volumes",
      run: async ({ context }) => `${(written = await writeFiles(context)).length} files`,
    },
    {
      name: "Stop and start",
      run: async (cluster) => {
        for (const command of ["stop", "start"]) await cluster.run(command, "--yes", ...timeout);
        return compare(cluster);
      },
    },
    {
      name: "Upgrade Talos",
      skipped,
      run: async (cluster) => {
        await cluster.run("upgrade", "--talos", to, "--no-verify", ...timeout);
        return `${from} to ${to}, ${await compare(cluster)}`;
      },
    },
    { name: "Back up", run: (cluster) => cluster.run("backup", ...tools, ...timeout) },
    {
      // `castle replace` needs a second control plane.
      name: "Replace the machine",
      run: async (cluster) => {
        await cluster.down();
        await create(cluster);
        return compare(cluster, true);
      },
    },
    { name: "Delete it with its disks", run: deleteDisks },
    { name: "Restore", run: (cluster) => cluster.run("restore", "newest", "--yes", ...tools, ...timeout) },
    { name: "Compare the files", run: (cluster) => compare(cluster) },
  ];
}

/** If a disk remained, the restore would keep its files, and prove nothing about the backup. */
async function deleteDisks(cluster: TestCluster): Promise<void> {
  await cluster.down("--delete-volumes");
  const left = (await cluster.listResources()).filter((one) => /^the (?:VM|disk) /.test(one));
  if (left.length > 0)
    throw new CastleError("infra/disk-in-use", { message: `Not deleted: ${left.join(", ")}` });
}
