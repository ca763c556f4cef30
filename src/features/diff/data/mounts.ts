import { posix } from "node:path";
import { isTrue, selectString, selectValues } from "../../../manifests/read/objects/fields.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { readPodSpec } from "../rules/images.ts";

export const CLAIM = "PersistentVolumeClaim";

export interface Mount {
  readonly workload: Manifest;
  /** The item of the pod's `volumes`. */
  readonly volume: unknown;
  /** For a claim template, that of the first replica. */
  readonly claim: Manifest | undefined;
  /** In the container. Empty for a claim that no container mounts. */
  readonly path: string;
  readonly subPath: string;
  readonly isReadOnly: boolean;
}

/** A claim that a workload creates or refers to. */
export function buildClaim({ namespace, origin }: Manifest, name: string, body: unknown = {}): Manifest {
  return { apiVersion: "v1", kind: CLAIM, namespace, name, labels: {}, body, origin };
}

/** Undefined for a Job, which runs once. */
export function readLastingPod(workload: Manifest): unknown {
  return workload.kind === "Job" ? undefined : readPodSpec(workload);
}

export function listMounts(workload: Manifest): readonly Mount[] {
  const pod = readLastingPod(workload);
  if (pod === undefined) return [];
  const start = Number(selectValues(workload.body, "spec.ordinals.start")[0] ?? 0);
  const templates = selectValues(workload.body, "spec.volumeClaimTemplates.metadata.name").map((name) => ({
    name,
    persistentVolumeClaim: { claimName: `${String(name)}-${workload.name}-${start}` },
  }));
  const volumes = new Map(
    [...selectValues(pod, "volumes"), ...templates].map((one) => [selectString(one, "name"), one]),
  );
  const sidecars = selectValues(pod, "initContainers").filter(
    (one) => selectString(one, "restartPolicy") === "Always",
  );
  const containers = [...selectValues(pod, "containers"), ...sidecars];
  const uses = ["volumeMounts", "volumeDevices"].flatMap((field) => selectValues(containers, field));
  return [...volumes].flatMap(([name, volume]) => {
    const claimName = selectString(volume, "persistentVolumeClaim.claimName");
    const claim = claimName === undefined ? undefined : buildClaim(workload, claimName);
    const own = uses.filter((use) => selectString(use, "name") === name);
    return (own.length === 0 && claim ? [{}] : own).map((use) => {
      const path = selectString(use, "mountPath") ?? selectString(use, "devicePath");
      return {
        workload,
        volume,
        claim,
        path: path === undefined ? "" : posix.resolve("/", path),
        subPath: selectString(use, "subPath") ?? selectString(use, "subPathExpr") ?? "",
        isReadOnly: isTrue(use, "readOnly") || isTrue(volume, "persistentVolumeClaim.readOnly"),
      };
    });
  });
}
