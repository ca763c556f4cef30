import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { execa } from "execa";
import { fileURLToPath } from "node:url";
import type { StepEvent } from "../../src/support/journal/step.ts";
import type { LockRecord } from "../../src/formats/lock-record.ts";
import { withOperatorsLock } from "../../src/cluster/change/lock/operators-lock.ts";
import type { ProxmoxConnection } from "../../src/clients/machines/providers.ts";
import { createPoolLock } from "../../src/clients/machines/proxmox/pool-lock.ts";
import { ProxmoxClient } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import type { LockBackend } from "../../src/support/lock-backend.ts";
import { poll } from "../../src/support/poll.ts";
import { GitRemote } from "../fixtures/git-remote.ts";
import { HEARTBEAT_MS, gitLock, operator } from "./backup/lock-holder.ts";
import { TestLab } from "./hypervisor/lab.ts";

let git: GitRemote;
let lab: TestLab;
const never = new AbortController().signal;

beforeAll(async () => {
  git = await GitRemote.create();
  await git.commit({ "a.yaml": "a: 1\n" });
  lab = await TestLab.start();
});
afterAll(async () => {
  await git.remove();
  await lab.remove();
});

async function gitPlace(): Promise<LockBackend> {
  return gitLock(git.url, git.folder);
}

const createLock = (connection: ProxmoxConnection) =>
  createPoolLock("fortress", { connection, client: new ProxmoxClient(connection), signal: never });

async function hypervisorPlace(): Promise<LockBackend> {
  const backend = createLock(lab.connection);
  return backend;
}

interface Taking {
  readonly backends: readonly LockBackend[];
  readonly record: LockRecord;
  readonly events?: StepEvent[];
  /** Milliseconds. */
  readonly heartbeat?: number;
}

/** For a process that watches a holder: it sees the next heartbeat, however long Git takes for it. */
const SLOW_HEARTBEAT_MS = 20 * HEARTBEAT_MS;

function take<T>(
  { backends, record, events = [], heartbeat = HEARTBEAT_MS }: Taking,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const report = (event: StepEvent) => void events.push(event);
  return withOperatorsLock(
    { backends, record, heartbeat, report, now: () => new Date(), signal: never },
    work,
  );
}

/** A clock that is an hour behind. */
const slow = () => new Date(Date.now() - 3_600_000);

/** Of another machine, whose processes cannot be seen from here. */
const afar = { host: "elsewhere", process: { pid: 4711, started: "1", boot: "another" } };

