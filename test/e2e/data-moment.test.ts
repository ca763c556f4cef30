import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { findLabProcess } from "../../bench/processor-time.ts";
import { documents } from "../../src/cli/documents.ts";
import { cgroupProcesses, killCgroupProcesses } from "../../src/lab/machine/cgroup.ts";
import { DISK_PATH } from "../../src/formats/cluster/data-disk.ts";
import { STORAGE_NAMESPACE } from "../../src/manifests/platform/storage/layout.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { startS3Server } from "../fixtures/s3-server.ts";
import { ensureWritersImage } from "../fixtures/writers-image.ts";
import { TEMPORARY_LABEL } from "../../src/formats/kubernetes-keys.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import {
  type Backup,
  findDamage,
  listConsistency,
  parseBackup,
  readAcknowledged,
  takeBackup,
} from "./moment/backups.ts";
import {
  isFrozen,
  listPodCgroups,
  type PodCgroup,
  thaw,
  waitForFrozenPod,
  watchFreezers,
} from "./moment/pod-cgroups.ts";
import {
  deployWriters,
  installWriters,
  isVm,
  listClaims,
  NODES,
  readStatus,
  resetGaps,
  stopWriter,
  waitForWriter,
  type Writer,
} from "./moment/writers.ts";

const NAME = "t-moment";
/** On an emulated processor, one takes 25 minutes. */
const BACKUPS = isVm ? 1 : 10;
const TIMEOUT_MS = isVm ? 7_200_000 : 1_200_000;
const PAUSE_LIMIT_MS = 5000;
/** For the scheduler of a busy host. */
const SLACK_MS = isVm ? 5000 : 2000;
const VM_MOUNTS = ["/sys/fs/cgroup cgroup2", `${DISK_PATH} xfs`, "/var xfs"];

const BUSY: readonly Writer[] = [
  // On XFS, castle clones a file of more than 64 MiB.
  { name: "journal", kind: "journal", size: isVm ? 80 : 30 },
  { name: "wal", kind: "wal", size: 30 },
  { name: "postgres", kind: "postgres", size: 20 },
  { name: "mmap", kind: "mmap", size: 32 },
];
const IDLE: Writer = { name: "idle", kind: "idle", size: 1 };
const UNPAUSED: Writer = {
  name: "unpaused",
  kind: "journal",
  size: 5,
  annotations: { "castle.dev/backup-pause": "false" },
};
const WRITERS = [...BUSY, IDLE, UNPAUSED];

type Command = ReturnType<CastleCommand["start"]>;

