import { describe, expect, it } from "vitest";
import {
  annotate,
  claim,
  type Item,
  item,
  kustomization as ks,
  NAMESPACE,
  NO_PRUNE,
  statefulSet,
  withMetadata,
} from "../../../../test/fixtures/pruning/items.ts";
import { type Row, summarize } from "../../../../test/fixtures/pruning/predict.ts";

function web(volume?: object, mount = {}, name = "web"): Item {
  const containers = [
    { image: "web:1", volumeMounts: volume && [{ name: "v", mountPath: "/data", ...mount }] },
  ];
  return item("apps/v1", "Deployment", name, {
    template: { spec: { containers, volumes: [{ name: "v", ...volume }] } },
  });
}

function volumeOf(spec: Item["spec"], name = "files"): Item {
  return { apiVersion: "v1", kind: "PersistentVolume", metadata: { name }, spec };
}

const use = (claimName = "data") => ({ persistentVolumeClaim: { claimName } });
const host = (path: string) => ({ hostPath: { path } });
const rename = (...items: Item[]): [Item[], Item[]] => [[ks("a", items)], [ks("b", items)]];
const onCastle = (name: string) => claim(name, { storageClassName: "castle" });
const postgres = (name: string) =>
  item("postgresql.cnpg.io/v1", "Cluster", name, { storage: { storageClass: "castle" } });
const EMPTY = { emptyDir: {} };
const NFS = { nfs: { server: "nas", path: "/media" } };
const RETAIN = {
  apiVersion: "storage.k8s.io/v1",
  kind: "StorageClass",
  metadata: { name: "slow" },
  reclaimPolicy: "Retain",
};
const bound = claim("data", { volumeName: "files" });

describe("volumes", () => {
  it.each<Row>([
    ["a recreated claim of castle's class", ...rename(onCastle("data")), "kept data"],
    ["a renamed claim of castle's class", [onCastle("data")], [onCastle("new")], "left-behind data"],
    ["a removed claim that is in use", [onCastle("data"), web(use())], [web(use())], "deleted data"],
    ["a removed claim with Retain", [RETAIN, claim()], [RETAIN], "kept data"],
    ["a recreated claim with Retain", ...rename(RETAIN, claim()), "recreated data"],
    [
      "a volume that is forced to another folder",
      [ks("a", [volumeOf(host("/a"))])],
      [ks("a", [volumeOf(host("/b"))], { force: true })],
      "recreated files",
    ],
    ["Retain in the same commit", [claim()], [RETAIN], "deleted data"],
    ["a recreated share", ...rename(volumeOf(NFS), bound), "kept files, kept data"],
    [
      "a share that is bound by its class",
      ...rename(volumeOf({ ...NFS, storageClassName: "slow" }), claim()),
      "kept files, kept data",
    ],
    [
      "another claim for the same share",
      [volumeOf(NFS), bound, web(use())],
      [volumeOf(NFS, "new"), claim("new", { volumeName: "new" }), web(use("new"))],
      "kept files, kept data",
    ],
    [
      "a volume with Delete",
      [volumeOf({ csi: { volumeHandle: "a" }, persistentVolumeReclaimPolicy: "Delete" }), bound],
      [],
      "deleted files, deleted data",
    ],
    ["a claim that was made by hand in a deleted namespace", [NAMESPACE, web(use())], [], "deleted data"],
  ])("%s", (_, before, after, summary) => expect(summarize(before, after)).toBe(summary));
});

describe("operators", () => {
  const storage = { storage: { size: "5Gi" } };
  const prometheus = item("monitoring.coreos.com/v1", "Prometheus", "main", storage);
  it.each<Row>([
    ["CloudNativePG, even on castle's class", ...rename(postgres("db")), "recreated db"],
    [
      "a protected Cluster with a new name",
      [annotate(postgres("db"), NO_PRUNE)],
      [postgres("new")],
      "left-behind db",
    ],
    ["a retained Database", [item("postgresql.cnpg.io/v1", "Database", "db")], [], "kept db"],
    ["a bucket", [item("objectbucket.io/v1alpha1", "ObjectBucketClaim", "s3")], [], "deleted s3"],
    ["an unknown kind with storage", [item("example.org/v1", "Queue", "jobs", storage)], [], "deleted jobs"],
    ["an unknown kind without", [item("example.org/v1", "Queue", "jobs", { memory: "1Gi" })], [], ""],
    ["a source of Flux", [item("source.toolkit.fluxcd.io/v1", "Bucket", "s3")], [], ""],
    ["Prometheus without its storage", [prometheus], [{ ...prometheus, spec: {} }], "left-behind main"],
    ["Prometheus", [prometheus], [], "kept main"],
    ["Prometheus with its namespace", [NAMESPACE, prometheus], [], "deleted main"],
  ])("%s", (_, before, after, summary) => expect(summarize(before, after)).toBe(summary));
});

