/* oxlint-disable vitest/no-standalone-expect -- tests call these methods */
import { join } from "node:path";
import { execa } from "execa";
import { expect, vi } from "vitest";
import { RECORDS } from "../../fixtures/data/workloads.ts";
import { part } from "../../fixtures/parts.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";

/** The operator starts one instance after another. */
export const DATABASE_READY = { ...EVENTUALLY, timeout: 600_000 };

const CREATE_FILES = String.raw`chown 1000:2000 .; chmod 2775 .; echo hidden >.hidden; mkdir files; cd files
head -c 3M /dev/urandom >random; chown 1234:4321 random; chmod 600 random
ln random hard; ln -s random soft; ln -s /nowhere dangling; chown -h 5:6 dangling
echo one >'Grüße 城.txt'; echo two >setuid; chmod 4755 setuid; mkdir -m 2750 empty; chown 7:8 empty
truncate -s 32M sparse; echo end >>sparse
cd ..; sums=$(find .hidden files -type f -exec sha256sum {} +); echo "$sums" >files/SHA256SUMS; sync -f .`;
const LIST_FILES = String.raw`stat -c '%u:%g %a' .
find .hidden files -printf '%p %y %U:%G %m %l\n' -type f -printf '%p %n links %T@\n' -exec sha256sum {} + | sort
if [ "$(du -k files/sparse | cut -f1)" -lt 16384 ]; then echo "has holes"; fi`;

/** What the applications have stored at one moment. */
export interface Data {
  readonly rows: readonly string[];
  /** For each application, its files with their owners, modes, links and hashes. */
  readonly files: Readonly<Record<string, string>>;
}

/** Reads and changes the data of the workloads in test/fixtures/data. */
export class Applications {
  /** Replace it to continue from another folder. */
  castle: Pick<CastleCommand, "home" | "folder">;
  readonly #names: readonly string[];
  readonly #workers: number;

  constructor(castle: Applications["castle"], names: readonly string[] = [], workers = 2) {
    this.#workers = workers;
    this.castle = castle;
    this.#names = names;
  }

