import { expect, test } from "vitest";
import { object } from "../../../../test/fixtures/examination/platform.ts";
import { clusterState } from "./cluster.ts";

test.each(["Deployment", "StatefulSet"])("a %s whose pods are not ready is reported", (kind) => {
  const database = object({
    apiVersion: "apps/v1",
    kind,
    name: "database",
    namespace: "shop",
    spec: { replicas: 3 },
    status: { readyReplicas: 1 },
  });
  expect(clusterState({ version: "v1.34.4", objects: [database], unread: new Map() })).toMatchObject({
    workloads: [{ kind, namespace: "shop", name: "database", wanted: 3, ready: 1 }],
  });
});