describe("a workload that goes on", () => {
  const old = web(use());
  it.each<Row>([
    ["with an emptyDir", [old], [web(EMPTY)], "left-behind data"],
    ["without the volume", [old], [web()], "left-behind data"],
    ["with another claim", [old], [web(use("new"))], "left-behind data"],
    ["with a subPath", [old], [web(use(), { subPath: "web" })], "left-behind data"],
    ["with another name and claim", [old], [web(use("new"), {}, "new")], "left-behind data"],
    ["in another namespace", [old], [withMetadata(old, { namespace: "new" })], "left-behind data"],
    ["with another hostPath", [web(host("/var/mnt/a"))], [web(host("/var/mnt/b"))], "left-behind web"],
    ["with an emptyDir for a share", [web(NFS)], [web(EMPTY)], "left-behind web"],
    ["as a Deployment with a new claim", [statefulSet()], [web(use(), {}, "db")], "left-behind data-db-0"],
    [
      "as a Deployment with the old claim",
      [statefulSet()],
      [web(use("data-db-0"), {}, "db")],
      "kept data-db-0",
    ],
    [
      "in a renamed namespace, with another name",
      [old],
      [withMetadata(old, { name: "new", namespace: "new" })],
      "left-behind data",
    ],
    [
      "only as the image of an unrelated one",
      [old, statefulSet()],
      [withMetadata(old, { name: "new", namespace: "new" }), statefulSet()],
      "",
    ],
    ["with another name", [old], [web(use(), {}, "new")], ""],
    ["with another mountPath", [old], [web(use(), { mountPath: "/config" })], ""],
    ["with the parent folder", [web(use(), { mountPath: "/data/a", subPath: "a" })], [old], ""],
    ["with another device", [web(host("/dev/ttyUSB0"))], [web(host("/dev/ttyUSB1"))], ""],
    ["with another server", [web(NFS)], [web({ nfs: { server: "new", path: "/tank" } })], ""],
    ["without a cache", [web(use(), { mountPath: "/cache" })], [web()], ""],
    ["without a claim that another uses", [old, web(use(), {}, "b")], [web(), web(use(), {}, "b")], ""],
    [
      "from an inexact render",
      [ks("a", [old])],
      [{ ...ks("a", [web(EMPTY)]), gaps: ["encrypted values"] }],
      "",
    ],
  ])("%s", (_, before, after, summary) => expect(summarize(before, after)).toBe(summary));
});

function server(mountPath: string, folder?: string, image = "postgres:17"): Item[] {
  const env = folder && [{ name: "PGDATA", value: folder }];
  const containers = [{ image, env, volumeMounts: [{ name: "data", mountPath }] }];
  return [statefulSet({ template: { spec: { containers } } })];
}

describe("a database on the same claim", () => {
  const usual = "/var/lib/postgresql/data";
  it.each<Row>([
    ["with another PGDATA", server(usual), server(usual, `${usual}/pgdata`), "left-behind data-db-0"],
    ["with the claim one level up", server(usual), server("/var/lib/postgresql"), "left-behind data-db-0"],
    [
      "with the claim elsewhere",
      server("/var/lib/mysql", undefined, "mariadb:11"),
      server("/db", undefined, "mariadb:11"),
      "left-behind data-db-0",
    ],
    [
      "with an image of another layout",
      server("/bitnami/postgresql", undefined, "bitnami/postgresql:17"),
      server(usual),
      "left-behind data-db-0",
    ],
    ["with the default spelled out", server(usual), server(usual, `${usual}/`), ""],
    ["with a PGDATA that follows the claim", server(usual), server("/db", "/db"), ""],
    ["with a PGDATA that only the cluster knows", server(usual), server(usual, "$(FOLDER)"), ""],
  ])("%s", (_, before, after, summary) => expect(summarize(before, after)).toBe(summary));
});
