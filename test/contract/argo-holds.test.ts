import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { savedClaimShape } from "../../src/formats/backup/contents.ts";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { list } from "../../src/clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../src/clients/kubernetes/model/storage.ts";
import {
  allowPruning,
  protectFromPruning,
  warnOfFailedSyncs,
} from "../../src/cluster/backup/volumes/claims/argo.ts";
import { createClaim } from "../../src/cluster/backup/volumes/claims/definitions.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { claim } from "../fixtures/pruning/items.ts";

const { signal } = new AbortController();
const namespace = "default";
const OPTIONS = "argocd.argoproj.io/sync-options";
const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
const DEFINITION = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "applications.argoproj.io" },
  spec: {
    group: "argoproj.io",
    scope: "Namespaced",
    names: { kind: "Application", plural: "applications" },
    versions: [{ name: "v1alpha1", served: true, storage: true, schema }],
  },
};

function application(name: string, phase: string, target: string) {
  const status = { operationState: { phase }, resources: [{ kind: "Namespace" }, { namespace: target }] };
  return { apiVersion: "argoproj.io/v1alpha1", kind: "Application", metadata: { namespace, name }, status };
}

describe.skipIf(!canRunLab)("Argo CD's objects in a real API server", () => {
  let server: ApiServer;
  beforeAll(async () => {
    server = await openApiServer();
  }, 120_000);
  afterAll(() => server.close(), 30_000);

  it("gives a claim its own sync options back once it has a pod", async () => {
    const { api } = server;
    const claims = { own: { [OPTIONS]: "Prune=false" }, plain: {}, unused: {} };
    for (const [name, annotations] of Object.entries(claims)) {
      const metadata = { namespace, name, annotations, labels: { "app.kubernetes.io/instance": "photos" } };
      const saved = savedClaimShape.parse({ claim: { metadata, spec: claim().spec }, namespace: {} });
      await createClaim(api, protectFromPruning(saved), signal);
    }
    const volumes = ["own", "plain"].map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
    const spec = { volumes, containers: [{ name: "app", image: "app" }] };
    const pod = { apiVersion: "v1", kind: "Pod", metadata: { namespace, name: "app" }, spec };
    await applyObjects(api, [pod]);
    await allowPruning({ api, signal });
    const found = await list(api, PersistentVolumeClaims, { signal });
    expect(found.map(({ metadata }) => metadata.annotations)).toEqual([
      claims.own,
      {},
      { [OPTIONS]: "Prune=false", "castle.dev/no-prune": "true" },
    ]);
  });

  it("names the applications of released claims whose sync has failed", async () => {
    const { api } = server;
    const warn = async () => {
      const events: unknown[] = [];
      const report = (event: unknown) => void events.push(event);
      await warnOfFailedSyncs({ api, signal, report }, [{ namespace: "family", name: "data" }]);
      return events;
    };
    expect(await warn()).toEqual([]);
    await applyObjects(api, [
      DEFINITION,
      application("photos", "Failed", "family"),
      application("notes", "Running", "family"),
      application("shop", "Failed", "shop"),
    ]);
    expect(await warn()).toMatchObject([{ type: "warning", hint: "argocd app sync default/photos" }]);
  });
});
