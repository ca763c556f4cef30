import { expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { listFluxObjects } from "../../../clients/flux/app-progress.ts";
import { APPS } from "../../../manifests/platform/app-names.ts";
import { APP_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { AppChanges } from "./app-changes.ts";
import { waitForApps } from "./wait-for-apps.ts";

const { signal } = new AbortController();
const namespace = "flux-system";
const ready = (status: string, reason = "", message = "") => ({
  conditions: [{ type: "Ready", status, reason, message, observedGeneration: 1 }],
});
const create = (plural: string, name: string, { metadata = {}, spec = {}, status = {} }) => ({
  plural,
  metadata: { name, namespace, generation: 1, ...metadata },
  spec,
  status: { ...ready("True"), ...status },
});
type Cluster = readonly ReturnType<typeof create>[];

const app = (name: string, status = {}) =>
  create("kustomizations", `app-${name}`, {
    metadata: { annotations: { [APP_ANNOTATION]: name } },
    spec: { path: `./k8s/apps/${name}`, sourceRef: { kind: "GitRepository", name: APPS } },
    status: { lastAppliedRevision: "new", ...status },
  });
const release = (name: string, status = {}, chart = {}) => [
  create("helmreleases", name, {
    metadata: {
      labels: {
        "kustomize.toolkit.fluxcd.io/name": `app-${name}`,
        "kustomize.toolkit.fluxcd.io/namespace": namespace,
      },
    },
    status: { helmChart: `${namespace}/${name}`, lastAttemptedRevision: "2.0.0", ...status },
  }),
  create("helmcharts", name, {
    spec: { sourceRef: { kind: "HelmRepository", name } },
    status: { artifact: { revision: "2.0.0" }, ...chart },
  }),
];
const OLD_CHART = { lastAttemptedRevision: "1.0.0" };
const source = create("gitrepositories", APPS, { status: { artifact: { revision: "new" } } });
const broken = app("broken", ready("False", "BuildFailed", "invalid YAML"));
const base = [broken, ...release(APPS)];
const SHOP = "k8s/apps/shop/a.yaml";
const requestShape = z.object({ metadata: z.object({ annotations: z.record(z.string(), z.string()) }) });

/** @param states each lasts for four reads, the last one indefinitely */
async function push(paths: readonly string[], states: readonly Cluster[], files = paths) {
  const requests = new Map<string, string | undefined>();
  let reads = 0;
  const stub = await StubApi.open((method, path, body) => {
    if (method === "PATCH") {
      const [at] = Object.values(requestShape.parse(JSON.parse(body)).metadata.annotations);
      requests.set(/[^/]+\/[^/]+(?=\?)/.exec(path)?.[0] ?? "", at);
      return { body: {} };
    }
    if (path.endsWith("/kustomizations")) reads += 1;
    const objects = [source, ...(states[Math.floor((reads - 1) / 4)] ?? states.at(-1) ?? [])];
    const items = objects.flatMap(({ plural, metadata, spec, status }) => {
      const lastHandledReconcileAt = requests.get(`${plural}/${metadata.name}`);
      return path.endsWith(plural) ? [{ metadata, spec, status: { ...status, lastHandledReconcileAt } }] : [];
    });
    return { body: { items } };
  });
  onTestFinished(() => stub.close());
  const changes = new AppChanges({
    gitops: { branch: "main", path: "k8s" },
    components: [],
    before: await listFluxObjects(stub.api, signal),
    pushes: new Map([[APPS, { paths, isFetched: false }]]),
    files,
  });
  const result = await waitForApps({ signal, timeout: 60_000, report: () => {} }, stub.api, changes);
  return { ...result, requests: [...requests.keys()], sawLast: reads > 4 * (states.length - 1) };
}

it("waits for a new folder and its HelmRelease, and interrupts no installation", async () => {
  const states = [
    [broken, app("other"), ...release(APPS, OLD_CHART)],
    [...base, app("other"), app("shop"), ...release("shop", ready("Unknown"))],
    [...base, app("other"), app("shop"), ...release("shop")],
  ];
  expect(await push([SHOP], states)).toMatchObject({
    applied: ["app-shop"],
    requests: [`helmcharts/${APPS}`, "helmcharts/shop"],
    sawLast: true,
  });
});

it("waits until a removed folder is gone, although its path is not found meanwhile", async () => {
  const states = [
    [app("shop", ready("False", "ArtifactFailed")), ...release(APPS, OLD_CHART)],
    release(APPS),
  ];
  expect(await push([SHOP], states, [])).toMatchObject({ applied: [], removed: ["app-shop"] });
});

it("does not blame a new chart for the failure of the previous one", async () => {
  const failed = release("shop", { ...OLD_CHART, ...ready("False", "InstallFailed") });
  const states = [failed, release("shop")].map((objects) => base.concat(app("shop"), objects));
  expect(await push([SHOP], states)).toMatchObject({ sawLast: true });
});

it("lets one application install the kind that another needs", async () => {
  const states = [
    [...base, app("shop", ready("False", "Failed", "no matches for kind")), app("db", ready("Unknown"))],
    [...base, app("shop"), app("db")],
  ];
  expect(await push([SHOP, "k8s/apps/db/a.yaml"], states)).toMatchObject({ applied: ["app-shop", "app-db"] });
});

it.each([
  ["base/a.yaml", ["app-shop"]],
  ["k8s/overrides/sites/a.yaml", []],
])("a change of %s affects %j", async (path, applied) => {
  expect(await push([path], [[...base, app("shop")]])).toMatchObject({ applied });
});

it.each([
  ["no matches for kind", [app("shop", ready("False", "ReconciliationFailed", "no matches for kind"))]],
  [
    "invalid YAML",
    [app("shop", ready("False", "DependencyNotReady", "dependency 'flux-system/app-broken' is not ready"))],
  ],
  ["nil pointer", [app("shop"), ...release("shop", ready("False", "InstallFailed", "nil pointer"))]],
  [
    "404 Not Found",
    [
      app("shop"),
      ...release("shop", ready("False", "SourceNotReady"), ready("False", "NoSourceArtifact")),
      create("helmrepositories", "shop", { status: ready("False", "Failed", "404 Not Found") }),
    ],
  ],
])("quotes the error %s", async (words, objects) => {
  await expect(push([SHOP], [[...base, ...objects]])).rejects.toMatchObject({
    code: "kubernetes/not-ready",
    message: expect.stringContaining(words),
  });
});
