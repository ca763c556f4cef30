import { describe, expect, it } from "vitest";
import type { ApiCall } from "../api.ts";
import { Events, Nodes } from "./core.ts";
import { defineKind, listPath, objectPath } from "./kind.ts";
import { isReady } from "./meta.ts";
import { Ingresses } from "./network.ts";
import { findOwner, Pods } from "./pod.ts";
import { find, get, list, listIfServed, listMetadata, tryFind, tryList } from "./read.ts";
import { assessRollout } from "./rollout.ts";
import { StorageClasses } from "./storage.ts";
import { DaemonSets, Deployments, StatefulSets } from "./workload.ts";

const signal = undefined;

function respond(status: number, body: unknown) {
  return { call: (_call: ApiCall) => Promise.resolve({ status, body, warnings: [] }) };
}

describe("API paths", () => {
  it("have the group, the namespace and the encoded selectors", () => {
    expect(listPath(Pods, { namespace: "a", labelSelector: "b=c", fieldSelector: "d!=" })).toBe(
      "/api/v1/namespaces/a/pods?labelSelector=b%3Dc&fieldSelector=d!%3D",
    );
    expect(listPath(Deployments)).toBe("/apis/apps/v1/deployments");
    expect(objectPath(Nodes, { namespace: "", name: "n" })).toBe("/api/v1/nodes/n");
  });

  it("have the plural of the kind", () => {
    const kinds = [
      Ingresses,
      StorageClasses,
      defineKind("a/v1", "GitRepository", {}),
      defineKind("a/v1", "Gateway", {}),
    ];
    expect(kinds.map(({ plural }) => plural)).toEqual([
      "ingresses",
      "storageclasses",
      "gitrepositories",
      "gateways",
    ]);
  });
});

describe("reading objects", () => {
  it("accepts omitted fields and nulls, and adds the kind", async () => {
    const pod = {
      metadata: { name: "a", creationTimestamp: null },
      spec: { containers: null },
      status: { conditions: [{ type: "Ready", status: "True", lastTransitionTime: null }] },
    };
    const pods = await list(respond(200, { items: [pod, {}] }), Pods, { signal });
    expect(pods.map(isReady)).toEqual([true, false]);
    expect(pods[0]).toMatchObject({ kind: "Pod", metadata: { labels: {} }, spec: { containers: [] } });
    expect(Events.shape.parse({ count: null, lastTimestamp: null })).toMatchObject({ count: 1 });
    expect(await listMetadata(respond(200, { items: null }), Pods, { signal })).toEqual([]);
  });

  it("distinguishes a missing object from a denied request", async () => {
    const [missing, denied] = [respond(404, {}), respond(403, {})];
    const key = { name: "n", signal };
    expect(await find(missing, Nodes, key)).toBeUndefined();
    expect(await listIfServed(missing, Nodes, key)).toBeUndefined();
    expect(await tryFind(denied, Nodes, key)).toBeUndefined();
    expect(await tryList(denied, Nodes, key)).toBeUndefined();
    await expect(get(missing, Nodes, key)).rejects.toMatchObject({ code: "kubernetes/unreachable" });
    await expect(find(denied, Nodes, key)).rejects.toMatchObject({ code: "kubernetes/refused" });
    await expect(listIfServed(denied, Nodes, key)).rejects.toMatchObject({ code: "kubernetes/refused" });
  });

  it("names the Deployment as the owner of its ReplicaSet's pods", () => {
    const ownerReferences = [{ kind: "ReplicaSet", name: "web-5d9" }];
    const parse = (labels: object) => Pods.shape.parse({ metadata: { labels, ownerReferences } });
    expect(findOwner(parse({ "pod-template-hash": "5d9" }))).toEqual({ kind: "Deployment", name: "web" });
    expect(findOwner(parse({}))).toEqual({ kind: "ReplicaSet", name: "web-5d9" });
  });
});

function build(spec: object, status: object) {
  return {
    metadata: { generation: 2 },
    spec: { replicas: 2, ...spec },
    status: { observedGeneration: 2, ...status },
  };
}

describe("the state of a rollout", () => {
  const replicas = { replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2 };
  const deadline = {
    conditions: [{ type: "Progressing", status: "False", reason: "ProgressDeadlineExceeded" }],
  };
  const onDelete = { updateStrategy: { type: "OnDelete" } };

  it.each([
    ["complete", "all pods are updated and available", {}],
    ["unready", "a pod is not ready", { readyReplicas: 1 }],
    ["progressing", "its status is of an earlier spec", { observedGeneration: 1, ...deadline }],
    ["outdated", "an old pod is left", { replicas: 3 }],
    ["progressing", "a ready pod is not available yet", { availableReplicas: 1 }],
    ["progressing", "it is scaling down", { replicas: 3, updatedReplicas: 3 }],
    ["failed", "it has missed its deadline", { replicas: 3, ...deadline }],
  ])("is %s for a Deployment if %s", (state, _, status) => {
    expect(assessRollout(Deployments.shape.parse(build({}, { ...replicas, ...status }))).state).toBe(state);
  });

  it("is progressing for a Deployment whose rollout is paused", () => {
    const paused = Deployments.shape.parse(build({ paused: true }, { ...replicas, updatedReplicas: 0 }));
    expect(assessRollout(paused).state).toBe("progressing");
  });

  it("is progressing for a StatefulSet whose surplus pod is stopping", () => {
    const shrinking = StatefulSets.shape.parse(build({}, { ...replicas, replicas: 3 }));
    expect(assessRollout(shrinking).state).toBe("progressing");
  });

  it("is complete for a Deployment that is scaled to zero", () => {
    expect(assessRollout(Deployments.shape.parse(build({ replicas: 0 }, {}))).state).toBe("complete");
  });

  it.each([
    ["outdated", "a pod has the old revision", {}, 1],
    ["progressing", "the new revision is not current yet", {}, 2],
    [
      "complete",
      "its partition keeps the old pod",
      { updateStrategy: { rollingUpdate: { partition: 1 } } },
      1,
    ],
    [
      "outdated",
      "a pod above its partition is old",
      { updateStrategy: { rollingUpdate: { partition: 1 } } },
      0,
    ],
    ["complete", "it updates on deletion", onDelete, 0],
  ])("is %s for a StatefulSet if %s", (state, _, spec, updatedReplicas) => {
    const status = { ...replicas, updatedReplicas, currentRevision: "a", updateRevision: "b" };
    expect(assessRollout(StatefulSets.shape.parse(build(spec, status))).state).toBe(state);
  });

  it.each([
    ["complete", "every node has the new pod", {}, {}],
    ["unready", "a node has no ready pod", {}, { numberReady: 2 }],
    ["outdated", "a node has the old pod", {}, { updatedNumberScheduled: 2 }],
    ["complete", "it updates on deletion", onDelete, { updatedNumberScheduled: 0 }],
  ])("is %s for a DaemonSet if %s", (state, _, spec, change) => {
    const scheduled = { desiredNumberScheduled: 3, currentNumberScheduled: 3, updatedNumberScheduled: 3 };
    const status = { ...scheduled, numberReady: 3, numberAvailable: 3, ...change };
    expect(assessRollout(DaemonSets.shape.parse(build(spec, status))).state).toBe(state);
  });
});
