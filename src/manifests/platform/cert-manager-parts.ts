import type { Image, ModuleFiles, Program } from "./component.ts";

const VERSION = "v1.21.3";
const MODULE = "github.com/cert-manager/cert-manager";

const KINDS = [
  "acme.cert-manager.io_challenges",
  "acme.cert-manager.io_orders",
  "cert-manager.io_certificaterequests",
  "cert-manager.io_certificates",
  "cert-manager.io_clusterissuers",
  "cert-manager.io_issuers",
];

/** One program in one layer, which a node pulls once for all four images. */
const PROGRAM: Program = {
  name: "cert-manager",
  version: VERSION,
  purpose: "Orders and renews certificates",
  seconds: 105,
  group: "cert-manager",
  package: ".",
  ldflags: `-X ${MODULE}/pkg/util.AppVersion=${VERSION}`,
};

export const IMAGES = {
  certManagerController: describeImage("controller"),
  certManagerWebhook: describeImage("webhook"),
  certManagerCainjector: describeImage("cainjector"),
  certManagerAcmesolver: describeImage("acmesolver"),
};

export const MANIFESTS: ModuleFiles = {
  name: "cert-manager-manifests",
  version: VERSION,
  purpose: "cert-manager's definitions and roles, for rendering",
  group: "cert-manager",
  folders: [
    {
      module: MODULE,
      root: "deploy/crds",
      files: KINDS.map((kind) => [`crds/${kind}.yaml`, `${kind}.yaml`]),
    },
    // Roles are only published as templates of a chart.
    {
      module: MODULE,
      root: "deploy/charts/cert-manager/templates",
      files: ["rbac.yaml", "cainjector-rbac.yaml", "webhook-rbac.yaml"].map((file) => [
        `chart/${file}`,
        file,
      ]),
    },
  ],
};

function describeImage(command: string): Image {
  return {
    repository: `quay.io/jetstack/cert-manager-${command}`,
    tag: VERSION,
    lab: {
      name: `image-cert-manager-${command}`,
      program: PROGRAM,
      path: "/cert-manager",
      entrypoint: ["/cert-manager", command],
      user: "1000:1000",
      certificates: true,
    },
  };
}