describe.each([
  ["a ref of the GitOps repository", gitPlace],
  ["a pool of the hypervisor", hypervisorPlace],
])("the operators' lock in %s", (_, place) => {
  it("refuses a second operator, names the holder, and is released after success or failure", async () => {
    const [one, other] = [await place(), await place()];
    const record = await operator("up");
    const mine = await operator("reset");
    await take({ backends: [one], record }, async () => {
      await expect(take({ backends: [other], record: mine }, async () => "in")).rejects.toMatchObject({
        code: "lifecycle/locked",
        message: expect.stringMatching(
          `castle up is already running on cluster fortress: somebody@.*process ${process.pid}, since`,
        ),
      });
    });
    await expect(take({ backends: [one], record }, () => Promise.reject(new Error("no")))).rejects.toThrow(
      "no",
    );
    expect(await take({ backends: [other], record: mine }, async () => "in")).toBe("in");
    expect(await one.read()).toBeUndefined();
  });

  it("admits only one of many concurrent operators at a time", async () => {
    let inside = 0;
    const outcomes = await Promise.allSettled(
      Array.from({ length: 6 }, async () => {
        const backends = [await place()];
        return take({ backends, record: await operator("up") }, async () => {
          inside += 1;
          expect(inside).toBe(1);
          await delay(50);
          inside -= 1;
        });
      }),
    );
    const refused = outcomes.flatMap((outcome) => (outcome.status === "rejected" ? [outcome.reason] : []));
    expect(refused.length).toBeLessThan(outcomes.length);
    expect(refused).toEqual(refused.map(() => expect.objectContaining({ code: "lifecycle/locked" })));
    expect(await (await place()).read()).toBeUndefined();
  });

  it("is taken over from a holder on another machine that has stopped renewing it", async () => {
    const backend = await place();
    const dead = await operator("up", {
      ...afar,
      renewed: new Date(Date.now() - 60 * HEARTBEAT_MS).toISOString(),
    });
    await backend.take(JSON.stringify(dead), undefined);
    const events: StepEvent[] = [];
    const record = await operator("reset");
    expect(await take({ backends: [backend], record, events }, async () => "in")).toBe("in");
    expect(events.map((event) => (event.type === "warning" ? event.message : ""))).toEqual([
      expect.stringContaining("has not renewed its lock since"),
      expect.stringContaining("by somebody@elsewhere"),
    ]);
  });

  it("stays with a holder on another machine that renews it, even if its clock is slow", async () => {
    const [theirs, ours] = [await place(), await place()];
    const refused = new AbortController();
    const held = withOperatorsLock(
      {
        backends: [theirs],
        record: await operator("up", afar),
        heartbeat: HEARTBEAT_MS,
        report: () => undefined,
        now: slow,
        signal: never,
      },
      () => once(refused.signal, "abort"),
    );
    while ((await ours.read()) === undefined) await delay(20);
    const rival = { backends: [ours], record: await operator("reset"), heartbeat: SLOW_HEARTBEAT_MS };
    const coming = take(rival, async () => "in").finally(() => refused.abort());
    await expect(coming).rejects.toMatchObject({
      code: "lifecycle/locked",
      details: expect.objectContaining({ host: "elsewhere", verb: "up" }),
    });
    await held;
  });

  it("stops a holder whose lock was taken over", async () => {
    const [theirs, ours] = [await place(), await place()];
    const holder = { backends: [theirs], record: await operator("up"), heartbeat: 5 * HEARTBEAT_MS };
    const working = take(holder, async (signal) => {
      const other = JSON.stringify(await operator("reset", afar));
      // Again where the holder has renewed it in between.
      await poll(async () => ours.take(other, await ours.read()), {
        interval: 0,
        timeout: 60_000,
        onTimeout: () => new Error("the holder is always faster"),
      });
      await once(signal, "abort");
      throw new Error("called off");
    });
    await expect(working).rejects.toMatchObject({ code: "lifecycle/lock-lost" });
    // What is the other's by now was left to it.
    const left = await ours.read();
    expect(left?.text).toContain("elsewhere");
    if (left !== undefined) await ours.release(left);
  });
});

describe("two processes", () => {
  it("cannot both hold the Git lock, and the lock of a killed one is taken over immediately", async () => {
    const program = fileURLToPath(new URL("backup/lock-holder.ts", import.meta.url));
    const child = execa(process.execPath, ["--import", "tsx", program, git.url, git.folder], {
      reject: false,
    });
    await once(child.stdout, "data");
    const backends = [await gitPlace()];
    const record = await operator("up");
    await expect(take({ backends, record }, async () => "in")).rejects.toMatchObject({
      message: expect.stringContaining(`castle rebuild is already running on cluster fortress: somebody@`),
      details: expect.objectContaining({ pid: child.pid }),
    });
    child.kill("SIGKILL");
    await child;
    const events: StepEvent[] = [];
    expect(await take({ backends, record, events }, async () => "in")).toBe("in");
    expect(events).toHaveLength(1);
    // Nothing of it was ever on a branch.
    expect(await git.git("for-each-ref", "--format=%(refname)")).toBe("refs/heads/main");
  });
});

describe("a backend that refuses the lock", () => {
  it("is reported, and the lock is still taken on the hypervisor", async () => {
    await git.hook("update", 'case "$1" in refs/castle/*) echo no locks here; exit 1;; esac');
    const events: StepEvent[] = [];
    const record = await operator("up");
    const hypervisor = await hypervisorPlace();
    await take({ backends: [await gitPlace(), hypervisor], record, events }, async () => {
      expect((await hypervisor.read())?.text).toContain(record.mark);
    });
    expect(events).toEqual([
      expect.objectContaining({ message: expect.stringContaining("can lock others out") }),
    ]);
  });

  it("causes only a warning if the token cannot create pools", async () => {
    const poor = await TestLab.start({ grants: { "/": ["VM.Audit", "Pool.Audit"] } });
    const backend = createLock(poor.connection);
    const events: StepEvent[] = [];
    expect(await take({ backends: [backend], record: await operator("up"), events }, async () => "in")).toBe(
      "in",
    );
    expect(events).toEqual([
      expect.objectContaining({ message: expect.stringContaining("are not locked out") }),
    ]);
    await poor.remove();
  });
});
