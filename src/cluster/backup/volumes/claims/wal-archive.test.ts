import { expect, it } from "vitest";
import type { Api } from "../../../../clients/kubernetes/model/read.ts";
import { NO_RECOVERY, readArchives } from "./wal-archive.ts";

const STORE = { destinationPath: "s3://backups/wal/" };
const PLUGIN = "barman-cloud.cloudnative-pg.io";
const SKIP_CHECK = { "cnpg.io/skipEmptyWalArchiveCheck": "enabled" };
const metadata = { namespace: "db", name: "pg" };
const completed = { phase: "completed", beginWal: "000000010000000000000004" };

async function read({ spec = {}, annotations = {}, status = {}, backup = {} } = {}) {
  const conditions = [{ type: "ContinuousArchiving", status: "True" }];
  const objects: Record<string, object[]> = {
    clusters: [
      {
        metadata: { ...metadata, annotations },
        spec: { instances: 2, backup: { barmanObjectStore: STORE }, ...spec },
        status: { conditions, timelineID: 3, ...status },
      },
    ],
    backups: [{ metadata, spec: { cluster: { name: "pg" } }, status: completed, ...backup }],
    objectstores: ["write", "read"].map((name) => ({
      metadata: { ...metadata, name },
      spec: { configuration: STORE },
    })),
  };
  const call: Api["call"] = ({ path }) =>
    Promise.resolve({ status: 200, body: { items: objects[path.split("/").at(-1) ?? ""] }, warnings: [] });
  return (await readArchives({ call }, new AbortController().signal)).get("db/pg");
}

function recoverFrom(external: object, recovery = {}) {
  return {
    bootstrap: { recovery: { source: "origin", ...recovery } },
    externalClusters: [{ name: "origin", ...external }],
  };
}

const fromOwn = { barmanObjectStore: { ...STORE, serverName: "pg" } };
const at = (endpointURL: string) => ({ spec: { backup: { barmanObjectStore: { ...STORE, endpointURL } } } });
const plugin = (parameters: object, more = {}) => ({ name: PLUGIN, parameters, ...more });

it.each([
  ["the operator's archiver", {}, "s3://backups/wal/pg"],
  ["a server name", { backup: { barmanObjectStore: { ...STORE, serverName: "v2" } } }, "s3://backups/wal/v2"],
  [
    "Barman's plugin",
    { backup: {}, plugins: [plugin({ barmanObjectName: "write" })] },
    "s3://backups/wal/pg",
  ],
  ["another plugin", { backup: {}, plugins: [{ name: "pgbackrest", isWALArchiver: true }] }, "pgbackrest/pg"],
  [
    "a disabled plugin",
    { backup: {}, plugins: [plugin({}, { isWALArchiver: true, enabled: false })] },
    undefined,
  ],
  ["only volume snapshots", { backup: { volumeSnapshot: {} } }, undefined],
  ["a replica cluster", { replica: { enabled: true } }, undefined],
])("names the archive of a Cluster with %s", async (_, spec, name) => {
  expect((await read({ spec }))?.name).toBe(name);
});

it.each([
  [{}, SKIP_CHECK, NO_RECOVERY],
  [recoverFrom(fromOwn), SKIP_CHECK, undefined],
  [recoverFrom({ plugin: plugin({ barmanObjectName: "read" }) }), SKIP_CHECK, undefined],
  [recoverFrom(fromOwn, { volumeSnapshots: {} }), SKIP_CHECK, expect.stringContaining("VolumeSnapshot")],
  [recoverFrom(fromOwn), {}, "its Cluster needs a new serverName to archive to"],
  // Without a serverName, the operator takes the name of the external cluster.
  [
    recoverFrom({ barmanObjectStore: STORE }),
    SKIP_CHECK,
    "its bootstrap.recovery reads s3://backups/wal/origin",
  ],
  [recoverFrom(fromOwn, { source: undefined }), SKIP_CHECK, "its bootstrap.recovery reads another source"],
  [
    recoverFrom(fromOwn, { recoveryTarget: { targetTime: "2026-12-24" } }),
    SKIP_CHECK,
    "its bootstrap.recovery has a recoveryTarget",
  ],
])("knows whether the operator would recover the newest data: %#", async (spec, annotations, obstacle) => {
  expect(await read({ spec, annotations })).toMatchObject({ obstacle, defect: undefined });
});

it.each([
  [{ status: { conditions: [] } }, /archiving does not work/],
  [{ annotations: { "cnpg.io/skipWalArchiving": "enabled" } }, /archiving does not work/],
  [{ backup: { status: { phase: "failed" } } }, /no completed Backup/],
  [{ backup: { status: { ...completed, serverName: "former" } } }, /no completed Backup/],
  [{ backup: { spec: { cluster: { name: "pg" }, method: "volumeSnapshot" } } }, /no completed Backup/],
  [at("http://minio:9000"), /server in this cluster/],
  [at("https://garage.storage.svc.cluster.local"), /server in this cluster/],
  [{ status: { timelineID: 100 } }, /no completed Backup/],
])("does not trust an archive that may lack the current data: %#", async (state, defect) => {
  expect((await read(state))?.defect).toMatch(defect);
  const annotations = { "castle.dev/restore-from": "archive" };
  expect((await read({ ...state, annotations }))?.defect).toBeUndefined();
});

it.each(["https://s3.example.org", "http://192.168.1.5:9000"])("trusts a server at %s", async (url) => {
  expect(await read(at(url))).toMatchObject({ defect: undefined });
});