  /** Creates the first data. The starts until then were empty, which shows that such starts are recorded. */
  async fill(): Promise<void> {
    await this.#waitForDatabase();
    await vi.waitFor(async () => {
      const names = (await this.listEmptyStarts()).map((line) => line.split(" ")[0]);
      expect(new Set(names)).toEqual(new Set([...this.#names, "initdb", "writer"]));
    }, EVENTUALLY);
    await this.query("set role app; create table rows (id uuid primary key default gen_random_uuid())");
    for (const name of this.#names) {
      await this.shell(name, CREATE_FILES);
      expect(await this.listFiles(name)).toMatch(/files\/hard f 1234:4321 600.*has holes/s);
    }
    await this.#waitForWrites();
    await this.runOnWorkers(`rm -f ${RECORDS}/empty`);
  }

  async read(): Promise<Data> {
    const files: Record<string, string> = {};
    for (const name of this.#names) files[name] = await this.listFiles(name);
    return { files, rows: await this.query("select id from rows") };
  }

  /** Adds a file to each volume, and a row. @returns the row */
  async change(): Promise<string> {
    for (const name of this.#names) {
      // It waits for a pod that a backup has stopped.
      await this.listFiles(name);
      await this.shell(name, 'head -c 1K /dev/urandom >"$(mktemp -p files)"; sync -f .');
    }
    return (await this.query("insert into rows default values returning id")).join();
  }

  /** Exactly these files, at least these rows on both instances, new writes, and no empty start. */
  async expectData({ files, rows }: Data): Promise<void> {
    await this.#waitForDatabase();
    expect(await this.listEmptyStarts()).toEqual([]);
    expect((await this.read()).files).toEqual(files);
    await this.#waitForWrites();
    for (const role of ["primary", "replica"]) {
      const found = new Set(await this.query("select id from rows", role));
      expect({ role, lost: rows.filter((id) => !found.has(id)).length }).toEqual({ role, lost: 0 });
    }
    expect(await this.listEmptyStarts()).toEqual([]);
  }

  /** Since `fill`, or since the node was last wiped. */
  listEmptyStarts(): Promise<string[]> {
    return this.runOnWorkers(`touch ${RECORDS}/empty; cat ${RECORDS}/empty`);
  }

  async listFiles(name: string): Promise<string> {
    await vi.waitFor(() => this.shell(name, "test -e /tmp/started"), EVENTUALLY);
    return this.shell(name, LIST_FILES);
  }

  /** Runs as root in the application's volume. */
  shell(name: string, script: string): Promise<string> {
    return this.#kubectl(
      "-n",
      "apps",
      "exec",
      `deployment/${name}`,
      "--",
      "sh",
      "-ec",
      `cd /data; ${script}`,
    );
  }

  async query(sql: string, role = "primary"): Promise<string[]> {
    const { pod } = await this.findInstance(role);
    const output = await this.#kubectl(
      "-n",
      "db",
      "exec",
      pod,
      "-c",
      "postgres",
      "--",
      "psql",
      "-qAtc",
      sql,
      "app",
    );
    return output.split("\n");
  }

  async findInstance(role = "primary") {
    const format = "-o=jsonpath={.items[0].metadata.name} {.items[0].spec.nodeName}";
    const output = await this.#kubectl("-n", "db", "get", "pods", `-lcnpg.io/instanceRole=${role}`, format);
    const [pod = "", node = ""] = output.split(" ");
    return { pod, node };
  }

  /** Asks the servers, because a restored etcd has the status from the time of the backup. */
  async #waitForDatabase(): Promise<void> {
    const ready = vi.waitFor(async () => {
      expect(await this.query("select status from pg_stat_wal_receiver", "replica")).toEqual(["streaming"]);
      expect(await this.#kubectl("-n", "db", "get", "cluster/pg")).toContain("Cluster in healthy state");
    }, DATABASE_READY);
    await ready.catch(async (error: unknown) => {
      // A twin is gone by the time that the test's diagnostics are collected.
      const logs = ["logs", "-lcnpg.io/podRole=instance", "--prefix", "--tail=100"];
      for (const words of [["get", "clusters,pods,pvc", "-o=wide", "--show-labels"], logs])
        console.log(await this.#kubectl("-n", "db", ...words).catch(String));
      throw error;
    });
  }

  async #waitForWrites(): Promise<void> {
    const count = async (role: string) => Number((await this.query("select count(*) from rows", role))[0]);
    const before = await count("primary");
    await vi.waitFor(async () => expect(await count("replica")).toBeGreaterThan(before), EVENTUALLY);
  }

  /** The script finds the node's /var/local-path in /data. */
  runOnWorkers(script: string): Promise<string[]> {
    return vi.waitFor(async () => {
      const pods = (await this.#kubectl("-n", "apps", "get", "pods", "-lapp=recorder", "-o=name")).split(
        "\n",
      );
      expect(pods).toHaveLength(this.#workers);
      const outputs = pods.map((pod) => this.#kubectl("-n", "apps", "exec", pod, "--", "sh", "-ec", script));
      return (await Promise.all(outputs)).flatMap((output) => output.split("\n")).filter(Boolean);
    }, EVENTUALLY);
  }

  /** Unlike `castle.kubectl`, it starts quickly, and prints no diagnostics for a failure that a wait expects. */
  async #kubectl(...args: readonly string[]): Promise<string> {
    const { home, folder } = this.castle;
    const env = { KUBECONFIG: join(home, "kubeconfig"), KUBECACHEDIR: join(folder, "kubectl-cache") };
    return (await execa(await part("kubectl"), args, { env, timeout: EVENTUALLY.timeout })).stdout;
  }
}
