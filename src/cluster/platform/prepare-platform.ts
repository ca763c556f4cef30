import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { Repository } from "../../clients/git/repository.ts";
import { RegistryClient } from "../../clients/registry/registry-client.ts";
import { runStep } from "../../support/journal/step.ts";
import type { KubernetesObject } from "../../clients/kubernetes/object.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { confirmLosses, requireAgreement } from "../infrastructure/agreement.ts";
import type { PlatformEndpoints } from "../infrastructure/infrastructure.ts";
import { parseImageReference } from "../../clients/registry/image-reference.ts";
import { pushImage } from "../../clients/registry/image-push.ts";
import { writeSiteImage } from "../../clients/registry/site-image.ts";
import { platformImages } from "../../manifests/platform/components.ts";
import { prepareCertManager } from "./certificates/move-to-cert-manager.ts";
import { buildIssuerSecrets } from "./certificates/issuer-secrets.ts";
import { type Findings, type PlatformManifests, renderForRepository } from "./gitops/manifests.ts";
import { describeTakenFolder } from "./gitops/apps-folder.ts";
import { type GitAccess, ensureGitAccess, openRepository } from "./gitops/git-access.ts";
import { type PublishedManifests, publishManifests } from "./gitops/publish-manifests.ts";
import { planPlatform } from "./gitops/plan.ts";
import { describeNewPath } from "./gitops/previous-path.ts";
import { restoreManifests } from "./gitops/saved-manifests.ts";
import { describeStoppedAlerts } from "./gitops/stopped-alerts.ts";
import { buildCiliumSecrets, buildWebhookObjects } from "./cluster-secrets.ts";
import type { PlatformInputs, PlatformRun } from "./platform-run.ts";
import type { PlatformPlan } from "./gitops/documents.ts";

/** The part of the platform that exists before the cluster: manifests in Git and images in the registry. */
export interface PreparedPlatform {
  readonly endpoints: PlatformEndpoints;
  readonly access: GitAccess;
  readonly repository: Repository;
  readonly manifests: PlatformManifests & Findings;
  readonly publication: PublishedManifests;
  /** castle's own objects for monitoring, Cilium and issuers. */
  readonly secrets: readonly KubernetesObject[];
}

/** Renders the platform and publishes it to the repository. Nothing in the cluster is touched. */
export async function preparePlatform(run: PlatformRun, inputs: PlatformInputs): Promise<PreparedPlatform> {
  const { report } = run;
  const step = { id: "gitops", title: "Platform in the GitOps repository" };
  return runStep(report, step, async () => {
    const webhook = await buildWebhookObjects(run, inputs.webhook);
    const endpoints = await run.infrastructure.platform();
    const secrets = [
      ...webhook,
      ...buildCiliumSecrets(run),
      ...(await buildIssuerSecrets(run, inputs.environment, endpoints)),
    ];
    const access = await ensureGitAccess(run, endpoints, {
      token: inputs.gitToken,
      readToken: inputs.gitReadToken,
    });
    const registry = run.ownImages?.registry ?? openLabRegistry(endpoints);
    const placeholder =
      registry === undefined ? undefined : pushPlaceholder(run, inputs.placeholder, registry);
    const [repository] = await Promise.all([
      openRepository(run, inputs.environment, endpoints, access),
      placeholder,
    ]);
    const publish = async () => {
      await restoreManifests(run, repository);
      const tip = await repository.fetchTip();
      const [manifests] = await Promise.all([
        renderForRepository(run, { ...inputs, endpoints, access, repository, tip }),
        prepareCertManager(run, repository, endpoints),
      ]);
      if (manifests.owner.kind === "takeover") await confirmTakeover(run, manifests.owner.isSuspended);
      await confirmLosses(run, listLosses(run, manifests));
      return { manifests, publication: await publishManifests(run, repository, manifests, inputs.overwrite) };
    };
    const { manifests, publication } = await publish().catch((error: unknown) => {
      throw addDeployKeyHint(error, access);
    });
    await reportKept(report, manifests);
    const { gitops } = run.castle;
    if (manifests.isAppsTaken && gitops !== undefined) report(describeTakenFolder(gitops));
    const { commit = "", pushed } = publication;
    const detail = `${pushed ? "pushed" : "unchanged"} ${commit.slice(0, 8)}`;
    return { endpoints, access, repository, manifests, publication, secrets, detail };
  });
}

