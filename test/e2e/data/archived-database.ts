import { copyFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { vi } from "vitest";
import { ensureDriversImage, ensureOperator } from "../../fixtures/data/images.ts";
import { part } from "../../fixtures/parts.ts";
import { BARMAN_IMAGE, ensurePostgresImage } from "../../fixtures/postgres-image.ts";
import type { S3Server } from "../../fixtures/s3-server.ts";
import type { CastleCommand } from "../castle-command.ts";
import { DATABASE_READY } from "./applications.ts";
import { bootstrap, writeManifests } from "./clusters.ts";

/** The CloudNativePG cluster default/pg, which archives its WAL with barman-cloud, and has one table of numbers. */
export class ArchivedDatabase {
  readonly #castle: CastleCommand;
  readonly #s3: S3Server;
  #endpoint = "";

  constructor(castle: CastleCommand, s3: S3Server) {
    this.#castle = castle;
    this.#s3 = s3;
  }

  /** Starts the lab, with the images and a way to the bucket. */
  async startLab(): Promise<void> {
    const images = [
      await ensurePostgresImage(),
      await ensurePostgresImage(BARMAN_IMAGE),
      (await ensureOperator()).image,
      await ensureDriversImage(),
    ];
    await this.#castle.run("lab", "up", "--install-tools");
    for (const image of images) await this.#castle.run("lab", "load", image);
    const { control } = await this.#castle.lab();
    const relay = await control.call("relay", { endpoint: this.#s3.environment.AWS_ENDPOINT_URL_S3 });
    this.#endpoint = relay.endpoint;
  }

  /** Puts the Cluster with these further fields into `bootstrap`, and runs `castle up`. */
  async define(fields: object): Promise<void> {
    await bootstrap(this.#castle, await this.write(fields));
  }

  /** Only writes the files of `bootstrap`. */
  async write(fields: object): Promise<string[]> {
    const drivers = new URL("../../fixtures/data/drivers.yaml", import.meta.url);
    await copyFile(drivers, join(this.#castle.folder, "drivers.yaml"));
    const secret = {
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: "s3", namespace: "default" },
      stringData: this.#s3.environment,
    };
    const cluster = this.#buildCluster("pg", {
      backup: { barmanObjectStore: this.#buildStore() },
      // Its pods then have no emptyDir for their scratch data.
      ephemeralVolumeSource: {
        volumeClaimTemplate: {
          spec: {
            accessModes: ["ReadWriteOnce"],
            storageClassName: "local-path",
            resources: { requests: { storage: "1Gi" } },
          },
        },
      },
      ...fields,
    });
    return ["drivers.yaml", ...(await writeManifests(this.#castle, [secret, cluster]))];
  }

  #buildStore() {
    const [accessKeyId, secretAccessKey] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map((key) => ({
      name: "s3",
      key,
    }));
    return {
      destinationPath: "s3://backups/wal",
      serverName: "pg",
      endpointURL: this.#endpoint,
      s3Credentials: { accessKeyId, secretAccessKey },
      wal: { compression: "gzip" },
    };
  }

  #buildCluster(name: string, fields: object) {
    const annotations = { "cnpg.io/skipEmptyWalArchiveCheck": "enabled" };
    return {
      apiVersion: "postgresql.cnpg.io/v1",
      kind: "Cluster",
      metadata: { name, namespace: "default", annotations },
      spec: {
        instances: 1,
        imageName: BARMAN_IMAGE,
        postgresUID: 999,
        postgresGID: 999,
        postgresql: { parameters: { shared_buffers: "32MB" } },
        storage: { size: "1Gi", storageClass: "local-path" },
        externalClusters: [{ name: "archive", barmanObjectStore: this.#buildStore() }],
        ...fields,
      },
    };
  }

  /** Returns when the archive has the rows. */
  async insert(...rows: number[]): Promise<void> {
    for (const row of rows) {
      await this.query(`create table if not exists rows (id int); insert into rows values (${row})`);
      const segment = await this.query("select pg_walfile_name(pg_switch_wal())");
      const isArchived = async () =>
        Object.keys(await this.listArchive()).some((key) => key.includes(segment));
      await vi.waitUntil(isArchived, DATABASE_READY);
    }
  }

  /** Takes a base backup with CloudNativePG. */
  async backUp(name: string): Promise<void> {
    const spec = { cluster: { name: "pg" }, target: "primary" };
    await this.#apply({ apiVersion: "postgresql.cnpg.io/v1", kind: "Backup", metadata: { name }, spec });
    const timeout = `--timeout=${DATABASE_READY.timeout}ms`;
    await this.#kubectl("wait", `backup/${name}`, "--for=jsonpath={.status.phase}=completed", timeout);
  }

  /** Waits for the instance, and returns its rows. */
  readRows(role = "primary", cluster = "pg"): Promise<string> {
    const sql = "select string_agg(id::text, ',' order by id) from rows";
    return vi.waitFor(() => this.query(sql, role, cluster), DATABASE_READY);
  }

  /** The rows that another Cluster gets from the archive, with the default settings of a recovery. */
  async recoverRows(): Promise<string> {
    await this.#apply(this.#buildCluster("check", { bootstrap: { recovery: { source: "archive" } } }));
    const rows = await this.readRows("primary", "check");
    await this.#kubectl("delete", "cluster/check", "--cascade=foreground");
    return rows;
  }

  /** The checksum of each object of the archive. */
  async listArchive(): Promise<Record<string, string>> {
    const query = { "list-type": "2", prefix: "wal/" };
    const listing = (await this.#s3.client.call("GET", undefined, { query })).bytes.toString();
    const objects = listing.matchAll(/<Key>(.*?)<\/Key>.*?<ETag>(.*?)<\/ETag>/gs);
    return Object.fromEntries([...objects].map(([, key, tag]) => [key, tag]));
  }

  async query(sql: string, role = "primary", cluster = "pg"): Promise<string> {
    const labels = `-lcnpg.io/cluster=${cluster},cnpg.io/instanceRole=${role}`;
    const pod = await this.#kubectl("get", "pods", labels, "-o=jsonpath={.items[0].metadata.name}");
    return this.#kubectl("exec", pod, "-c", "postgres", "--", "psql", "-qAtc", sql, "app");
  }

  async #apply(object: object): Promise<void> {
    const file = await this.#castle.file("object.json", object);
    // The operator's webhook may be starting.
    await vi.waitFor(() => this.#kubectl("apply", "-f", file), DATABASE_READY);
  }

  async #kubectl(...args: readonly string[]): Promise<string> {
    const { home, folder } = this.#castle;
    const env = { KUBECONFIG: join(home, "kubeconfig"), KUBECACHEDIR: join(folder, "kubectl-cache") };
    return (await execa(await part("kubectl"), args, { env, timeout: DATABASE_READY.timeout })).stdout;
  }
}
