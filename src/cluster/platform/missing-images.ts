import { isFailure } from "../../support/errors/failure.ts";
import { parseImageName, splitReference } from "../../clients/registry/image-name.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { platformImages } from "../../manifests/platform/components.ts";
import { ownImage } from "../../spec/defaults.ts";
import { isMonitored } from "../../spec/monitoring.ts";
import { versions } from "../../support/versions.ts";
import { queryRunningCluster } from "../infrastructure/cluster-access.ts";
import type { PlatformRun } from "./platform-run.ts";

type ImageRun = Pick<
  PlatformRun,
  "castle" | "imageSources" | "ownImages" | "infrastructure" | "store" | "report" | "signal"
>;

const WARNINGS = {
  "vip-warden":
    "vip-warden is not installed: when a control plane fails, the VIP moves within 60 s instead of 5 s",
  exporter:
    "castle's exporter is not installed: there are no alerts for sites, certificates, stalled Flux objects or stale etcd members",
} as const;
type Workload = keyof typeof WARNINGS;

/**
 * The run for the same cluster without the VIP warden and the exporter, if their images are neither on this machine,
 * nor in the registry, nor running in the cluster. Warns about each.
 * @throws CastleError image/… if the run pushes images, and neither the registry nor the cluster responds
 */
export async function omitMissingImages<Run extends ImageRun>(run: Run): Promise<Run> {
  let { castle } = run;
  const { vipWarden, ...network } = castle.network;
  const { monitoring, registry } = castle;
  // The user provides any other image that the spec names.
  const warden = ownImage(registry, "vip-warden", versions.vipWarden);
  const [lacksWarden, lacksExporter] = await Promise.all([
    vipWarden === warden && isMissing(run, "vip-warden", warden),
    isMonitored(castle) && isMissing(run, "exporter", platformImages(castle).exporter),
  ]);
  const hint = "its image is compiled with Go: install Go (https://go.dev/dl), then: castle up";
  if (lacksWarden) {
    castle = { ...castle, network };
    run.report({ type: "warning", message: WARNINGS["vip-warden"], hint });
  }
  if (lacksExporter && monitoring !== undefined) {
    castle = { ...castle, monitoring: { ...monitoring, exporter: false } };
    run.report({ type: "warning", message: WARNINGS.exporter, hint });
  }
  return { ...run, castle };
}

async function isMissing(run: ImageRun, workload: Workload, image: string): Promise<boolean> {
  const { imageSources, ownImages, infrastructure, store, signal } = run;
  if (imageSources === undefined || (await imageSources.hasPart(`image-${workload}`))) return false;
  const isPushing = ownImages !== undefined;
  // The plan for a new Proxmox cluster creates everything in either case, so it does not ask the registry.
  if (!isPushing && infrastructure.lab === undefined && (await store.get("kubeconfig")) === undefined)
    return false;
  const { name, tag = "" } = splitReference(image);
  try {
    const registry = await imageSources.openRegistry();
    if ((await registry.digest(parseImageName(name).repository, tag)) !== undefined) return false;
  } catch (error) {
    if (!isFailure(error) || signal.aborted) throw error;
    const pods = await listPods(run, workload, image);
    if (pods === undefined && isPushing) throw error;
    return pods?.length === 0;
  }
  // Nodes keep an image that the registry has lost.
  const pods = (await listPods(run, workload, image)) ?? [];
  return !pods.some(({ status }) => status.containerStatuses.some(({ imageID }) => imageID !== ""));
}

/** Undefined if the cluster does not respond. */
function listPods(run: ImageRun, workload: Workload, image: string) {
  return queryRunningCluster(run, async (api, signal) => {
    const pods = await list(api, Pods, { labelSelector: `app.kubernetes.io/name=${workload}`, signal });
    return pods.filter(({ spec }) => spec.containers.some((container) => container.image === image));
  });
}
