import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { installMonitors, removeMonitors } from "../../src/cluster/backup/schedule/own-prometheus.ts";
import { NAMESPACE_OBJECT } from "../../src/cluster/volumes/storage-class.ts";
import { alertCastle, SCHEDULE } from "../fixtures/alert-spec.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { partOrSkip } from "../fixtures/parts.ts";

const found = await partOrSkip("kube-apiserver");
const GROUP = "monitoring.coreos.com";
const KINDS = { Prometheus: "prometheuses", PodMonitor: "podmonitors", PrometheusRule: "prometheusrules" };
const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
const DEFINITIONS = Object.entries(KINDS).map(([kind, plural]) => ({
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: `${plural}.${GROUP}` },
  spec: {
    group: GROUP,
    names: { kind, plural },
    scope: "Namespaced",
    versions: [{ name: "v1", served: true, storage: true, schema }],
  },
}));

const both = (namespace: string, labels: object) =>
  Array.from({ length: 2 }, () => [namespace, { ...labels, "castle.dev/backup-metrics": "true" }]);

describe.skipIf(found === undefined)("the backup's objects for the Prometheus Operator", () => {
  const run = {
    castle: alertCastle(`backup: { ${SCHEDULE}, metrics: true }`),
    signal: new AbortController().signal,
  };
  let server: ApiServer;
  beforeAll(async () => {
    server = await openApiServer();
    await applyObjects(server.api, [
      NAMESPACE_OBJECT,
      { ...NAMESPACE_OBJECT, metadata: { name: "observe" } },
    ]);
  });
  afterAll(() => server.close());

  /** @returns the namespace and the labels of each object that exists afterward */
  async function install(objects: object | undefined, namespaces?: object, more?: object) {
    const spec = {
      podMonitorSelector: objects,
      ruleSelector: objects,
      podMonitorNamespaceSelector: namespaces,
      ruleNamespaceSelector: namespaces,
      ...more,
    };
    const prometheus = {
      apiVersion: `${GROUP}/v1`,
      kind: "Prometheus",
      metadata: { name: "main", namespace: "observe" },
      spec,
    };
    // Server-side apply would turn an emptied selector into null.
    await server.api.call({
      method: "DELETE",
      path: `/apis/${GROUP}/v1/namespaces/observe/prometheuses/main`,
    });
    await applyObjects(server.api, [...DEFINITIONS, prometheus]);
    await installMonitors(run, server.api);
    return listInstalled();
  }

  async function listInstalled() {
    const lists = [KINDS.PodMonitor, KINDS.PrometheusRule].map((plural) =>
      server.api.call({ path: `/apis/${GROUP}/v1/${plural}` }),
    );
    return (await Promise.all(lists))
      .flatMap(({ body }) => JSON.parse(JSON.stringify(body)).items)
      .map(({ metadata }) => [metadata.namespace, metadata.labels]);
  }

  it("cannot be installed without the operator, and need no removal", async () => {
    await expect(installMonitors(run, server.api)).rejects.toMatchObject({
      code: "backup/metrics",
      hint: expect.stringContaining("castle alerts rules"),
    });
    await removeMonitors(server.api, run.signal);
  });

  it("get the release label of kube-prometheus-stack", async () => {
    expect(await install({ matchLabels: { release: "stack" } }, {})).toEqual(
      both("castle-storage", { release: "stack" }),
    );
  });

  it("move to the namespace of a Prometheus that selects no other", async () => {
    const matchExpressions = [{ key: "team", operator: "In", values: ["home", "work"] }];
    expect(await install({ matchExpressions })).toEqual(both("observe", { team: "home" }));
    const named = { matchLabels: { "kubernetes.io/metadata.name": "observe" } };
    expect(await install({}, named)).toEqual(both("observe", {}));
  });

  it("are refused if Prometheus would ignore them", async () => {
    const refusal = { code: "backup/metrics", message: expect.stringContaining("observe/main") };
    await expect(install(undefined, {})).rejects.toMatchObject(refusal);
    await expect(install({}, { matchLabels: { watched: "true" } })).rejects.toMatchObject(refusal);
    await expect(install({}, undefined, { ignoreNamespaceSelectors: true })).rejects.toMatchObject(refusal);
  });

  it("are removed without the user's own", async () => {
    const own = {
      apiVersion: `${GROUP}/v1`,
      kind: "PodMonitor",
      metadata: { name: "own", namespace: "observe" },
    };
    await applyObjects(server.api, [own]);
    await removeMonitors(server.api, run.signal);
    expect(await listInstalled()).toEqual([["observe", undefined]]);
  });
});