/**
 * Asks the questions of `preparePlatform` before an outdated checkout restarts nodes. Other errors are ignored here,
 * because the change to the nodes may fix them.
 * @throws CastleError lifecycle/needs-yes
 */
export async function confirmLossesEarly(run: PlatformRun): Promise<void> {
  const { platform, store } = run;
  if (platform === undefined || platform.overwrite || (await store.get("kubeconfig")) === undefined) return;
  const plan = await planPlatform(run, platform).catch(ignoreFailure);
  const questions = plan && listLosses(run, plan).filter((loss) => loss?.onlyWarns !== true);
  await confirmLosses(run, questions ?? []);
}

function listLosses({ castle }: PlatformRun, { previous, stoppedAlerts = [] }: Findings | PlatformPlan) {
  // Scripts add a cluster to a repository without --yes, and the folder of unknown origin is then another cluster's.
  const onlyWarns = previous?.ownerUnknown === true;
  return [
    previous?.moves === false ? { ...describeNewPath(castle, previous), onlyWarns } : undefined,
    describeStoppedAlerts(stoppedAlerts),
  ];
}

async function reportKept(report: PlatformRun["report"], { owner, own }: Findings): Promise<void> {
  const show = (id: string, title: string, detail: string) =>
    runStep(report, { id, title }, () => Promise.resolve({ detail }));
  if (owner.kind === "user") await show("own-flux", "Your own Flux is kept", owner.reason);
  for (const { name, deployment, reason } of own)
    await show(
      `own-${name}`,
      deployment === undefined ? `castle manages ${name} now` : `Your own ${name} is kept`,
      reason,
    );
  if (owner.kind !== "user" || !owner.lacksGate) return;
  report({
    type: "warning",
    message: "Your own Flux does not accept the artifacts of source-watcher",
    hint: "add --feature-gates=ExternalArtifact=true to your kustomize-controller and helm-controller",
  });
}

function confirmTakeover(run: PlatformRun, isSuspended: boolean): Promise<void> {
  const outcome = isSuspended
    ? "flux-system is suspended now, so all commits since then are applied"
    : "your applications keep running";
  return requireAgreement(
    run,
    `replace the running source-controller and kustomize-controller with castle's, and apply your tree through a Kustomization of castle's; ${outcome}`,
    "to keep your Flux, add its manifests to your tree, as flux bootstrap does",
  );
}

function openLabRegistry({ registry }: PlatformEndpoints): RegistryClient | undefined {
  if (registry === undefined) return undefined;
  return new RegistryClient({ endpoint: `http://${registry.host}:${registry.port}` });
}

/** A new deploy key is refused until the repository's owner has added it. */
function addDeployKeyHint(error: unknown, { deployKey }: GitAccess): unknown {
  if (!(error instanceof CastleError) || error.code !== "gitops/credentials" || deployKey === undefined) {
    return error;
  }
  const { message, details } = error;
  const hint = `add this deploy key to the repository, with write access, then: castle up\n    ${deployKey}`;
  return new CastleError("gitops/credentials", { message, hint, details, cause: error });
}

/**
 * Builds the page that a site shows before its first release, unless the nodes' registry has it. It is never replaced,
 * so that all nodes run the same image when the base's tag moves.
 */
export async function pushPlaceholder(
  { castle, home, signal }: Pick<PlatformRun, "castle" | "home" | "signal">,
  { provideBase, ...content }: PlatformInputs["placeholder"],
  registry: RegistryClient,
): Promise<void> {
  if (!hasLabServices(castle) && (castle.sites ?? []).length === 0) return;
  const { repository, reference } = parseImageReference(platformImages(castle).placeholder);
  if ((await registry.digest(repository, reference)) !== undefined) return;
  const folder = join(home.images, repository);
  await writeSiteImage({
    ...content,
    base: await provideBase(),
    release: `${repository}-${reference}`,
    folder,
    signal,
  });
  await pushImage(registry, folder, { repository, tag: reference });
}
