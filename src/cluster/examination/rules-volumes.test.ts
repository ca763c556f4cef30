import { describe, expect, it } from "vitest";
import { readYaml } from "../../manifests/read/objects/manifest.ts";
import { diagnose } from "../../../test/fixtures/examination/diagnose.ts";

interface Workload {
  readonly image: string;
  readonly path: string;
  readonly container?: string;
  readonly mounts?: string;
  readonly spec?: string;
  /** Empty if the claim is not in the files. */
  readonly modes?: string;
  readonly more?: string;
}

function check(workload: Workload, at?: Date): readonly string[] {
  const { image, path, container = "", mounts = "", modes = "ReadWriteOnce", more = "" } = workload;
  const claim = `---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: recipes, namespace: kitchen }
spec: { accessModes: [${modes}], resources: { requests: { storage: 1Gi } } }`;
  const yaml = `apiVersion: apps/v1
kind: Deployment
metadata: { name: recipes, namespace: kitchen }
spec:
  ${workload.spec ?? "strategy: { type: Recreate, rollingUpdate: null }"}
  selector: { matchLabels: { app: recipes } }
  template:
    metadata: { labels: { app: recipes } }
    spec:
      containers: [{ name: main, image: "${image}", volumeMounts: [{ name: files, mountPath: ${path} }, ${mounts}], ${container} }]
      volumes: [{ name: files, persistentVolumeClaim: { claimName: recipes } }, { name: other, emptyDir: {} }]
${modes === "" ? "" : claim}
${more}`;
  return diagnose({ ...readYaml(yaml, "a.yaml"), ...(at && { at }) })
    .filter(({ disease }) => disease !== "static-tag")
    .map(({ severity, disease, message, fix }) => `${severity} ${disease}: ${message} | ${fix}`);
}

const DATA = "/var/lib/postgresql/data";
const pgdata = (value: string) => `env: [{ name: PGDATA, value: ${value} }]`;
const fromMap = (key: string) => ({
  container: "envFrom: [{ configMapRef: { name: db } }]",
  more: `---\napiVersion: v1\nkind: ConfigMap\nmetadata: { name: db, namespace: kitchen }\ndata: { ${key}: a }`,
});

describe("database-volume", () => {
  it.each<[Workload, RegExp]>([
    [
      { image: "docker.io/library/postgres:18.2-alpine", path: `${DATA}/` },
      /^critical .*\/18\/docker, outside .* at \/var\/lib\/postgresql, or set PGDATA/,
    ],
    [{ image: "pgvector/pgvector:0.8.1-pg18", path: DATA, container: "args: [-c, fsync=on]" }, /^critical /],
    [{ image: "postgres:18.2", path: DATA, ...fromMap("POSTGRES_DB") }, /^critical /],
    [{ image: "postgres", path: DATA }, /^warning .*the newest PostgreSQL/],
    [
      { image: "postgres:16.4", path: "/var/lib/postgresql" },
      /^warning .*hides .* at \/var\/lib\/postgresql\/data$/,
    ],
    [
      { image: "postgres:16.4", path: DATA, container: pgdata("/pgdata") },
      /^critical .*in \/pgdata, outside/,
    ],
    [{ image: "mongo:8.0.4", path: "/data" }, /^warning .*hides .* at \/data\/db$/],
    [{ image: "mariadb:11.4.2", path: "/var/lib/mariadb" }, /^critical .* at \/var\/lib\/mysql$/],
    [{ image: "bitnamilegacy/postgresql:17.6.0", path: DATA }, /^critical .* at \/bitnami\/postgresql,/],
  ])("reports %j", (workload, expected) => {
    expect(check(workload)).toEqual([expect.stringMatching(expected)]);
  });

  it("only warns in a cluster, and asks for a dump first", () => {
    expect(check({ image: "postgres:18.2", path: DATA }, new Date())).toEqual([
      expect.stringMatching(/^warning database-volume: .*dump its databases first/),
    ]);
  });

  it.each<Workload>([
    { image: "postgres:18.2", path: "/var/lib/postgresql" },
    { image: "postgres:18.2", path: "/var/lib/postgresql/18/docker" },
    { image: "postgres:18.2", path: DATA, container: pgdata(`${DATA}/pgdata`) },
    { image: "postgres:18.2", path: DATA, ...fromMap("PGDATA") },
    {
      image: "postgres:18.2",
      path: DATA,
      container: "envFrom: [{ secretRef: { name: db, optional: true } }]",
    },
    { image: "postgres:18.2", path: DATA, container: `args: [postgres, -D, ${DATA}]` },
    { image: "postgres:18.2", path: DATA, container: "command: [sleep, infinity]" },
    { image: "postgres:18.2", path: "/backups" },
    { image: "postgres:18.2", path: "/srv", mounts: "{ name: other, mountPath: /var/lib/postgresql }" },
    { image: "postgres:17.6", path: DATA },
    { image: "postgres:17.6", path: "/var/lib/postgresql", container: pgdata("/var/lib/postgresql/own") },
    { image: "mysql:8.4.3", path: "/srv", mounts: "{ name: other, mountPath: /etc/mysql/conf.d }" },
    { image: "bitnami/postgresql:18.0.0", path: "/bitnami/postgresql" },
    { image: "bitnami/mariadb:11.4.2", path: "/bitnami" },
    { image: "lscr.io/linuxserver/mariadb:11.4.2", path: "/config" },
    { image: "timescale/timescaledb-ha:pg18.1", path: "/home/postgres/pgdata" },
  ])("accepts %j", (workload) => {
    expect(check(workload)).toEqual([]);
  });
});

describe("rolling-volume", () => {
  const app = { image: "registry.lan/recipes:1.2.3", path: "/srv", spec: "" };
  const rolling = (fields: string) => ({ ...app, spec: `strategy: { rollingUpdate: { ${fields} } }` });
  const database = { image: "mariadb:11.4.2", path: "/var/lib/mysql", spec: "replicas: 1" };

  it.each<[Workload, string]>([
    [app, "on another node the rollout hangs"],
    [rolling("maxSurge: 1, maxUnavailable: 50%"), "on another node the rollout hangs"],
    [{ ...app, modes: "ReadWriteOncePod" }, "recipes: the rollout hangs"],
    [{ ...database, modes: "ReadWriteMany" }, "two MariaDB servers"],
    [{ ...database, modes: "" }, "two MariaDB servers"],
  ])("reports %j", (workload, effect) => {
    expect(check(workload)).toEqual([
      expect.stringMatching(`^warning rolling-volume: .*${effect}.*Recreate`),
    ]);
  });

  it.each<Workload>([
    rolling("maxSurge: 0, maxUnavailable: 1"),
    rolling("maxUnavailable: 100%"),
    { ...app, spec: "replicas: 0" },
    { ...app, spec: "replicas: 3" },
    { ...app, modes: "ReadWriteOnce, ReadWriteMany" },
    { ...app, modes: "" },
    { ...app, more: "status: { phase: Pending }" },
    {
      ...app,
      more: `---
apiVersion: apps/v1
kind: Deployment
metadata: { name: photos, namespace: kitchen }
spec:
  selector: { matchLabels: { app: photos } }
  template:
    metadata: { labels: { app: photos } }
    spec:
      containers: [{ name: main, image: "photos:1.2.3", volumeMounts: [{ name: files, mountPath: /srv }] }]
      volumes: [{ name: files, persistentVolumeClaim: { claimName: recipes } }]`,
    },
    { ...app, path: "/srv, readOnly: true" },
  ])("accepts %j", (workload) => {
    expect(check(workload)).toEqual([]);
  });
});
