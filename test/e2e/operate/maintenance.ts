import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { killCommand } from "../../fixtures/kill-command.ts";
import { BlogCastle } from "../blog-castle.ts";
import { CastleCommand } from "../castle-command.ts";
import { withClients } from "./clients.ts";
import { Database, expectError } from "../volumes/database.ts";

const HOSTS = ["pve1", "pve2", "pve3"];

export async function readStatus(castle: CastleCommand) {
  return documents.CastleStatus.parse(JSON.parse((await castle.try("status", "-o", "json")).stdout));
}

async function listNodes(castle: CastleCommand, host: string) {
  return (await readStatus(castle)).nodes.filter((node) => node.host === host);
}

export async function expectStored(castle: CastleCommand, names: readonly string[]): Promise<void> {
  const stored = await castle.kubectl("get", "configmaps", "-o=jsonpath={.items[*].metadata.name}");
  expect(names.length).toBeGreaterThan(50);
  expect(stored.split(" ")).toEqual(expect.arrayContaining([...names]));
}

/** Runs a command that must succeed, and logs its output. */
export async function show(castle: CastleCommand, ...args: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await castle.try(...args);
  console.log(`$ castle ${args.join(" ")}\n${stderr}\n${stdout}`);
  expect(exitCode).toBe(0);
  return stdout;
}

async function expectMaintenance(castle: CastleCommand, host: string): Promise<void> {
  const nodes = (await listNodes(castle, host)).map(({ name }) => name);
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
  expect((await listNodes(castle, host)).map(({ machine }) => machine)).toEqual(nodes.map(() => "stopped"));
}

/** Another computer looks at the maintenance of pve2, and that of pve3 is killed once. */
export function testMaintenance(
  hosts: readonly string[],
  getBlog: () => BlogCastle,
  getDatabase: () => Database,
): void {
  it.each(hosts)("loses no acknowledged write while %s is in maintenance", async (host) => {
    const [blog, database] = [getBlog(), getDatabase()];
    const { castle } = blog;
    const { acknowledged } = await withClients(blog, `maintenance-${host}`, async () => {
      if (host === "pve3")
        await killCommand(castle, ["maintenance", "start", host, "--yes"], (line) =>
          line.startsWith("started drain-"),
        );
      await show(castle, "maintenance", "start", host, "--yes");
      if (host === "pve2") await expectMaintenance(castle, host);
      await show(castle, "maintenance", "end", host);
    });
    await expectStored(castle, acknowledged);
    await database.expectIntact();
    expect(await readStatus(castle)).toMatchObject({ healthy: true });
    expect(await castle.kubectl("get", "nodes", "-o=jsonpath={..unschedulable}")).toBe("");
  });

  it("plans no change after the maintenance", async () => {
    expect(await getBlog().castle.try("plan")).toMatchObject({ exitCode: 0 });
  });
}
