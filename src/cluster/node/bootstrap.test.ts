import type { Readable } from "node:stream";
import { status } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { respondWith, fakeCastles, streamMessages } from "../../../test/fixtures/talos/fake-castle.ts";
import { Secret } from "../../support/secret.ts";
import { changeLedger } from "../infrastructure/ledger/ledger.ts";
import {
  assertUpMayResume,
  markRestoreStarted,
  markRestoreFinished,
} from "../infrastructure/ledger/unfinished.ts";
import { FoundControlPlanes, bootstrapOnce } from "./bootstrap.ts";

const createCastle = fakeCastles();

interface Etcd {
  readonly states: readonly string[];
  readonly data: boolean;
}

/** Three control planes. Each reports the given etcd states in turn, and then repeats the last one. */
async function planes(...etcds: readonly Etcd[]) {
  const bootstrapped: string[] = [];
  const castle = await createCastle(({ name, role }) => {
    const etcd = etcds[Number(name.at(-1)) - 1];
    if (role === "worker" || etcd === undefined) return undefined;
    const states = [...etcd.states];
    const state = () => (states.length > 1 ? states.shift() : states[0]);
    return {
      machine: {
        ServiceList: respondWith(() => ({ services: [{ id: "etcd", state: state() }] })),
        List: streamMessages(() => [
          { relativeName: "." },
          ...(etcd.data ? [{ relativeName: "member" }] : []),
        ]),
        Bootstrap: respondWith(() => {
          bootstrapped.push(name);
          return {};
        }),
      },
    };
  });
  return { ...castle, bootstrapped };
}

const empty = { states: ["Starting", "Waiting", "Preparing"], data: false };

test("etcd is bootstrapped on the first control plane if none has data, even if one failed", async () => {
  const { run, clients, bootstrapped } = await planes(empty, empty, { states: ["Failed"], data: false });
  expect(await bootstrapOnce(run, clients, false)).toBe("bootstrapped");
  expect(bootstrapped).toEqual(["fortress-cp-1"]);
});

test("a new first control plane is not bootstrapped while two others restart with their data", async () => {
  const restarting = { states: ["Preparing"], data: true };
  const { run, clients, bootstrapped } = await planes(empty, restarting, restarting);
  expect(await bootstrapOnce(run, clients, false)).toBe("already-bootstrapped");
  expect(bootstrapped).toEqual([]);
});

test("an empty etcd is not bootstrapped after an interrupted restore", async () => {
  const { run, clients, bootstrapped } = await planes(empty, empty, empty);
  await markRestoreStarted(run, "fortress-1.castle-backup.age");
  await expect(bootstrapOnce(run, clients, true)).rejects.toMatchObject({
    code: "lifecycle/unfinished",
    hint: expect.stringContaining("castle restore fortress-1.castle-backup.age"),
  });
  expect(bootstrapped).toEqual([]);
  await markRestoreFinished(run);
  expect(await bootstrapOnce(run, clients, true)).toBe("bootstrapped");
});

test("a lost etcd is replaced without a question only if the agreed plan deletes it", async () => {
  const { run, clients, bootstrapped } = await planes(empty, empty, empty);
  await run.store.put({ talosconfig: new Secret("stored"), kubeconfig: new Secret("stored") });
  await changeLedger(run.home, (ledger) => ({ ...ledger, vip: fortress.network.vip }));
  await expect(bootstrapOnce(run, clients, true)).rejects.toMatchObject({ code: "lifecycle/needs-yes" });
  expect(bootstrapped).toEqual([]);
  const effects = [{ kind: "delete-etcd" }] as const;
  expect(await bootstrapOnce({ ...run, effects }, clients, true)).toBe("bootstrapped");
});

test("up does not finish a restore whose volumes are not on the disks yet", async () => {
  const { run } = await planes(empty, empty, empty);
  await markRestoreStarted(run, "backup --overwrite-volumes", { volumes: true });
  await expect(assertUpMayResume(run)).rejects.toMatchObject({
    code: "lifecycle/unfinished",
    hint: expect.stringContaining("castle restore backup --overwrite-volumes"),
  });
  await expect(assertUpMayResume({ ...run, isRestore: true })).resolves.toBeUndefined();
  await markRestoreStarted(run, "backup");
  await expect(assertUpMayResume(run)).resolves.toBeUndefined();
});

test("areAllNew is true once every control plane is found to be new, regardless of the workers", async () => {
  const found = new FoundControlPlanes(fortress);
  for (const node of fortress.nodes) found.add(node, node.role === "worker" ? "ours" : "new");
  expect(await found.areAllNew).toBe(true);
});

test("areAllNew is false as soon as one control plane has this cluster's configuration", async () => {
  const found = new FoundControlPlanes(fortress);
  for (const node of fortress.nodes.slice(1, 2)) found.add(node, "ours");
  expect(await found.areAllNew).toBe(false);
});

/** A new control plane that refuses the snapshot so many times, because /var is not mounted yet. */
async function mountLate(refusal: object, times: number, volume = "{}") {
  const calls: string[] = [];
  const resource = {
    metadata: { id: "EPHEMERAL", version: "1", phase: "running" },
    spec: { yamlSpec: volume },
  };
  const { run, clients } = await createCastle(() => ({
    resources: { List: streamMessages(() => [{ resource }]) },
    machine: {
      EtcdRecover: (upload: Readable, reply: (error: object | null, answer?: object) => void) => {
        calls.push("EtcdRecover");
        if (calls.length <= times) return reply(refusal);
        upload.resume().on("end", () => reply(null, { messages: [{}] }));
      },
      Bootstrap: respondWith(() => (calls.push("Bootstrap"), {})),
    },
  }));
  return {
    calls,
    restore: (timeout = run.timeout) =>
      bootstrapOnce({ ...run, timeout, snapshot: Buffer.alloc(2_000_000) }, clients, true),
  };
}

const formatUploadError = (reason: string) => ({
  code: status.UNKNOWN,
  details: `error creating etcd recovery snapshot: open /var/lib/etcd.snapshot.1595537606: ${reason}`,
});

const NOT_MOUNTED = {
  code: status.FAILED_PRECONDITION,
  details: "etcd service is not ready for recovery yet",
};

test.each([NOT_MOUNTED, formatUploadError("read-only file system")])(
  "a restore waits until /var is mounted: $details",
  async (refusal) => {
    const { calls, restore } = await mountLate(refusal, 2);
    expect(await restore()).toBe("bootstrapped");
    expect(calls).toEqual(["EtcdRecover", "EtcdRecover", "EtcdRecover", "Bootstrap"]);
  },
);

test("a restore does not wait for a full disk", async () => {
  const { calls, restore } = await mountLate(formatUploadError("no space left on device"), 1);
  await expect(restore()).rejects.toThrow("no space left on device");
  expect(calls).toEqual(["EtcdRecover"]);
});

test("a restore that times out names the volume that does not mount", async () => {
  const { restore } = await mountLate(NOT_MOUNTED, Infinity, "errorMessage: no key matches");
  await expect(restore(200)).rejects.toThrow("volume EPHEMERAL: no key matches");
});
