import { posix } from "node:path";
import { isTrue, selectMap, selectString, selectValues } from "./fields.ts";
import type { Manifest } from "./manifest.ts";

export interface ContainerMount {
  readonly path: string;
  /** The item of the pod's `volumes`. For a claim template, the claim has the template's name. */
  readonly volume: unknown;
  readonly claim: string | undefined;
  readonly isReadOnly: boolean;
}

export interface MountingContainer {
  readonly container: unknown;
  readonly mounts: readonly ContainerMount[];
}

/** The containers of a Deployment or StatefulSet, each with its mounts, the deepest first. */
export function listContainerMounts({ apiVersion, kind, body }: Manifest): readonly MountingContainer[] {
  if (apiVersion !== "apps/v1" || (kind !== "Deployment" && kind !== "StatefulSet")) return [];
  const pod = selectMap(body, "spec.template.spec");
  const templates = selectValues(body, "spec.volumeClaimTemplates.metadata.name").map((name) => ({
    name,
    persistentVolumeClaim: { claimName: name },
  }));
  const volumes = [...templates, ...selectValues(pod, "volumes")];
  return selectValues(pod, "containers").map((container) => {
    const mounts = selectValues(container, "volumeMounts").map((mount): ContainerMount => {
      const volume = volumes.find((one) => selectString(one, "name") === selectString(mount, "name"));
      return {
        path: posix.resolve("/", selectString(mount, "mountPath") ?? ""),
        volume,
        claim: selectString(volume, "persistentVolumeClaim.claimName"),
        isReadOnly: isTrue(mount, "readOnly") || isTrue(volume, "persistentVolumeClaim.readOnly"),
      };
    });
    return { container, mounts: mounts.toSorted((one, other) => other.path.length - one.path.length) };
  });
}

export function containsPath(folder: string, path: string): boolean {
  return `${path}/`.startsWith(`${folder}/`);
}
