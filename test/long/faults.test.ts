import { rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { cableName } from "../../src/lab/machine/names.ts";
import { lanNamespace } from "../../src/lab/namespaces.ts";
import { labFolders } from "../../src/lab/folders.ts";
import { findLabLeftovers } from "../../src/lab/machine/lab-leftovers.ts";
import { encryptedFileStore } from "../../src/clients/secrets/encrypted-file.ts";
import { ageIdentity } from "../../src/clients/secrets/identity.ts";
import { poll } from "../../src/support/poll.ts";
import { findLockHolder } from "../../src/support/process-lock.ts";
import { run } from "../../src/support/run.ts";
import { generateSecrets } from "../../src/clients/talos/secrets.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { bootsOf, type Node, nodesOf, waitForStatus } from "../e2e/cluster.ts";
import { killUp } from "../e2e/killed-up.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { versions } from "../../src/support/versions.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";

const NAME = "t-odds";
const errorShape = z.object({
  kind: z.literal("Error"),
  code: z.string(),
  message: z.string(),
  hint: z.string(),
});

/** Faults of a running castle; each is reported, and the next `up` mends it. */
describe.skipIf(!canRunLab)("a cluster with faults", () => {
  let castle: CastleCommand;
  let nodes: readonly Node[] = [];

  async function spec(hosts: readonly string[], workers = 1): Promise<void> {
    const lab = `{ name: ${NAME}, hosts: [${hosts.join(", ")}] }`;
    const yaml = `castle: ${NAME}\nhypervisor: { lab: ${lab} }\nnodes: { controlPlanes: { count: 1 }, workers: { count: ${workers} } }\n`;
    await writeFile(join(castle.folder, "castle.yaml"), yaml);
  }

  async function fault(exit: number, ...args: readonly string[]): Promise<z.infer<typeof errorShape>> {
    const { exitCode, stdout } = await castle.try(...args, "-o", "json");
    expect(exitCode).toBe(exit);
    return errorShape.parse(JSON.parse(stdout));
  }

  function nodeOf(role: Node["role"]): Node {
    const node = nodes.find((candidate) => candidate.role === role);
    if (node === undefined) throw new Error(`no ${role}`);
    return node;
  }

  const healthyAgain = () => waitForStatus(castle, ({ healthy }) => healthy, "healthy");

  beforeAll(async () => {
    castle = await CastleCommand.prepare(NAME);
    await spec(["pve1", "pve2"]);
    nodes = await nodesOf(castle);
  });

  afterAll(async () => {
    await castle.remove();
  });

  stopAfterFailure();

  it("exits castle up with code 130 on Ctrl-C, and is created by the next run", async () => {
    const interrupted = await killUp(castle, {
      after: /^✓ Machine configurations/,
      delay: 500,
      signal: "SIGINT",
    });
    expect(interrupted).toMatchObject({ killed: true, exitCode: 130 });
    await castle.run("up");
    await healthyAgain();
  });

  it("reports a crashed lab daemon, and recovers without restarting a node", async () => {
    const boots = await bootsOf(castle, nodes);
    const { daemonLock } = labFolders(castle.labs.states, NAME);
    const holder = await findLockHolder(daemonLock);
    if (holder === undefined) throw new Error("no daemon");
    process.kill(holder.process.pid, "SIGKILL");
    await poll(async () => ((await findLockHolder(daemonLock)) === undefined ? true : undefined), {
      interval: 50,
      timeout: 10_000,
      onTimeout: () => new Error("the daemon does not die"),
    });
    for (const command of ["status", "kubeconfig"]) {
      expect(await fault(4, command)).toMatchObject({
        code: "lab/not-running",
        message: expect.stringMatching(new RegExp(`Cluster ${NAME} .*lab ${NAME} has no daemon`)),
        hint: expect.stringContaining(`castle lab up ${NAME}`),
      });
    }
    await castle.run("up");
    await healthyAgain();
    expect(await bootsOf(castle, nodes)).toEqual(boots);
  });

  it.each(["worker", "controlplane"] as const)("has its %s powered on again by castle up", async (role) => {
    const { name } = nodeOf(role);
    await castle.run("lab", "power", "cut", name);
    expect((await castle.try("plan")).exitCode).toBe(3);
    await castle.run("up");
    await healthyAgain();
  });

  it("plans no change if its spec lists the hosts in another order", async () => {
    await spec(["pve2", "pve1"]);
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

  it("refuses castle up and changes nothing if its spec lacks its worker", async () => {
    const boots = await bootsOf(castle, nodes);
    await spec(["pve1", "pve2"], 0);
    const { name } = nodeOf("worker");
    const { exitCode, stdout } = await castle.try("plan");
    expect(exitCode).toBe(3);
    expect(stdout).toContain(`destroy ${name}`);
    expect(await fault(1, "up")).toMatchObject({
      code: "infra/plan-refused",
      message: expect.stringContaining(`destroy ${name}`),
      hint: expect.stringContaining("castle scale"),
    });
    expect(await bootsOf(castle, nodes)).toEqual(boots);
    await spec(["pve1", "pve2"]);
    expect((await castle.try("plan")).exitCode).toBe(0);
  });

  it("refuses castle up and restarts no node if it has another cluster's secrets", async () => {
    const boots = await bootsOf(castle, nodes);
    const file = join(castle.folder, `${NAME}.secrets.age`);
    await rename(file, `${file}.own`);
    const tool = { path: await part("talosctl"), folder: join(castle.folder, "other") };
    const identity = join(castle.folder, "config", "castle", "identity");
    const other = encryptedFileStore({
      path: file,
      identity: (locked) => ageIdentity(identity, undefined, locked),
      now: () => new Date(),
    });
    await other.put({ "talos-secrets": await generateSecrets(tool, versions.talos) });
    expect(await fault(1, "up")).toMatchObject({
      code: "lifecycle/foreign-node",
      message: expect.stringContaining(NAME),
      hint: expect.stringMatching(/castle secrets recover.*otherwise castle replace/),
    });
    await rename(`${file}.own`, file);
    await rm(tool.folder, { recursive: true, force: true });
    await castle.run("up");
    await healthyAgain();
    expect(await bootsOf(castle, nodes)).toEqual(boots);
  });

  it("fails castle up at the timeout if its worker is unreachable, and names the worker", async () => {
    const { name, vmid } = nodeOf("worker");
    const cable = (state: "up" | "down") =>
      run("ip", ["-n", lanNamespace(NAME), "link", "set", cableName(vmid, 0), state]);
    await cable("down");
    try {
      expect(await fault(4, "up", "--timeout", "10")).toMatchObject({
        code: "talos/unreachable",
        message: expect.stringMatching(new RegExp(`${name} .*within 10 s`)),
        hint: expect.stringContaining(`castle lab logs ${name}`),
      });
    } finally {
      await cable("up");
    }
    await castle.run("up");
    await healthyAgain();
  });

  it("is deleted without leftovers", async () => {
    await castle.run("down", "--yes");
    expect(await findLabLeftovers({ lab: NAME, states: castle.labs.states })).toEqual([]);
  });
});
