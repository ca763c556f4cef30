import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { homeOf } from "../../src/cluster/infrastructure/home.ts";
import { withLocalLock } from "../../src/cluster/change/lock/local-lock.ts";
import { killCommand } from "../fixtures/kill-command.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { BlogCastle } from "./blog-castle.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { withClients } from "./operate/clients.ts";
import { Database, expectError } from "./volumes/database.ts";

const HOSTS = ["pve1", "pve2", "pve3"];
/** Milliseconds for which a host stays without power: longer than every failover. */
const OUTAGE_MS = 30_000;

/** It ignores SIGTERM for an hour, and its budget allows no eviction. */
const STUBBORN = {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "stubborn" },
  spec: {
    selector: { matchLabels: { app: "stubborn" } },
    template: {
      metadata: { labels: { app: "stubborn" } },
      spec: {
        terminationGracePeriodSeconds: 3_600,
        containers: [{ name: "sleep", image: "debian-postgres:17", command: ["sleep", "infinity"] }],
      },
    },
  },
};

describe.skipIf(!canRunLab)("a cluster on three hosts in its second year", () => {
  let castle: CastleCommand;
  let blog: BlogCastle;
  let database: Database;

  const readStatus = async (from = castle) =>
    documents.CastleStatus.parse(JSON.parse((await from.try("status", "-o", "json")).stdout));
  const listNodes = async (host: string) => (await readStatus()).nodes.filter((node) => node.host === host);
  const listPowers = async () => (await readStatus()).nodes.map(({ machine }) => machine);
  const read = (field: string, ...args: string[]) =>
    castle.kubectl("get", ...args, `-o=jsonpath={.items[*].${field}}`);
  const expectHealthy = () =>
    expect.poll(() => castle.try("health"), EVENTUALLY).toMatchObject({ exitCode: 0 });
  const expectStored = async (names: readonly string[]) => {
    const stored = new Set((await read("metadata.name", "configmaps")).split(" "));
    expect(names.length).toBeGreaterThan(50);
    expect(names.filter((name) => !stored.has(name))).toEqual([]);
  };
  const listBoots = async () =>
    Promise.all(
      (await readStatus()).nodes.map(({ address }) =>
        castle.talosctl("-n", address, "get", "machinestatus", "-o", "jsonpath={.metadata.created}"),
      ),
    );
  const show = async (...args: string[]) => {
    const { exitCode, stdout, stderr } = await castle.try(...args);
    console.log(`$ castle ${args.join(" ")}\n${stderr}\n${stdout}`);
    expect(exitCode).toBe(0);
    return stdout;
  };
  /** PostgreSQL logs one of these sentences at each start. */
  const expectCleanShutdown = async () => {
    await database.expectIntact();
    const log = await castle.kubectl("-n", "db", "logs", "postgres-0", "-c", "postgres");
    expect(log).toContain("database system was shut down at");
  };

  async function expectMaintenance(host: string): Promise<void> {
    const nodes = (await listNodes(host)).map(({ name }) => name);
    const other = await castle.elsewhere();
    onTestFinished(() => rm(other.folder, { recursive: true }));
    for (const name of ["config", `${castle.name}.secrets.age`])
      await cp(join(castle.folder, name), join(other.folder, name), { recursive: true });
    expect((await readStatus(other)).maintenance).toEqual([{ host, nodes }]);
    for (const command of ["status", "health", "plan"]) {
      const { exitCode, stdout } = await other.try(command);
      expect([exitCode, stdout]).toEqual([3, expect.stringContaining(`castle maintenance end ${host}`)]);
    }
    expect(await other.run("dashboard", "-o", "json")).toContain(`${host} is in maintenance`);
    await expectError(other, "lifecycle/in-maintenance", "up");
    await expectError(other, "lifecycle/in-maintenance", "ghosts", "--cure", "--yes");
    await expectError(other, "lifecycle/in-maintenance", "reboot", nodes[0] ?? "");
    await expectError(
      other,
      "lifecycle/quorum",
      "maintenance",
      "start",
      HOSTS.find((one) => one !== host) ?? "",
      "--yes",
    );
    await other.run("start");
    await other.run("maintenance", "start", host, "--yes");
    expect((await listNodes(host)).map(({ machine }) => machine)).toEqual(nodes.map(() => "stopped"));
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-operate");
    blog = await BlogCastle.raise(castle, "storage: { size: 1GiB }\n");
    database = new Database(castle);
    await database.create();
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("names the database that would stop, and changes nothing without an agreement", async () => {
    const [node, { nodes }] = await Promise.all([database.findNode(), readStatus()]);
    const host = nodes.find(({ name }) => name === node)?.host ?? "";
    const { outages } = await castle.ask(
      documents.MaintenanceStarted,
      "maintenance",
      "start",
      host.toUpperCase(),
      "--dry-run",
    );
    expect(outages).toEqual([
      { workload: "StatefulSet db/postgres", reason: `its volume data-postgres-0 is on ${node}` },
    ]);
    await expectError(castle, "lifecycle/needs-yes", "maintenance", "start", host);
    await expectError(castle, "lifecycle/needs-yes", "stop");
    await expectError(castle, "command/usage", "maintenance", "start", node);
    for (const command of [["reboot"], ["stop"], ["start"], ["maintenance", "end", host]])
      await show(...command, "--dry-run");
    expect(await readStatus()).toMatchObject({ healthy: true });
  });

  it.each(HOSTS)("loses no acknowledged write while %s is in maintenance", async (host) => {
    const { acknowledged } = await withClients(blog, `maintenance-${host}`, async () => {
      if (host === "pve3")
        await killCommand(castle, ["maintenance", "start", host, "--yes"], (line) =>
          line.startsWith("started drain-"),
        );
      await show("maintenance", "start", host, "--yes");
      if (host === "pve2") await expectMaintenance(host);
      await show("maintenance", "end", host);
    });
    await expectStored(acknowledged);
    await database.expectIntact();
    expect(await readStatus()).toMatchObject({ healthy: true });
    expect(await read("spec.unschedulable", "nodes")).toBe("");
  });

  it("plans no change after the maintenance", async () => {
    expect(await castle.try("plan")).toMatchObject({ exitCode: 0 });
  });

  it("loses no acknowledged write in a power cut of a host", async () => {
    const { nodes, vip } = await readStatus();
    const { mac } = await blog.lab.control.call("probe", { address: blog.ingress });
    const cards = (await castle.ask(documents.Validation, "validate")).nodes;
    const announcer = cards.find(({ macs }) => macs[0]?.toLowerCase() === mac?.toLowerCase());
    const cut = nodes.filter(({ host }) => host === announcer?.host).map(({ name }) => name);
    console.log(`power cut of ${cut.join(", ")}; ${vip.holder} holds the VIP`);
    const { acknowledged } = await withClients(blog, "power-cut", async () => {
      await Promise.all(cut.map((name) => castle.run("lab", "power", "cut", name)));
      await delay(OUTAGE_MS);
      await show("start");
    });
    await expectStored(acknowledged);
    await database.expectIntact();
  });

  it("reboots the specified nodes, one of them while it is off, and no others", async () => {
    const [before, { nodes, vip }] = await Promise.all([listBoots(), readStatus()]);
    const names = [await database.findOtherNode(), vip.holder ?? ""];
    await castle.run("lab", "power", "cut", names[0] ?? "");
    await show("reboot", ...names);
    const after = await listBoots();
    expect(nodes.filter((_, index) => after[index] !== before[index]).map(({ name }) => name)).toEqual(
      names.toReversed(),
    );
    await expectHealthy();
  });

  it("has every row after stop and start", async () => {
    await database.whileWriting(() => show("stop", "--yes"));
    expect(new Set(await listPowers())).toEqual(new Set(["stopped"]));
    const { nodes } = await castle.ask(documents.CastleStopped, "stop", "--yes");
    expect(new Set(nodes.map(({ outcome }) => outcome))).toEqual(new Set(["was off"]));
    await show("start");
    await expectCleanShutdown();
    expect(await readStatus()).toMatchObject({ healthy: true });
  });

  it("cancels a maintenance that a budget blocks", async () => {
    await castle.kubectl("apply", "-f", await castle.file("stubborn.json", STUBBORN));
    await castle.kubectl("create", "pdb", "stubborn", "--selector=app=stubborn", "--min-available=1");
    await castle.kubectl("rollout", "status", "deployment/stubborn");
    const node = await read("spec.nodeName", "pods", "-l", "app=stubborn");
    const host = (await readStatus()).nodes.find(({ name }) => name === node)?.host ?? "";
    await expectError(
      castle,
      "lifecycle/drain-blocked",
      "maintenance",
      "start",
      host,
      "--yes",
      "--timeout",
      "15",
    );
    expect((await readStatus()).maintenance).toBeUndefined();
    expect(await read("spec.unschedulable", "nodes")).toBe("");
    await database.expectIntact();
  });

  it("stops before a deadline despite a lock and a pod that refuses to go, and returns when the machines are powered on", async () => {
    const output = await withLocalLock(homeOf(castle.folder, castle.name).lock, "backup", () =>
      database.whileWriting(() => show("stop", "--deadline", "120", "-o", "json")),
    );
    const { nodes } = documents.CastleStopped.parse(JSON.parse(output));
    expect(nodes.map(({ outcome }) => outcome)).toEqual(nodes.map(() => "shut down"));
    await Promise.all(nodes.map(({ name }) => castle.run("lab", "power", "on", name)));
    await expectCleanShutdown();
    await expectHealthy();
  });

  it("shuts the database down cleanly from a checkout that cannot decrypt its secrets", async () => {
    // The first deletion of a pod sets the grace period that the container runtime waits for.
    await castle.kubectl("delete", "deployment/stubborn", "pdb/stubborn", "--cascade=orphan");
    await castle.kubectl("delete", "replicasets", "-l", "app=stubborn", "--cascade=orphan");
    await castle.kubectl("delete", "pods", "-l", "app=stubborn", "--grace-period=1", "--timeout=60s");
    const hook = await castle.elsewhere();
    onTestFinished(() => rm(hook.folder, { recursive: true }));
    const store = `${castle.name}.secrets.age`;
    await cp(join(castle.folder, store), join(hook.folder, store));
    expect(await hook.try("stop", "--dry-run")).toMatchObject({
      exitCode: 3,
      stdout: expect.stringContaining("The talosconfig is unavailable"),
    });
    const { nodes } = await database.whileWriting(() =>
      hook.ask(documents.CastleStopped, "stop", "--deadline", "180"),
    );
    expect(nodes.map(({ outcome }) => outcome)).toEqual(nodes.map(() => "shut down"));
    await show("start");
    await expectCleanShutdown();
  });
});
