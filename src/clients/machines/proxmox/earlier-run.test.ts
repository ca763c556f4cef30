import { access, chmod, mkdtemp, rm, writeFile } from "node:fs/promises";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { poll } from "../../../support/poll.ts";
import { clearEarlierRun, recordRun } from "./earlier-run.ts";

let directory = "";
let lock = "";
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "castle-run-"));
  lock = join(directory, ".terraform.tfstate.lock.info");
});
afterEach(() => rm(directory, { recursive: true }));

/** A program of the given name that leads a process group and, with `child`, leaves one in it when it ends. */
async function program(name: string, script: string): Promise<string> {
  const path = join(directory, name);
  await writeFile(path, `#!/bin/sh\n${script}\n`);
  await chmod(path, 0o755);
  return path;
}

describe("clearEarlierRun", () => {
  it("does nothing if the last run left nothing behind", async () => {
    expect(await clearEarlierRun(directory)).toBe(false);
  });

  it("removes the lock of a dead run, with no program on PATH", async () => {
    vi.stubEnv("PATH", directory);
    onTestFinished(() => {
      vi.unstubAllEnvs();
    });
    await writeFile(lock, "{}");
    await recordRun(directory, 999_999);
    expect(await clearEarlierRun(directory)).toBe(true);
    await expect(access(lock)).rejects.toMatchObject({ code: "ENOENT" });
    expect(await clearEarlierRun(directory)).toBe(false);
  });

  it("keeps the lock of a run that is still in progress", async () => {
    const living = execa(await program("terraform", "sleep 30 & wait"), { detached: true, reject: false });
    const pid = living.pid ?? 0;
    await writeFile(lock, "{}");
    await recordRun(directory, pid);
    try {
      expect(await clearEarlierRun(directory)).toBe(false);
      await access(lock);
    } finally {
      process.kill(-pid, "SIGKILL");
    }
  });

  it("stops an orphaned Terraform process, even if it ignores SIGINT", async () => {
    const terraform = await program("terraform", "trap '' INT; echo; sleep 30 & wait");
    const parent = `const child = child_process.spawn(process.argv[1], { detached: true });
      child.stdout.on("data", () => process.stdout.write(String(child.pid), () => process.exit()));`;
    const { stdout } = await execa(process.execPath, ["-e", parent, terraform]);
    const orphan = Number(stdout);
    expect(isAlive(orphan)).toBe(true);
    await recordRun(directory, orphan);
    expect(await clearEarlierRun(directory, 200)).toBe(true);
    await poll(async () => (isAlive(orphan) ? undefined : true), {
      interval: 10,
      timeout: 5_000,
      onTimeout: () => new Error("terraform still runs"),
    });
  });

  it("stops a provider that outlived its Terraform process", async () => {
    const provider = await program("terraform-provider-proxmox_v0.111.1", "sleep 30 & wait");
    const leader = execa(await program("terraform", `${provider} >/dev/null 2>&1 & echo $!`), {
      detached: true,
    });
    const orphan = Number((await leader).stdout);
    await recordRun(directory, leader.pid ?? 0);
    try {
      expect(await clearEarlierRun(directory)).toBe(true);
      await poll(async () => (isAlive(orphan) ? undefined : true), {
        interval: 10,
        timeout: 5_000,
        onTimeout: () => new Error("the provider still runs"),
      });
    } finally {
      endGroup(leader.pid ?? 0);
    }
  });
});

/** The stand-in's own `sleep`, which a real provider does not have. */
function endGroup(leader: number): void {
  try {
    process.kill(-leader, "SIGKILL");
  } catch {
    // All of it is gone.
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // On a machine whose init does not reap processes, they stay as zombies.
    return !/^\d+ \(.*\) Z/.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return false;
  }
}
