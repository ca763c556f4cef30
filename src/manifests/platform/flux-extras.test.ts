import { expect, it } from "vitest";
import { stringify } from "yaml";
import { smallSources } from "../../../test/fixtures/platform-sources.ts";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { type GitopsSettings, OPTIONAL_CONTROLLERS } from "../../spec/castle.ts";
import { platformComponents } from "./components.ts";
import { isFallback } from "./flux-kept.ts";
import { COMPONENT_LABEL } from "./labels.ts";
import { SourceObjects } from "./sources.ts";

/** Like install.yaml of a Flux release, this also has the controllers that castle takes from elsewhere. */
const RELEASE = [
  { kind: "ClusterRole", metadata: { name: "crd-controller" } },
  { kind: "NetworkPolicy", metadata: { name: "allow-webhooks" } },
  ...["source-controller", "helm-controller", ...OPTIONAL_CONTROLLERS].flatMap((name) => {
    const metadata = { name, labels: { [COMPONENT_LABEL]: name } };
    const containers = [{ args: name.startsWith("notification") ? [] : ["--events-addr=upstream"] }];
    return [
      {
        kind: "CustomResourceDefinition",
        metadata,
        spec: { group: `${name.split("-")[0]}.toolkit.fluxcd.io` },
      },
      { kind: "ServiceAccount", metadata },
      { kind: "Deployment", metadata, spec: { template: { metadata, spec: { containers } } } },
    ];
  }),
];
const sources = new SourceObjects({
  ...smallSources,
  "flux-install/flux-install": RELEASE.map((object) => stringify(object)).join("---\n"),
});

function render(components: GitopsSettings["components"] = [], keptControllers = {}) {
  const castle = { ...fortress, gitops: { branch: "main", path: "cluster", components } };
  const all = platformComponents(castle, sources, {
    repository: { url: "https://git.lan/k8s.git" },
    keptControllers,
  });
  const objects = all.flatMap(({ files }) => Object.values(files).flat());
  const controllers = objects.filter(
    ({ kind, metadata }) => kind === "Deployment" && metadata.name.endsWith("-controller"),
  );
  return {
    names: objects.map(({ kind, metadata }) => `${kind} ${metadata.name}`),
    events: Object.fromEntries(
      controllers.map((one) => [one.metadata.name, /--events-addr=([^"]*)/.exec(JSON.stringify(one))?.[1]]),
    ),
    gated: controllers
      .filter((one) => /ExternalArtifact=true/.test(JSON.stringify(one)))
      .map(({ metadata }) => metadata.name),
    helm: all.find(({ name }) => name === "castle-helm"),
    fallbacks: objects.filter(isFallback),
  };
}

it("adds the reflector to image automation, and sends no events without notification-controller", () => {
  expect(Object.entries(render(["image-automation-controller"]).events)).toEqual(
    ["source", "kustomize", "helm", "image-reflector", "image-automation"].map((name) => [
      `${name}-controller`,
      undefined,
    ]),
  );
});

it("takes only the listed controller's objects from the release", () => {
  const before = new Set(render().names);
  expect(render(["notification-controller"]).names.filter((name) => !before.has(name))).toEqual([
    "GitRepository castle-flux-extras",
    "Kustomization castle-flux-extras",
    "CustomResourceDefinition notification-controller",
    "ServiceAccount notification-controller",
    "ClusterRole flux-notification-controller",
    "ClusterRoleBinding flux-notification-controller",
    "NetworkPolicy allow-webhooks",
    "Deployment notification-controller",
  ]);
  expect(before).not.toContain("CustomResourceDefinition source-controller");
});

it.each([
  ["flux-system", undefined],
  ["tools", "tools/notification-controller"],
])("sends all other controllers' events to notification-controller in %s", (namespace, kept) => {
  const { events } = render(OPTIONAL_CONTROLLERS, { "notification-controller": kept });
  const address = `http://notification-controller.${namespace}.svc.cluster.local./`;
  expect(Object.values(events).filter((one) => one === address)).toHaveLength(5);
});

it("installs source-watcher, and lets the kustomize and Helm controllers use its artifacts", () => {
  const { names, gated } = render(["source-watcher"]);
  expect(names).toEqual(
    expect.arrayContaining(["Deployment source-watcher", "ClusterRole flux-source-watcher"]),
  );
  expect(gated).toEqual(["kustomize-controller", "helm-controller"]);
  expect(render().gated).toEqual([]);
});

it("only creates what a kept controller lacks", () => {
  const { helm, fallbacks } = render([], { "helm-controller": "flux-system/helm-controller" });
  expect(fallbacks).toEqual(helm?.files["helm-controller.yaml"]);
  expect(fallbacks.at(-1)?.kind).toBe("Deployment");
  expect(render().fallbacks).toEqual([]);
});

it("starts no second controller beside one with another name", () => {
  const { helm, fallbacks, names } = render([], { "helm-controller": "tools/helm" });
  expect(names).not.toContain("Deployment helm-controller");
  expect(fallbacks.map(({ kind }) => kind)).toEqual(["CustomResourceDefinition"]);
  expect(helm?.extraFiles).toEqual({ "helm-controller.kept": "tools/helm\n" });
});
