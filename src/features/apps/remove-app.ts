import { readClusterObjects } from "../../cluster/platform/apps/cluster-objects.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { assessAttempt } from "../../clients/flux/readiness.ts";
import { runStep } from "../../support/journal/step.ts";
import type { ApiCall } from "../../clients/kubernetes/api.ts";
import { Namespaces } from "../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../clients/kubernetes/model/kind.ts";
import { find } from "../../clients/kubernetes/model/read.ts";
import { objectName } from "../../clients/kubernetes/object.ts";
import { changeIfExists } from "../../clients/kubernetes/read-resource.ts";
import type { Effect } from "../../cluster/infrastructure/effects.ts";
import { forgetWorkloadCertificates } from "../../cluster/platform/certificates/workload-certificates.ts";
import { REMOVAL_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { type AppRun, waitInStep } from "./app-run.ts";
import { checkFlux, describeFailure, requestFetch } from "./flux.ts";
import { commitFolder, readFolder } from "./folder.ts";
import { describeRemoval, planRemoval, PRUNE, type Removal } from "./plan-removal.ts";

/**
 * Removes an application's folder and waits until its objects are gone. A second run continues.
 * @throws CastleError app/…, lifecycle/needs-yes, gitops/…, kubernetes/…
 */
export async function removeApp(run: AppRun): Promise<Removal & { readonly commit?: string }> {
  const { api, name, folder, report, signal } = run;
  await checkFlux(run);
  const [before, objects] = await Promise.all([readFolder(run), readClusterObjects(api, signal)]);
  const removal = await planRemoval(run, objects);
  const { deployers, namespaces } = removal;
  const files = Object.keys(before.files);
  if (files.length + deployers.length + namespaces.length === 0) {
    throw new CastleError("app/not-found", {
      message: `The GitOps repository has no folder ${folder}`,
      hint: "castle app list shows the applications; remove those from other folders in Git",
    });
  }
  const lost = removal.volumes
    .filter(({ kept }) => !kept)
    .map((one): Effect => ({ kind: "lose-volume", claim: `${one.namespace}/${one.name}` }));
  await run.approve([{ kind: "commit" }, ...lost], describeRemoval(folder, removal));
  if (run.dryRun) return removal;
  // Flux would delete a namespace together with its HelmRelease. Helm would then lose its record of the release,
  // skip the chart's hooks and leave its cluster-wide objects behind.
  const annotate = (prune: string | null, removal: string | null) =>
    changeNamespaces(run, namespaces, {
      method: "PATCH",
      contentType: "application/merge-patch+json",
      body: { metadata: { annotations: { [PRUNE]: prune, [REMOVAL_ANNOTATION]: removal } } },
    });
  await annotate("disabled", name);
  const { commit } = await runStep(report, { id: "app-commit", title: "Committed" }, async () => {
    const changes = Object.fromEntries(files.map((file) => [file, undefined]));
    const commit = await commitFolder(run, before, changes, `Remove the application ${name}`);
    return { commit, detail: commit.slice(0, 7) };
  }).catch(async (error: unknown) => {
    await annotate(null, null).catch(ignoreFailure);
    throw error;
  });
  await requestFetch(run);
  await waitForUninstall(run, removal);
  await forgetWorkloadCertificates(run, namespaces);
  await changeNamespaces(run, namespaces, { method: "DELETE" });
  for (const namespace of namespaces) await waitForNamespace(run, namespace);
  return { ...removal, commit };
}

async function changeNamespaces(
  { api, signal }: AppRun,
  names: readonly string[],
  call: Omit<ApiCall, "path">,
): Promise<void> {
  for (const name of names) {
    // Flux removes the fields of every manager whose name starts with "castle".
    const path = `${objectPath(Namespaces, { name })}?fieldManager=app-removal`;
    await changeIfExists(api, { ...call, path, signal });
  }
}

async function waitForUninstall(run: AppRun, { deployers, namespaces }: Removal): Promise<void> {
  const own = deployers.map(objectName);
  await waitInStep(run, { id: "app-uninstall", title: "Removed by Flux" }, async () => {
    const { releases, kustomizations } = await readClusterObjects(run.api, run.signal);
    // The folder's Kustomization marks all its objects for deletion before it is deleted itself.
    const left = [...releases, ...kustomizations].find((one) =>
      one.metadata.deletionTimestamp === undefined
        ? objectName(one) === own[0]
        : own.includes(objectName(one)) || namespaces.includes(one.metadata.namespace),
    );
    if (left === undefined) return { result: { detail: own.join(", ") || "nothing to remove" } };
    const { words } = assessAttempt(left);
    const failure = /^(?:Uninstall|Prune)Failed/.test(words)
      ? describeFailure(left, `${objectName(left)}: ${words}`)
      : await checkFlux(run);
    return { message: `${objectName(left)} still exists`, ...failure };
  });
}

async function waitForNamespace(run: AppRun, name: string): Promise<void> {
  const { api, signal } = run;
  await waitInStep(run, { id: `namespace-${name}`, title: "Namespace deleted" }, async () => {
    const found = await find(api, Namespaces, { name, signal });
    if (found === undefined) return { result: { detail: name } };
    const condition = found.status.conditions.findLast(({ status }) => status === "True");
    return { message: condition?.message ?? `${name} is terminating` };
  });
}
