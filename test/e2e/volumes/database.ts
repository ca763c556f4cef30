/* oxlint-disable vitest/no-standalone-expect -- tests call these methods */
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { expect, vi } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { ensurePostgresImage } from "../../fixtures/postgres-image.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { ManifestsClone } from "../manifests-clone.ts";

export const CLAIM = "db/data-postgres-0";
export const THREE_NODES = "gitops: {}\nnodes: { controlPlanes: { count: 1 }, workers: { count: 2 } }\n";

const EXEC = ["-n", "db", "exec", "postgres-0", "-c", "root", "--", "sh", "-ec"];

const CREATE_FILES = String.raw`mkdir /data/files; cd /data/files
echo one >'Grüße 城 🏰.txt'; chown 1234:4321 Gr*; chmod 640 Gr*; ln Gr* hard; ln -s Gr* soft; ln -s /nowhere dangling
echo two >"$(printf 'latin1-\351')"; echo three >setuid; chmod 4755 setuid
mkdir -m 2750 empty; chown 7:8 empty; mkfifo pipe; truncate -s 5M sparse; sync -f .`;
const LIST_FILES = String.raw`cd /data; stat -c '%u:%g %a' . pg
find files -printf '%p %y %U:%G %m %n %l %T@\n' -type f -exec sha256sum {} \; | sort | cat -v`;

export async function listVolumes(castle: CastleCommand) {
  return (await castle.ask(documents.CastleVolumes, "volumes")).volumes;
}

export async function expectError(castle: CastleCommand, code: string, ...args: string[]): Promise<void> {
  expect((await castle.try(...args, "-o", "json")).stdout).toContain(`"code": "${code}"`);
}

/** PostgreSQL in a StatefulSet from Git, with a client that records every row whose commit was acknowledged. */
export class Database {
  /** Replace it to continue from another computer. */
  castle: CastleCommand;
  acknowledged: string[] = [];
  /** The rows that were acknowledged before the last `backUp`. */
  backedUp: readonly string[] = [];
  #files = "";

  constructor(castle: CastleCommand) {
    this.castle = castle;
  }

  async create(): Promise<void> {
    await this.castle.run("lab", "load", await ensurePostgresImage());
    await this.deploy();
    await this.#waitForServer();
    await this.query("create table rows (id uuid primary key default gen_random_uuid())");
    await this.shell(CREATE_FILES);
    this.#files = await this.shell(LIST_FILES);
    expect(this.#files).toContain("files/hard f 1234:4321 640 2");
    await this.insert();
  }

  async deploy(): Promise<void> {
    const manifest = await readFile(new URL("postgres.yaml", import.meta.url), "utf8");
    const clone = await ManifestsClone.open(this.castle);
    await clone.push(`clusters/${this.castle.name}/apps/db/postgres.yaml`, manifest);
    await this.castle.run("reconcile");
  }

  /** Deletes it with its data. */
  async remove(): Promise<void> {
    await this.castle.run("app", "remove", "db", "--yes");
    await this.castle.run("volumes", "delete", CLAIM, "--yes");
  }

  /** Runs as root, with the volume at /data. */
  shell(script: string): Promise<string> {
    return this.castle.kubectl(...EXEC, script);
  }

  async query(sql: string): Promise<string[]> {
    return (await this.shell(`psql -qAtc "${sql}"`)).split("\n");
  }

  async insert(): Promise<void> {
    this.acknowledged.push(
      ...(await this.query("insert into rows select from generate_series(1, 20) returning id")),
    );
  }

  /** Commits one row after another while the action runs, or until the server is gone. */
  async whileWriting<T>(action: () => Promise<T>): Promise<T> {
    const script = String.raw`printf '%s\n' 'insert into rows default values returning id \watch 0.02' | psql -qAt`;
    // Unlike castle, timeout passes a signal on to kubectl.
    const client = this.castle.startWithTimeout(1200, "kubectl", "--", ...EXEC, script);
    const before = this.acknowledged.length;
    const lines = createInterface({ input: client.stdout }).on("line", (line) => {
      if (/^[\da-f-]{36}$/.test(line)) this.acknowledged.push(line);
    });
    try {
      await vi.waitFor(() => expect(this.acknowledged.length).toBeGreaterThan(before + 20), {
        timeout: 30_000,
      });
      return await action();
    } finally {
      lines.close();
      client.stdout.resume();
      client.kill();
      await client;
    }
  }

  /** Checks the first server that answers, so a start on an empty volume fails. @returns all rows */
  async expectIntact(): Promise<ReadonlySet<string>> {
    await this.#waitForServer();
    const rows = new Set(await this.query("select id from rows"));
    expect(this.acknowledged.filter((id) => !rows.has(id))).toEqual([]);
    expect(await this.shell(LIST_FILES)).toBe(this.#files);
    await this.insert();
    return rows;
  }

  /** Also adds rows afterward, which a restore must remove. */
  async backUp(...flags: string[]) {
    this.backedUp = [...this.acknowledged];
    const backup = await this.castle.ask(documents.CastleBackup, "backup", ...flags);
    await this.insert();
    return backup;
  }

  async expectStateOfBackup(): Promise<void> {
    const newer = this.acknowledged.at(-1) ?? "";
    this.acknowledged = [...this.backedUp];
    expect((await this.expectIntact()).has(newer)).toBe(false);
  }

  async findOtherNode(): Promise<string> {
    return `${this.castle.name}-worker-${(await this.findNode()).endsWith("1") ? 2 : 1}`;
  }

  async findNode(): Promise<string> {
    const copies = (await listVolumes(this.castle)).filter(({ claim }) => claim === CLAIM);
    expect(copies).toHaveLength(1);
    return copies[0]?.node ?? "";
  }

  #waitForServer(): Promise<void> {
    const ask = () => this.castle.try("kubectl", "--", ...EXEC, "pg_isready");
    return vi.waitFor(async () => expect(await ask()).toMatchObject({ exitCode: 0 }), EVENTUALLY);
  }
}
