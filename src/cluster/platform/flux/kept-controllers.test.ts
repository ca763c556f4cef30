import { afterAll, expect, it } from "vitest";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { fortress } from "../../../../test/fixtures/talos/castle.ts";
import { COMPONENT_LABEL } from "../../../manifests/platform/labels.ts";
import type { Infrastructure } from "../../infrastructure/infrastructure.ts";
import { findOwnControllers } from "./kept-controllers.ts";

interface State {
  /** Without `kustomizations` the cluster has no Flux. */
  readonly cluster?: Readonly<Record<string, readonly object[]>>;
  readonly files?: Readonly<Record<string, string>>;
}

let state: State = {};
const stub = await StubApi.open((_, path) => {
  const items = path.endsWith("/deployments")
    ? (state.cluster?.["deployments"] ?? [])
    : state.cluster?.["kustomizations"];
  return items === undefined ? undefined : { body: { items } };
});
afterAll(() => stub.close());

const USUAL = "flux-system/helm-controller";
const IMAGE = "ghcr.io/fluxcd/helm-controller:v1.5.0";
const MANIFEST = `      containers:\r\n        - image: "${IMAGE}"\r\n`;
const REMOTE =
  "- https://github.com/fluxcd/helm-controller/releases/download/v1.5.0/helm-controller.deployment.yaml";
const RECORD = { "c/castle/castle-helm/helm-controller.kept": "tools/helm\n" };

function deployment(place: string, container = {}, labels = {}) {
  const [namespace, name] = place.split("/");
  return {
    metadata: { namespace, name, labels },
    spec: { template: { spec: { containers: [{ image: IMAGE, ...container }] } } },
  };
}

function running(deployments: readonly object[], owner = "castle-helm"): State {
  const status = { inventory: { entries: [{ id: "flux-system_helm-controller_apps_Deployment" }] } };
  const kustomizations = [{ metadata: { namespace: "flux-system", name: owner }, status }];
  return { cluster: { deployments, kustomizations } };
}

const castles = deployment(USUAL, {}, { [COMPONENT_LABEL]: "castle-helm" });

it.each<[string, State, (string | undefined)[]]>([
  ["a new cluster has none", {}, []],
  ["castle's does not count", running([castles]), []],
  ["one from kubectl is kept", running([deployment(USUAL, { image: "registry.lan/mine" })]), [USUAL]],
  ["one that castle's has overwritten is kept", running([castles], "flux-system"), [USUAL]],
  ["one in another namespace is kept", running([castles, deployment("tools/helm")]), ["tools/helm"]],
  [
    "a shard does not count",
    running([deployment("tools/helm", { args: ["--watch-label-selector=key=1"] })]),
    [],
  ],
  ["Rancher's does not count", running([deployment("tools/helm", { image: "rancher/helm-controller" })]), []],
  ["one in the overrides is kept", { files: { "c/overrides/flux-system/helm.yaml": MANIFEST } }, [USUAL]],
  ["a remote one in a tree is kept", { files: { "tree/kustomization.yaml": REMOTE } }, [USUAL]],
  [
    "a complete Flux does not count",
    { files: { "tree/gotk.yaml": MANIFEST + MANIFEST.replace("helm", "source") } },
    [],
  ],
  ["a comment does not count", { files: { "tree/kustomization.yaml": `# ${REMOTE}` } }, []],
  ["another cluster's does not count", { files: { "other/helm.yaml": MANIFEST } }, []],
  ["a patch of castle's does not count", { files: { "c/overrides/castle-helm/image.yaml": MANIFEST } }, []],
  ["a rebuild keeps the earlier decision", { files: RECORD }, ["tools/helm"]],
  ["a rebuild keeps castle's", { files: { "c/castle/castle-helm/helm-controller.yaml": MANIFEST } }, []],
  ["an unreachable older cluster may have one", { files: { "c/castle/.castle.json": "" } }, [USUAL]],
  ["one that was removed is replaced", { ...running([]), files: RECORD }, [undefined]],
])("detection of the user's own helm-controller: %s", async (_, given, expected) => {
  state = given;
  const files = Object.entries(given.files ?? {});
  const infrastructure: Pick<Infrastructure, "api"> = {
    api: async () => [{ host: "127.0.0.1", port: stub.port }],
  };
  const run = {
    castle: { ...fortress, gitops: { branch: "main", path: "c", apps: ["tree"] } },
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only the API is used
    infrastructure: infrastructure as Infrastructure,
    store: memoryStore(new Map([["kubeconfig", stub.kubeconfig]])),
    signal: new AbortController().signal,
  };
  const repository = {
    contents: async () => new Map(files.map(([path, text]) => [path, Buffer.from(text)])),
  };
  const own = await findOwnControllers(
    run,
    repository,
    files.map(([path]) => ({ path, id: path, mode: "100644" })),
  );
  expect(own.map(({ deployment }) => deployment)).toEqual(expected);
});
