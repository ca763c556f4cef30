import { pid, platform } from "node:process";
import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { tryPoll } from "../../../support/poll.ts";
import { tryKill } from "../../../support/program.ts";
import { run } from "../../../support/run.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";

const PID_FILE = "terraform.pid";
const LOCK_FILE = ".terraform.tfstate.lock.info";

/** How long an orphaned Terraform gets to save its state. */
const SAVE_TIMEOUT_MS = 25_000;

/** Records the process that uses the folder, so that a later run can detect leftovers. */
export async function recordRun(directory: string, terraform: number): Promise<void> {
  await writeFileAtomic(join(directory, PID_FILE), `${terraform} ${pid}\n`);
}

export async function clearRunRecord(directory: string): Promise<void> {
  await rm(join(directory, PID_FILE), { force: true });
}

/**
 * Cleans up after a killed run. An orphaned Terraform is asked to save its state and exit. An orphaned provider is
 * killed, because it would keep creating untracked machines. Then the lock file is removed. A run whose castle process
 * is still alive is not touched; Terraform's own lock makes the next run wait.
 * @returns whether something was cleaned up
 */
export async function clearEarlierRun(directory: string, grace = SAVE_TIMEOUT_MS): Promise<boolean> {
  const text = await readFile(join(directory, PID_FILE), "utf8").catch(() => undefined);
  if (text === undefined) return false;
  const [terraform = 0, castle = 0] = text.trim().split(" ").map(Number);
  const leader = (await processGroup(terraform)).find((member) => member.pid === terraform);
  if (leader !== undefined && /terraform|tofu/.test(leader.command)) {
    if (leader.parent === castle) return false;
    await endOrphan(terraform, grace);
  }
  for (const member of await processGroup(terraform)) {
    if (member.command.includes("terraform-provider-proxmox")) tryKill(member.pid, "SIGKILL");
  }
  await rm(join(directory, LOCK_FILE), { force: true });
  await clearRunRecord(directory);
  return true;
}

async function endOrphan(terraform: number, grace: number): Promise<void> {
  tryKill(terraform, "SIGINT");
  const gone = async (): Promise<true | undefined> => {
    const group = await processGroup(terraform);
    return group.some((member) => member.pid === terraform) ? undefined : true;
  };
  if ((await tryPoll(gone, { interval: 100, timeout: grace })) === undefined) tryKill(-terraform, "SIGKILL");
}

interface Member {
  readonly pid: number;
  readonly parent: number;
  readonly command: string;
}

/** The members of the group that Terraform led. Linux may have no `ps`, and macOS has no /proc. */
async function processGroup(leader: number): Promise<readonly Member[]> {
  if (!Number.isInteger(leader) || leader <= 1) return [];
  return platform === "linux" ? readGroupFromProc(leader) : readGroupFromPs(leader);
}

async function readGroupFromProc(leader: number): Promise<readonly Member[]> {
  const members: Member[] = [];
  for (const name of (await readdir("/proc")).filter((entry) => /^\d+$/.test(entry))) {
    // The process may have ended.
    const read = (file: string) => readFile(`/proc/${name}/${file}`, "utf8").catch(() => "");
    const stat = await read("stat");
    const [state, parent, group] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    if (Number(group) !== leader || state === "Z") continue;
    members.push({ pid: Number(name), parent: Number(parent), command: await read("cmdline") });
  }
  return members;
}

async function readGroupFromPs(leader: number): Promise<readonly Member[]> {
  const { stdout } = await run("/bin/ps", ["-A", "-ww", "-o", "pid=,ppid=,pgid=,stat=,command="], {
    timeout: 10_000,
  });
  return stdout.split("\n").flatMap((line) => {
    const [, member, parent, group, stat = "", command = ""] =
      /^\s*(\d+)\s+(\d+)\s+(\d+)\s+(\S+)\s+(.*)$/.exec(line) ?? [];
    // A zombie has ended; only its parent has not reaped it yet.
    if (Number(group) !== leader || stat.startsWith("Z")) return [];
    return [{ pid: Number(member), parent: Number(parent), command }];
  });
}
