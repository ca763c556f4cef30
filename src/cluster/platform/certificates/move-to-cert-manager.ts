import { CastleError } from "../../../support/errors/castle-error.ts";
import { blobId } from "../../../clients/git/blob-id.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import type { TreeEntry } from "../../../clients/git/tree-entry.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { CustomResourceDefinitions } from "../../../clients/kubernetes/model/core.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";
import { generatedFolder, overridesFolder } from "../../../manifests/platform/flux-sync.ts";
import { CERT_MANAGER, siteIssuer } from "../../../manifests/platform/issuers.ts";
import { FORMER_COMPONENT } from "../../../formats/cluster/former-component.ts";
import { renderScaffold } from "../../../manifests/platform/overrides.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import type { PlatformEndpoints } from "../../infrastructure/infrastructure.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import { adoptClusterCertificates } from "./certificate.ts";

/**
 * Prepares an existing cluster for cert-manager, which must neither replace the user's own installation nor reorder the
 * certificates of castle's former ACME controller. Does nothing if the repository already has cert-manager.
 * @throws CastleError platform/foreign-cert-manager, platform/override-left-over
 */
export async function prepareCertManager(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  repository: Repository,
  { acme }: PlatformEndpoints,
): Promise<void> {
  const { castle } = run;
  const { gitops, ingress, sites = [] } = castle;
  const issuer = siteIssuer(castle, acme);
  if (gitops === undefined || issuer === undefined) return;
  const known = await repository.lastTip();
  const entries = await repository.entries(known.commit === undefined ? await repository.fetchTip() : known);
  const filesOf = (folder: string) => entries.filter(({ path }) => path.startsWith(`${folder}/`));
  const generated = generatedFolder(gitops);
  if (filesOf(`${generated}/${CERT_MANAGER}`).length > 0) return;
  const isMoving = filesOf(`${generated}/${FORMER_COMPONENT}`).length > 0;
  if (isMoving) assertUntouched(filesOf(`${overridesFolder(gitops)}/${FORMER_COMPONENT}`));
  await queryRunningCluster(run, async (api, signal) => {
    if (ingress?.tls?.certManager !== "external") await assertNoOther(api, signal);
    if (isMoving) await adoptClusterCertificates(api, sites, issuer, signal);
  });
}

/** Objects that an override adds would be deleted together with its component. */
function assertUntouched(overrides: readonly TreeEntry[]): void {
  const scaffold = blobId(Buffer.from(renderScaffold(FORMER_COMPONENT)));
  const own = overrides.find(({ id }) => id !== scaffold);
  if (own === undefined) return;
  const [folder] = own.path.split(`/${FORMER_COMPONENT}/`);
  throw new CastleError("platform/override-left-over", {
    message: `${own.path} changes castle's ACME controller, which cert-manager replaces, so the objects it adds would be deleted`,
    hint: `move what you still need to ${folder}/${CERT_MANAGER}, delete ${folder}/${FORMER_COMPONENT} and push; then: castle up`,
    details: { path: own.path },
  });
}

async function assertNoOther(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  const found = await find(api, CustomResourceDefinitions, { name: "certificates.cert-manager.io", signal });
  if (found === undefined || found.metadata.labels["app.kubernetes.io/part-of"] === "castle") return;
  throw new CastleError("platform/foreign-cert-manager", {
    message:
      "This cluster already has a cert-manager that castle did not install, which conflicts with castle's own",
    hint: "keep yours with ingress: { tls: { certManager: external } } in castle.yaml; or uninstall it and its CRDs, then run castle up",
  });
}
