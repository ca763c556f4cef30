import { fileURLToPath } from "node:url";
import { findModuleZip } from "../src/parts/module-zip.ts";
import { fluxExtras } from "../src/manifests/platform/flux-extras.ts";

export const CRD_FOLDER = "config/crd/bases";

/** Its go.mod pins the optional Flux controllers. */
export const FLUX_RELEASE = `github.com/fluxcd/flux2/v2@${fluxExtras.releaseManifests?.version}`;

/** The folder in parts/ that pins a module, the module, and the folder of its CRDs. */
const MODULES = [
  ["flux", "github.com/fluxcd/source-controller", CRD_FOLDER],
  ["flux", "github.com/fluxcd/kustomize-controller", CRD_FOLDER],
  ["flux", "github.com/fluxcd/helm-controller", CRD_FOLDER],
  ["cert-manager", "github.com/cert-manager/cert-manager", "deploy/crds"],
  ["metallb", "go.universe.tf/metallb", CRD_FOLDER],
  ["traefik", "github.com/traefik/traefik/v3", "docs/content/reference/dynamic-configuration"],
  // A cluster may have either channel, and the experimental one includes the standard one.
  ["traefik", "sigs.k8s.io/gateway-api", "config/crd/experimental"],
  ["cilium", "github.com/cilium/cilium", "pkg/k8s/apis/cilium.io/client/crds"],
] as const;

/** The modules with the platform's CRDs, as MODULE@VERSION. */
export function listPinnedModules(): Promise<{ id: string; folder: string }[]> {
  const parts = fileURLToPath(new URL("../parts", import.meta.url));
  return Promise.all(
    MODULES.map(async ([group, module, folder]) => {
      const { id } = await findModuleZip(parts, { group }, module);
      return { id, folder };
    }),
  );
}
