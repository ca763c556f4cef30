import { expect, it } from "vitest";
import {
  buildDeployment,
  buildFolder,
  buildObject,
  labelOwner,
  serveObjects,
} from "../../../test/fixtures/app-cluster.ts";
import { parseProxmoxCastle } from "../../../test/fixtures/proxmox-castle.ts";
import { readClusterObjects } from "../../cluster/platform/apps/cluster-objects.ts";
import { REMOVAL_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { assertHostFree, assertNameFree } from "./ownership.ts";
import { describeRemoval, planRemoval, PRUNE } from "./plan-removal.ts";

const { castle } = parseProxmoxCastle("registry.lan/castle");
const { signal } = new AbortController();

/** Every cluster serves these, even without objects. */
const CORE_KINDS = [
  "namespaces",
  "secrets",
  "configmaps",
  "services",
  "pods",
  "persistentvolumeclaims",
  "persistentvolumes",
  "customresourcedefinitions",
];

async function open(lists: Parameters<typeof serveObjects>[0]) {
  const api = serveObjects({ ...Object.fromEntries(CORE_KINDS.map((plural) => [plural, []])), ...lists });
  return [
    { api, castle, name: "db", folder: `${castle.gitops?.path}/apps/db`, signal },
    await readClusterObjects(api, signal),
  ] as const;
}

function buildClaim(id: string) {
  return buildObject(
    id,
    {},
    { spec: { volumeName: id.split("/")[1], resources: { requests: { storage: "8Gi" } } } },
  );
}

const installed = {
  kustomizations: [buildFolder("db"), buildFolder("other")],
  helmreleases: [buildObject("db/db", labelOwner("db"))],
  namespaces: [buildObject("/db", labelOwner("db"))],
  deployments: [buildDeployment("db/db", "db/db")],
  persistentvolumeclaims: ["db/data", "db/safe", "other/files"].map(buildClaim),
  persistentvolumes: [buildObject("/safe", {}, { spec: { persistentVolumeReclaimPolicy: "Retain" } })],
};
const restored = {
  namespaces: [buildObject("/db")],
  secrets: [buildObject("db/tls", { "app.kubernetes.io/component": "certificate" })],
};
const halfRemoved = { namespaces: [buildObject("/db", {}, {}, { [REMOVAL_ANNOTATION]: "db" })] };

it.each([{}, installed, restored])("accepts a free or already owned name: %#", async (lists) => {
  await expect(assertNameFree(...(await open(lists)))).resolves.toBeUndefined();
});

it.each([
  ["already exists", { namespaces: restored.namespaces }],
  ["already exists", { ...restored, persistentvolumeclaims: [buildClaim("db/data")] }],
  ["HelmRelease media/db", { helmreleases: [buildObject("media/db")] }],
  ["being removed", halfRemoved],
])("refuses a name: %s", async (message, lists) => {
  await expect(assertNameFree(...(await open(lists)))).rejects.toThrow(message);
});

it("refuses the host of another application", async () => {
  const httproutes = ["db", "other"].map((name) =>
    buildObject(`${name}/web`, labelOwner(name), { spec: { hostnames: [`${name}.lan`] } }),
  );
  const cluster = await open({ ...installed, httproutes });
  assertHostFree(...cluster, "db.lan");
  expect(() => assertHostFree(...cluster, "other.lan")).toThrow("HTTPRoute other/web");
});

it("names the volumes that a removal deletes", async () => {
  expect(describeRemoval("apps/db", await planRemoval(...(await open(installed))))).toMatch(
    /namespace db, including the volumes db\/data \(8Gi, its data is lost\), db\/safe \(8Gi, its data is retained\)$/,
  );
});

it("keeps a namespace that Flux would not prune", async () => {
  const namespaces = [buildObject("/db", labelOwner("db"), {}, { [PRUNE]: "disabled" })];
  expect(await planRemoval(...(await open({ ...installed, namespaces })))).toMatchObject({
    namespaces: [],
    volumes: [],
  });
});

it("does not remove a namespace that another application uses", async () => {
  const deployments = [buildDeployment("db/admin", "other")];
  await expect(planRemoval(...(await open({ ...installed, deployments })))).rejects.toThrow("app-other");
});

it("finds the namespace of an interrupted removal", async () => {
  expect(await planRemoval(...(await open(halfRemoved)))).toMatchObject({ namespaces: ["db"] });
});
