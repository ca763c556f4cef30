import { expect, it } from "vitest";
import { APPLICATION, buildChange, RELEASE, writeWorkload } from "../../../../test/fixtures/diff-updates.ts";
import { findDatabaseUpgrades } from "./databases.ts";

const MAJOR = "postgres:«17|18»";
const server = (
  image: string,
  { container = "", volume = "persistentVolumeClaim: {claimName: db}", path = "/data", pod = "" } = {},
) =>
  writeWorkload("Deployment", {
    image,
    container: `volumeMounts: [{name: data, mountPath: ${path}}], ${container}`,
    pod: `volumes: [{name: data, ${volume}}], ${pod}`,
  });
const listMessages = (objects: string[], owner?: string) =>
  findDatabaseUpgrades(buildChange(objects, owner)).map(({ message }) => message);

it.each([
  ["postgres:«17.6|18.1»-alpine@sha256:«a|b»", "PostgreSQL 18 cannot use the files of PostgreSQL 17"],
  ["mirror.lan:5000/library/postgres:«17|16»", "downgrade"],
  ["${MIRROR}/postgres:9.«5|6»", "PostgreSQL 9.6"],
  ["postgres:«17|18»-${VARIANT}", "PostgreSQL 18"],
  ["bitnami«|legacy»/postgresql:«16.4.0|17.0.0»-debian-12-r1", "PostgreSQL 17"],
  ["postgis/postgis:«16|17»-3.5", "PostgreSQL 17"],
  ["pgvector/pgvector:0.8.0-pg«16|17»", "PostgreSQL 17"],
  ["timescale/timescaledb:latest-pg«16|17»", "PostgreSQL 17"],
  [
    "«tensorchord/pgvecto-rs:pg14-v0.2.0|ghcr.io/immich-app/postgres:16-vectorchord0.4.3-pgvectors0.2.0»",
    "PostgreSQL 16",
  ],
  ["«postgres:16|pgautoupgrade/pgautoupgrade:17»", "a revert does not work"],
  ["postgres:«16|latest»", "without a version"],
  ["postgres«:16|»", "without a version"],
  ["mysql:8.«0|4»", "MySQL 8.4"],
  ["«mysql:8|mariadb:11»", "switch"],
  ["mariadb:«10.11|11.4»", "MariaDB 11.4"],
  ["mongo:«6|8».0", "MongoDB 8"],
  ["elasticsearch:8.«15|14».0", "downgrade"],
  ["influxdb:«2.7|3-core»", "InfluxDB 3"],
  ["redis:«8|7»", "downgrade"],
])("reports %s", (image, message) => {
  expect(listMessages([server(image)])).toEqual([expect.stringContaining(message)]);
});

it.each([
  server(MAJOR, { container: "args: [-c, archive_command=backup]" }),
  server("mariadb:«10|11»", { container: "args: [--user=mysql]" }),
  server(MAJOR, { volume: "hostPath: {path: /var/db}" }),
  `${server(MAJOR)}, metadata: {name: «a|b»}`,
  'postgresql.cnpg.io/v1/Cluster spec: {«imageName: "example.com/own:16.4-1"|imageCatalogRef: {major: 17}»}',
  "elasticsearch.k8s.elastic.co/v1/Elasticsearch spec: {version: «8|9».0.0}",
])("recognizes the database in %s", (object) => {
  expect(listMessages([object])).toHaveLength(1);
});

it.each([
  ...[
    "postgres:17.«5|6»",
    "postgres:«latest|17»",
    "postgres:«17|${TAG}»",
    "postgres«:17|@sha256:a»",
    "postgis/postgis:17-«2|3».5",
    "timescale/timescaledb:«1|2».0-pg12",
    "mysql:8«|.4»",
    "mariadb:11.«4|8»",
    "redis:«7|8»",
    "«redis:8|valkey/valkey:7»",
    "postgres-exporter:«1|2»",
    "postgres-backup-local:«16|17»",
    "ghcr.io/umami-software/umami:postgresql-v«2|3»",
  ].map((image) => server(image)),
  server(MAJOR, { volume: "emptyDir: {}" }),
  server(MAJOR, { volume: "persistentVolumeClaim: {claimName: «a|b»}" }),
  server(MAJOR, { path: "/backups" }),
  server(MAJOR, { container: "command: [sh, -c, pg_dump -U postgres]" }),
  server(MAJOR, { container: "command: [sleep, infinity]" }),
  server(MAJOR).replace("apps/v1/Deployment", "batch/v1/Job"),
  server("web:1", {
    pod: `initContainers: [{image: "${MAJOR}", volumeMounts: [{name: data, mountPath: /data}]}]`,
  }),
])("is silent on %s", (object) => {
  expect(listMessages([object])).toEqual([]);
});

it("tells apart databases on one volume", () => {
  expect(
    listMessages([
      server("postgres:16"),
      `«v1/Ignored a|${server("mongo:8")}, b»: 1, metadata: {name: other}`,
    ]),
  ).toEqual([]);
  expect(listMessages([server(MAJOR), `${server("postgres:18")}, metadata: {name: other}`])).toHaveLength(1);
});

const IMAGE = "{app: {image: {repository: postgres, tag: «17|18»}}}";
it.each([
  [`controllers: {db: {containers: ${IMAGE}}}, persistence: {data: {existingClaim: db}}`, 1],
  [`controllers: {db: {containers: ${IMAGE}}}, persistence: {data: {type: emptyDir}}`, 0],
  [`controllers: {db: {initContainers: ${IMAGE}}}, persistence: {data: {existingClaim: db}}`, 0],
  [`controllers: {db: {type: cronjob, containers: ${IMAGE}}}, persistence: {data: {existingClaim: db}}`, 0],
  ["postgresql: {image: {tag: «16|17».1.0}}", 1],
  ["postgresql: {enabled: false, image: {tag: «16|17».1.0}}", 0],
  ["postgresql: {primary: {persistence: {enabled: false}}, image: {tag: «16|17».1.0}}", 0],
])("reads the values of a chart that was not rendered: %s", (values, count) => {
  expect(listMessages([], `${RELEASE} spec: {values: {${values}}}`)).toHaveLength(count);
  expect(listMessages([], `${APPLICATION} spec: {sources: [{helm: {values: "{${values}}"}}]}`)).toHaveLength(
    count,
  );
});
