import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { homeOf } from "../../src/formats/home/paths.ts";
import { withLocalLock } from "../../src/cluster/change/lock/local-lock.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { BlogCastle } from "./blog-castle.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { withClients } from "./operate/clients.ts";
import { expectStored, readStatus, show, testMaintenance } from "./operate/maintenance.ts";
import { Database, expectError } from "./volumes/database.ts";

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

  const listPowers = async () => (await readStatus(castle)).nodes.map(({ machine }) => machine);
  const read = (field: string, ...args: string[]) =>
    castle.kubectl("get", ...args, `-o=jsonpath={.items[*].${field}}`);
  const expectHealthy = () =>
    expect.poll(() => castle.try("health"), EVENTUALLY).toMatchObject({ exitCode: 0 });
  const listBoots = async () =>
    Promise.all(
      (await readStatus(castle)).nodes.map(({ address }) =>
        castle.talosctl("-n", address, "get", "machinestatus", "-o", "jsonpath={.metadata.created}"),
      ),
    );
  /** PostgreSQL logs one of these sentences at each start. */
  const expectCleanShutdown = async () => {
    await database.expectIntact();
    const log = await castle.kubectl("-n", "db", "logs", "postgres-0", "-c", "postgres");
    expect(log).toContain("database system was shut down at");
  };

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-operate");
    blog = await BlogCastle.create(castle, "storage: { size: 1GiB }\nbackup: off\n");
    database = new Database(castle);
    await database.create();
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  testMaintenance(
    ["pve1", "pve3"],
    () => blog,
    () => database,
  );

  it("loses no acknowledged write in a power cut of a host", async () => {
    const { nodes, vip } = await readStatus(castle);
    const { mac } = await blog.lab.control.call("probe", { address: blog.ingress });
    const cards = (await castle.ask(documents.Validation, "validate")).nodes;
    const announcer = cards.find(({ macs }) => macs[0]?.toLowerCase() === mac?.toLowerCase());
    const cut = nodes.filter(({ host }) => host === announcer?.host).map(({ name }) => name);
    console.log(`power cut of ${cut.join(", ")}; ${vip.holder} holds the VIP`);
    const { acknowledged } = await withClients(blog, "power-cut", async () => {
      await Promise.all(cut.map((name) => castle.run("lab", "power", "cut", name)));
      await delay(OUTAGE_MS);
      await show(castle, "start");
    });
    await expectStored(castle, acknowledged);
    await database.expectIntact();
  });

  it("reboots the specified nodes, one of them while it is off, and no others", async () => {
    const [before, { nodes, vip }] = await Promise.all([listBoots(), readStatus(castle)]);
    const names = [await database.findOtherNode(), vip.holder ?? ""];
    await castle.run("lab", "power", "cut", names[0] ?? "");
    await show(castle, "reboot", ...names);
    const after = await listBoots();
    expect(nodes.filter((_, index) => after[index] !== before[index]).map(({ name }) => name)).toEqual(
      names.toReversed(),
    );
    await expectHealthy();
  });

  it("has every row after stop and start", async () => {
    await database.whileWriting(() => show(castle, "stop", "--yes"));
    expect(new Set(await listPowers())).toEqual(new Set(["stopped"]));
    const { nodes } = await castle.ask(documents.CastleStopped, "stop", "--yes");
    expect(new Set(nodes.map(({ outcome }) => outcome))).toEqual(new Set(["was off"]));
    await show(castle, "start");
    await expectCleanShutdown();
    expect(await readStatus(castle)).toMatchObject({ healthy: true });
  });

  it("cancels a maintenance that a budget blocks", async () => {
    await castle.kubectl("apply", "-f", await castle.file("stubborn.json", STUBBORN));
    await castle.kubectl("create", "pdb", "stubborn", "--selector=app=stubborn", "--min-available=1");
    await castle.kubectl("rollout", "status", "deployment/stubborn");
    const node = await read("spec.nodeName", "pods", "-l", "app=stubborn");
    const host = (await readStatus(castle)).nodes.find(({ name }) => name === node)?.host ?? "";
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
    expect((await readStatus(castle)).maintenance).toBeUndefined();
    expect(await read("spec.unschedulable", "nodes")).toBe("");
    await database.expectIntact();
  });

  it("stops before a deadline despite a lock and a pod that refuses to go, and returns when the machines are powered on", async () => {
    const output = await withLocalLock(homeOf(castle.folder, castle.name).lock, "backup", () =>
      database.whileWriting(() => show(castle, "stop", "--deadline", "120", "-o", "json")),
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
    await show(castle, "start");
    await expectCleanShutdown();
  });
});
