import { join, resolve } from "node:path";
import { readFile } from "node:fs/promises";
import { isSameImage, splitReference } from "../../clients/registry/image-name.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { ReplicaSets } from "../../clients/kubernetes/model/workload.ts";
import type { UnreadyWorkload } from "../../clients/kubernetes/unready-workloads.ts";
import { platformImages } from "../../manifests/platform/components.ts";
import { SITE, siteNamespace } from "../../manifests/platform/site-names.ts";
import type { Castle, Site } from "../../spec/castle.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { exists } from "../../support/exists.ts";
import type { MissingWorkload } from "./documents.ts";
import { objectName } from "../../manifests/read/objects/manifest.ts";

interface RestoredCastle {
  readonly castle: Castle;
  /** The folder of the spec. */
  readonly folder: string;
  readonly signal: AbortSignal;
}

/** Lists the sites that lost their release and the workloads that cannot start, each with the next command. */
export async function findMissingWorkloads(
  restored: RestoredCastle,
  api: Pick<KubernetesApi, "call">,
  unready: readonly UnreadyWorkload[],
): Promise<readonly MissingWorkload[]> {
  const sites: MissingWorkload[] = [];
  for (const site of restored.castle.sites ?? []) {
    const object = `Deployment ${siteNamespace(site.name)}/${SITE}`;
    const image = unready.filter((workload) => objectName(workload) === object).map(findMissingImage)[0];
    if (image !== undefined) {
      sites.push({ object, ...(await advisePublishing(restored, site, `cannot pull ${image}`)) });
    } else if (await hasLostRelease(restored, api, site)) {
      const problem =
        "shows the placeholder page, because the GitOps repository no longer references its release";
      sites.push({ object, ...(await advisePublishing(restored, site, problem)) });
    }
  }
  const others = unready
    .map(describeWorkload)
    .filter(({ object }) => !sites.some((site) => site.object === object));
  return [...sites, ...others];
}

function findMissingImage({ pods }: UnreadyWorkload): string | undefined {
  return pods.find(({ missingImage }) => missingImage !== undefined)?.missingImage;
}

function describeWorkload(workload: UnreadyWorkload): MissingWorkload {
  const { kind, namespace, name, pods } = workload;
  const object = objectName(workload);
  const kubectl = `castle kubectl -- -n ${namespace}`;
  if (pods[0] === undefined) {
    const message =
      "Some of its pods were not created. Kubernetes creates them once you fix the cause. To find it, run";
    return { object, message, command: `${kubectl} events --types=Warning` };
  }
  const image = findMissingImage(workload);
  const names = pods.map((pod) => pod.name).join(" ");
  const message =
    image === undefined
      ? `It cannot start: ${pods[0].reason}. Fix the cause (${kubectl} describe pod ${pods[0].name}), then run`
      : `It cannot pull ${image}. Push the image again or fix the registry login, then run`;
  // Nothing would replace such a pod, so it has to wait for the kubelet's next attempt.
  const action =
    kind === "Pod" ? `wait pod ${name} --for=condition=Ready --timeout=6m` : `delete pod ${names}`;
  return { object, message, command: `${kubectl} ${action}` };
}

/** Whether the site runs the placeholder although it once ran a release. */
async function hasLostRelease(
  { castle, signal }: RestoredCastle,
  api: Pick<KubernetesApi, "call">,
  site: Site,
): Promise<boolean> {
  const items = await list(api, ReplicaSets, { namespace: siteNamespace(site.name), signal });
  const findUsing = (name: string) =>
    items.filter(({ spec }) =>
      spec.template.spec.containers.some(({ image }) => isSameImage(splitReference(image).name, name)),
    );
  const placeholder = splitReference(platformImages(castle).placeholder).name;
  return findUsing(site.image).length > 0 && findUsing(placeholder).some(({ spec }) => spec.replicas > 0);
}

async function advisePublishing(
  { castle, folder }: RestoredCastle,
  { name, source }: Site,
  problem: string,
): Promise<Omit<MissingWorkload, "object">> {
  const workTree = resolve(folder, source);
  const advise = (advice: string, from?: string) => ({
    message: `Site ${name} ${problem}. ${advice}`,
    command: `${from === undefined ? "" : `castle lab source ${name} --from ${from} && `}castle publish ${name}`,
  });
  const isLab = hasLabServices(castle);
  if (!(await exists(workTree))) {
    return isLab
      ? advise("With the site's source in FOLDER, run", "FOLDER")
      : advise(`Clone its repository to ${source}, then run`);
  }
  // A new lab has neither the site's remote nor its login. Any other remote must stay as it is.
  const config = await readFile(join(workTree, ".git", "config"), "utf8").catch(() => "");
  const isLabRemote = isLab && config.includes(`/sources/${name}-src.git`);
  return advise("Publish it again", isLabRemote ? JSON.stringify(source) : undefined);
}
