import { expect, it } from "vitest";
import type { WalArchive } from "../../../formats/backup/contents.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { awaitOwnRecovery } from "./own-recovery.ts";

const cluster = { namespace: "db", name: "pg" };
const store = (serverName: string) => ({ barmanObjectStore: { destinationPath: "s3://wal", serverName } });
const define = (from: string, to: string) => ({
  backup: store(to),
  bootstrap: { recovery: { source: "origin" } },
  externalClusters: [{ name: "origin", ...store(from) }],
});

/** @param spec of the Cluster, if it exists @param saved what castle saw before the data was lost */
function wait(spec: object | undefined, saved: Partial<WalArchive> = {}, annotations = {}) {
  const call: KubernetesApi["call"] = ({ path }) =>
    Promise.resolve({
      status: spec !== undefined && path.endsWith("/clusters/pg") ? 200 : 404,
      body: { metadata: { ...cluster, annotations }, spec },
      warnings: [],
    });
  return awaitOwnRecovery(
    { api: { call }, report: () => undefined, signal: new AbortController().signal, timeout: 0 },
    {
      cluster,
      claim: { ...cluster, name: "pg-1" },
      archive: { name: "s3://wal/v2", instances: 1, ...saved },
    },
  );
}

it("accepts a Cluster that has been given the next server names since", async () => {
  await expect(wait(define("v2", "v3"), { obstacle: "outdated" })).resolves.toBeUndefined();
});

it("trusts the saved definition if no Cluster is applied", async () => {
  await expect(wait(undefined)).resolves.toBeUndefined();
  await expect(wait(undefined, { obstacle: "outdated" })).rejects.toThrow("outdated");
});

it("keeps a database waiting that would get the data of a former archive, or none", async () => {
  await expect(wait(define("v1", "v2"))).rejects.toThrow("its bootstrap.recovery reads s3://wal/v1");
  await expect(wait({ backup: store("v2") })).rejects.toMatchObject({
    message: expect.stringContaining("has no bootstrap.recovery"),
    hint: expect.stringContaining("castle volumes restore db/pg-1"),
  });
});

it("does not prefer an archive that was failing to castle's backup", async () => {
  await expect(wait(define("v2", "v3"), { defect: "failing" })).rejects.toThrow("may be older");
});

it("follows an owner who trusts such an archive", async () => {
  const annotations = { "castle.dev/restore-from": "archive" };
  await expect(wait(define("v2", "v3"), { defect: "failing" }, annotations)).resolves.toBeUndefined();
});

it("judges the Cluster that is applied later, and not the saved one", async () => {
  let reads = 0;
  const call: KubernetesApi["call"] = ({ path }) =>
    Promise.resolve({
      status: path.endsWith("/clusters/pg") && reads++ > 0 ? 200 : 404,
      body: { metadata: cluster, spec: { backup: store("v2") } },
      warnings: [],
    });
  const session = {
    api: { call },
    report: () => undefined,
    signal: new AbortController().signal,
    timeout: 60_000,
  };
  const archive = { name: "s3://wal/v2", instances: 1 };
  await expect(awaitOwnRecovery(session, { cluster, claim: cluster, archive })).rejects.toThrow(
    "no bootstrap",
  );
});
