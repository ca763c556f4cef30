import { expect, test } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { talosconfig } from "../../../test/fixtures/talos/node.ts";
import { HealthyNodes } from "../../../test/fixtures/talos/healthy-nodes.ts";
import { assertClusterMatches, findVersionConflict } from "./preconditions.ts";

const createCastle = fakeCastles();

test("the running versions are checked against the spec only if the cluster was created before", async () => {
  const image = "registry.k8s.io/kube-apiserver:v1.31.4";
  const nodes = new HealthyNodes(
    fortress,
    "fortress-cp-1",
    `cluster: { apiServer: { image: "${image}" } }\n`,
  );
  const { run } = await createCastle((node) =>
    node.name.endsWith("cp-1") ? undefined : nodes.answersOf(node),
  );
  await expect(assertClusterMatches(run)).resolves.toBe(false);
  await run.store.put({ talosconfig: talosconfig("fortress") });
  await expect(assertClusterMatches(run)).rejects.toMatchObject({ code: "lifecycle/upgrade-order" });
});

test.each([
  [["v1.34.4", "v1.34.4"], "v1.34.4"],
  // An interrupted upgrade.
  [["v1.35.12", "v1.34.4"], "v1.34.4"],
  // No version is reported: the cluster does not exist yet.
  [[], "v1.34.4"],
])("a cluster that runs %j has no version conflict with %s", (running, wanted) => {
  expect(findVersionConflict(running, wanted)).toBeUndefined();
});

test("a changed Kubernetes version is a conflict whose hint is castle upgrade", () => {
  expect(findVersionConflict(["v1.34.4", "v1.34.4"], "v1.35.12")).toEqual({
    message:
      "Kubernetes v1.34.4 is running, but castle.yaml specifies v1.35.12: castle up does not change versions",
    hint: "run castle upgrade, or set kubernetes.version back to v1.34.4",
  });
});
