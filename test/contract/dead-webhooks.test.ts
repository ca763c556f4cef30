import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { listServedObjects } from "../../src/features/backup/verify/served-objects.ts";
import { readContent } from "../../src/features/rehearsal/cluster-objects.ts";
import { findRefused, listDeadWebhooks } from "../../src/features/rehearsal/refused-objects.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { canRunLab } from "../fixtures/parts.ts";

const { signal } = new AbortController();
const metadata = { name: "one", namespace: "default" };
/** There is no such Service, so the API server connects to nothing. */
const clientConfig = { service: { name: "gone", namespace: "default" } };
const schema = { openAPIV3Schema: { type: "object" } };
const definition = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "widgets.example.org" },
  spec: {
    group: "example.org",
    scope: "Namespaced",
    names: { kind: "Widget", plural: "widgets" },
    versions: ["v1", "v2"].map((name) => ({ name, served: true, storage: name === "v1", schema })),
    conversion: { strategy: "Webhook", webhook: { clientConfig, conversionReviewVersions: ["v1"] } },
  },
};
const admission = {
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "ValidatingWebhookConfiguration",
  metadata: { name: "shop" },
  webhooks: [
    {
      name: "check.example.org",
      clientConfig,
      admissionReviewVersions: ["v1"],
      sideEffects: "None",
      rules: [{ apiGroups: ["example.org"], apiVersions: ["*"], operations: ["UPDATE"], resources: ["*"] }],
    },
  ],
};

describe.skipIf(!canRunLab)("beside an application whose webhooks do not run", () => {
  let server: ApiServer;
  beforeAll(async () => {
    server = await openApiServer();
    await applyObjects(server.api, [
      definition,
      admission,
      { apiVersion: "example.org/v1", kind: "Widget", metadata },
    ]);
  });
  afterAll(() => server.close());

  it("the verification of a backup lists every kind", async () => {
    expect(await listServedObjects(server.kubeconfig, new Map(), signal)).toMatchObject({ refused: [] });
  });

  it("a rehearsal goes on, unless the webhook answered before the upgrade", async () => {
    const content = await readContent(server.api, signal);
    const before = await findRefused(server.api, content, signal);
    expect(listDeadWebhooks(before)).toEqual(['webhook "check.example.org"']);
    expect((await findRefused(server.api, content, signal, before)).size).toBe(0);
    await expect(findRefused(server.api, content, signal, new Map())).rejects.toThrow("check.example.org");
  });
});
