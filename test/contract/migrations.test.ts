import { readFile } from "node:fs/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import type { KubernetesApi } from "../../src/clients/kubernetes/api.ts";
import { listRecoveries } from "../../src/cluster/backup/volumes/holds.ts";
import { planMigrations, runMigrations } from "../../src/cluster/up/migrations.ts";
import { Secret } from "../../src/support/secret.ts";
import { openApiServer } from "../fixtures/api-server.ts";
import { memoryStore } from "../fixtures/memory-store.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { parseCastle } from "../fixtures/proxmox-spec.ts";
import { locateReleased, type ReleaseCommit } from "../fixtures/released-files.ts";

const castle = parseCastle(`castle: fort
hypervisor: lab
gitops: {}
ingress: { tls: { acme: "https://acme.example.org/directory", email: owner@example.org } }
sites: [{ name: blog, host: blog.example.org, source: blog }]
backup: { to: "s3://backups/fort", schedule: "@daily" }
`);

const objectShape = z.looseObject({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({
    name: z.string(),
    namespace: z.string().optional(),
    managedFields: z.array(z.unknown()),
  }),
});

/** Creates the objects as the release has left them, also with the managers of their fields. @returns their paths */
async function createRecorded(api: KubernetesApi, release: ReleaseCommit): Promise<readonly string[]> {
  const text = await readFile(locateReleased(release, "objects.json"), "utf8");
  const paths = [];
  for (const object of z.array(objectShape).parse(JSON.parse(text))) {
    const { name, namespace, managedFields } = object.metadata;
    const group = object.apiVersion === "v1" ? "/api/v1" : `/apis/${object.apiVersion}`;
    const resource = `${object.kind.toLowerCase().replace(/y$/, "ie")}s`;
    const list = `${group}${namespace === undefined ? "" : `/namespaces/${namespace}`}/${resource}`;
    expect(await api.call({ method: "POST", path: list, body: object })).toMatchObject({ status: 201 });
    const [path, body] = [`${list}/${name}`, { metadata: { managedFields } }];
    await api.call({ method: "PATCH", contentType: "application/merge-patch+json", path, body });
    paths.push(path);
  }
  return paths;
}

async function openCluster() {
  const server = await openApiServer();
  onTestFinished(() => server.close());
  const events: unknown[] = [];
  const run = {
    api: server.api,
    castle,
    store: memoryStore(),
    signal: new AbortController().signal,
    report: (event: unknown) => void events.push(event),
    timeout: 30_000,
    findEndpoints: () => Promise.resolve({ repository: { inside: "", outside: "" } }),
  };
  expect(await planMigrations(run)).toEqual([]);
  return { run, events };
}

describe.skipIf(!canRunLab)("the migrations of castle up, in a real API server", () => {
  it("give cert-manager the certificate of cb11b8c, unchanged", async () => {
    const { run } = await openCluster();
    const [, path = ""] = await createRecorded(run.api, "cb11b8c");
    const readSecret = async () => objectShape.parse((await run.api.call({ path })).body);
    const before = await readSecret();
    expect(await planMigrations(run)).toEqual([expect.stringContaining("former ACME controller")]);

    await runMigrations(run);

    expect(await readSecret()).toMatchObject({
      data: before["data"],
      metadata: { annotations: { "cert-manager.io/issuer-name": "acme.example.org" } },
    });
    expect(await planMigrations(run)).toEqual([]);
  });

  it("release the claim of 0.5.0, and keep its hold", async () => {
    const { run, events } = await openCluster();
    await createRecorded(run.api, "2604a265");
    expect(await planMigrations(run)).toEqual([
      expect.stringContaining("fields of the claims"),
      expect.stringContaining("remediation"),
    ]);

    await runMigrations(run);

    expect(await planMigrations(run)).toEqual([]);
    expect(await listRecoveries(run.api, run.signal)).toMatchObject([
      { command: "castle up", recovery: { saved: { claim: { spec: { storageClassName: "longhorn" } } } } },
    ]);
    expect(events).toEqual([]);
  });

  it("announce the update of the schedule of 0.5.0", async () => {
    const { run } = await openCluster();
    const settings = await readFile(locateReleased("2604a265", "backup-settings.json"), "utf8");
    await run.store.put({ "backup-settings": new Secret(settings) });
    expect(await planMigrations(run)).toEqual([expect.stringContaining("backup schedule")]);
  });
});