describe.skipIf(!canRunLab)("backups of applications that write constantly", { timeout: TIMEOUT_MS }, () => {
  let castle: CastleCommand;
  let containers: string;
  let pods: readonly PodCgroup[] = [];
  const backups: Backup[] = [];
  /** The writers that the host has seen frozen during those backups. */
  const frozen = new Set<string>();
  const longestGapsMs: Record<string, number> = {};

  const listContainers = () =>
    castle.kubectl(
      "get",
      "pods",
      "-o=jsonpath={.items[*].status.containerStatuses[*]['containerID','restartCount']}",
    );

  const listPauses = () =>
    backups.flatMap(({ held }) => held.flatMap(({ consistency }) => consistency?.pausedMs ?? []));

  async function expectOneMoment(backup: Backup): Promise<void> {
    expect(await findDamage(castle, backup, BUSY)).toEqual([]);
    for (const writer of BUSY)
      expect(listConsistency(backup, writer), `the writer ${writer.name}`).toMatchObject(
        listClaims(writer).map(() => ({ pointInTime: true })),
      );
  }

  beforeAll(async () => {
    await ensureWritersImage();
    castle = await CastleCommand.prepare(NAME);
    await castle.spec(`${NODES}\nstorage: { size: 4GiB }\n`);
    await castle.run("up", "--install-tools");
    await installWriters(castle);
    await deployWriters(castle, WRITERS);
    containers = await listContainers();
    if (!isVm) pods = await listPodCgroups(castle, "default", "writer");
    await resetGaps(castle, WRITERS);
    const stopWatching = watchFreezers(pods, ({ name }) => frozen.add(name.replace(/-.*/, "")));
    try {
      while (backups.length < BACKUPS) backups.push(await takeBackup(castle, BUSY));
    } finally {
      stopWatching();
    }
    for (const writer of BUSY) longestGapsMs[writer.name] = (await readStatus(castle, writer)).longestGapMs;
    const noiseMs = (await readStatus(castle, IDLE)).longestGapMs;
    console.log(`Longest gaps in ms: ${JSON.stringify(longestGapsMs)}; without a pause: ${noiseMs}`);
    console.log(`Recorded pauses in ms: ${listPauses().join(" ")}`);
  }, TIMEOUT_MS);
  afterAll(() => castle.remove());

  it.each(isVm ? VM_MOUNTS : [])("are taken on a node with the mount %s", async (mount) => {
    expect(await castle.talosctl("-n", `${NAME}-worker-1`, "read", "/proc/mounts")).toContain(` ${mount} `);
  });

  it.each(BUSY)("restore $name with its invariant and every acknowledged write", async (writer) => {
    const damage = [];
    for (const backup of backups) damage.push(...(await findDamage(castle, backup, [writer])));
    expect(damage, `${damage.length} of ${BACKUPS} are damaged:\n${damage.join("\n")}\n`).toEqual([]);
    const [first = 0, ...later] = backups.map(({ acknowledged }) => acknowledged.get(writer) ?? 0);
    expect(later.at(-1) ?? (await readStatus(castle, writer)).acknowledged).toBeGreaterThan(first);
  });

  it("restart no container, and keep each pause within the limit", async () => {
    expect(await listContainers()).toBe(containers);
    expect(Math.max(...Object.values(longestGapsMs))).toBeLessThan(PAUSE_LIMIT_MS + SLACK_MS);
  });

  it("run restic with no more weight than an application without requests has", async () => {
    const query = ["get", "pods", "-n", STORAGE_NAMESPACE, "--selector=app.kubernetes.io/name=mover"];
    expect(await castle.kubectl(...query, "-o=jsonpath={.items[*].status.qosClass}")).toBe("BestEffort");
  });

  it("are recorded as being of one moment", () => {
    for (const writer of BUSY) {
      const records = backups.flatMap((backup) => listConsistency(backup, writer));
      expect(records, `the writer ${writer.name}`).toMatchObject(records.map(() => ({ pointInTime: true })));
      // A backup that falls between two writes needs no pause.
      expect(records).toContainEqual(expect.objectContaining({ pausedMs: expect.any(Number) }));
    }
  });

  it("record no pause for an idle claim", () => {
    expect(backups.flatMap((backup) => listConsistency(backup, IDLE))).toEqual(
      backups.map(() => ({ pointInTime: true })),
    );
  });

  it("record the database of a pod that must not be paused", () => {
    const record = { pointInTime: false, databases: ["SQLite"], reason: expect.any(String) };
    const records = backups.flatMap((backup) => listConsistency(backup, UNPAUSED));
    expect(records).toEqual(
      backups.map(() => expect.toBeOneOf(isVm ? [record, { pointInTime: true }] : [record])),
    );
  });

  // The host cannot see the cgroups and processes of a VM.
  it.skipIf(isVm)("freeze neither of those two pods", () => {
    expect(frozen).toEqual(new Set(BUSY.map(({ name }) => name)));
  });

  /** Each finds its party's processes, and returns what kills them. */
  const parties: Record<string, (command: Command) => Promise<() => unknown>> = {
    castle: async (command) => () => command.kill("SIGKILL"),
    // The connections of a stopped process stay open, and carry nothing.
    "castle's connection": async () => () => undefined,
    "the pod that froze it": async () => {
      const temporary = await listPodCgroups(castle, STORAGE_NAMESPACE, `${TEMPORARY_LABEL}=backup`);
      const watchers = temporary.filter(({ name }) => name.startsWith("watcher-backup-"));
      const pids = await Promise.all(watchers.map(({ cgroup }) => cgroupProcesses(cgroup)));
      if (pids.flat().length === 0) throw new Error("No watcher is running");
      return () => Promise.all(watchers.map(({ cgroup }) => killCgroupProcesses(cgroup)));
    },
    "the API server": async () => {
      const pid = await findLabProcess(NAME, "kube-apiserver");
      return () => process.kill(pid, "SIGKILL");
    },
  };

  it.skipIf(isVm).each(Object.entries(parties))("end a pause without %s", async (_, findParty) => {
    onTestFinished(() => pods.forEach(thaw));
    await resetGaps(castle, BUSY);
    const acknowledged = await readAcknowledged(castle, BUSY);
    const { command, pod } = await stopDuringPause();
    const kill = await findParty(command);
    expect(isFrozen(pod)).toBe(true);
    await kill();
    await expect.poll(() => pods.filter(isFrozen), { interval: 100, timeout: 60_000 }).toEqual([]);

    command.kill("SIGCONT");
    const { stdout, signal } = await command;
    for (const writer of BUSY) {
      const { longestGapMs } = await vi.waitFor(() => readStatus(castle, writer), EVENTUALLY);
      expect(longestGapMs, `the writer ${writer.name}`).toBeLessThan(PAUSE_LIMIT_MS + SLACK_MS);
    }
    // The application has written since the pause ended, so what castle has read after that may be torn.
    const resumed = signal === undefined ? parseBackup(stdout, acknowledged) : undefined;
    const promised = BUSY.filter(
      (writer) => resumed && listConsistency(resumed, writer).every((one) => one?.pointInTime),
    );
    expect(resumed ? await findDamage(castle, resumed, promised) : []).toEqual([]);

    await expectOneMoment(await takeBackup(castle, BUSY));
    expect(await listContainers()).toBe(containers);
  });

  /** Starts a backup, and stops castle while a pod is frozen, so that castle does not end the pause. */
  async function stopDuringPause(): Promise<{ command: Command; pod: PodCgroup }> {
    const command = castle.start("backup", "-o", "json");
    onTestFinished(() => void command.kill("SIGKILL"));
    for (;;) {
      const pod = await waitForFrozenPod(pods, command);
      if (pod === undefined) throw new Error(`The backup ended without a pause:\n${(await command).stderr}`);
      command.kill("SIGSTOP");
      // castle may already have asked for the thaw.
      await delay(500);
      if (isFrozen(pod)) return { command, pod };
      command.kill("SIGCONT");
    }
  }

  it.skipIf(isVm)("are of one moment when the schedule takes them", async () => {
    const s3 = await startS3Server();
    const spec = await castle.readSpec();
    onTestFinished(s3.stop);
    onTestFinished(() => writeFile(join(castle.folder, "castle.yaml"), spec));
    Object.assign(castle.env, s3.environment);
    await castle.editSpec(["backup"], { to: "s3://backups/moment", schedule: "0 0 29 2 *" });
    await castle.run("up", "--yes");
    const [before, acknowledged] = [await listContainers(), await readAcknowledged(castle, BUSY)];
    const kubectl = (...args: string[]) => castle.kubectl("-n", STORAGE_NAMESPACE, ...args);
    await kubectl("create", "job", "now", "--from=cronjob/backup");
    const readOutcome = async () => /Complete|Failed/.exec(await kubectl("get", "job/now"))?.[0];
    const outcome = await vi.waitUntil(readOutcome, { ...EVENTUALLY, timeout: TIMEOUT_MS / 2 });
    expect(outcome, `Its log:\n${await kubectl("logs", "job/now")}`).toBe("Complete");
    const [newest] = (await castle.ask(documents.CastleBackups, "backup", "list")).backups;
    await expectOneMoment({ name: newest?.name ?? "", held: newest?.volumes?.held ?? [], acknowledged });
    expect(await listContainers()).toBe(before);
  });

  it.skipIf(isVm)("are restored by castle volumes restore", async () => {
    // A restore saves what it overwrites, and the folder lacks the schedule's backup.
    await takeBackup(castle, BUSY, "--new-location");
    const [backup = expect.unreachable(), next] = backups;
    for (const writer of BUSY) {
      await stopWriter(castle, writer);
      for (const claim of listClaims(writer))
        await castle.run("volumes", "restore", claim, "--backup", backup.name, "--yes");
      await castle.kubectl("scale", `deployment/${writer.name}`, "--replicas=1");
    }
    for (const writer of BUSY) {
      await waitForWriter(castle, writer);
      const { atStart } = await vi.waitFor(() => readStatus(castle, writer), EVENTUALLY);
      expect(atStart, `the writer ${writer.name}`).toEqual({ lastWrite: expect.any(Number) });
      expect(atStart.lastWrite).toBeGreaterThanOrEqual(backup.acknowledged.get(writer) ?? Number.NaN);
      expect(atStart.lastWrite).toBeLessThan(next?.acknowledged.get(writer) ?? Number.NaN);
    }
  });
});
