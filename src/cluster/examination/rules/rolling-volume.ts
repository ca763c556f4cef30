import type { FindingBody, Rule } from "../rule.ts";
import { containsPath, listContainerMounts } from "../../../manifests/read/objects/container-mounts.ts";
import { findDatabaseFolder } from "../../../manifests/read/objects/database-engines.ts";
import {
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { patchCommand } from "../../../manifests/read/remedy.ts";

/** Server-side apply, which Flux uses, keeps a default rollingUpdate, and the API server rejects that beside Recreate. */
const FIX =
  "set strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } }; once that is applied, replace it with strategy: { type: Recreate } in a second commit, so that the new pod waits until the old one has exited";
const RECREATE = { type: "Recreate", rollingUpdate: null };

export const rollingVolume: Rule = {
  id: "rolling-volume",
  title: "A rolling update starts a second pod on a volume that is meant for one",
  requiredKinds: ["Deployment", "PersistentVolumeClaim"],
  diagnose: (input) =>
    input.manifests.filter(startsSecondPod).flatMap((deployment): readonly FindingBody[] => {
      const uses = listContainerMounts(deployment).flatMap(({ container, mounts }) => {
        const database =
          selectValues(container, "command").length > 0 ? undefined : findDatabaseFolder(container);
        const holder = database && mounts.find(({ path }) => containsPath(path, database.path));
        return mounts.flatMap((mount) => {
          if (mount.claim === undefined || mount.isReadOnly) return [];
          const claim = input.manifests.find(
            ({ kind, namespace, name }) =>
              kind === "PersistentVolumeClaim" && namespace === deployment.namespace && name === mount.claim,
          );
          // No pod has started, which unbound-claim reports.
          if (selectString(claim?.body, "status.phase") === "Pending") return [];
          const modes = selectStrings(claim?.body, "spec.accessModes");
          const isShared = () => input.manifests.some((other) => usesClaim(other, deployment, mount.claim));
          const effect = describeEffect(
            modes,
            mount === holder ? database?.engine.name : undefined,
            isShared,
          );
          return effect === undefined ? [] : { name: mount.claim, claim, modes, effect };
        });
      });
      const command = patchCommand(input, deployment, {
        type: "merge",
        value: { spec: { strategy: RECREATE } },
      });
      return uses.slice(0, 1).map(({ name, claim, modes, effect }) => ({
        severity: "warning",
        object: objectName(deployment),
        message: `an update starts the new pod while the old one still uses the claim ${name}: ${effect}`,
        evidence: [
          `${deployment.origin}: strategy RollingUpdate`,
          ...(claim === undefined ? [] : [`${claim.origin}: accessModes ${modes.join(", ")}`]),
        ],
        fix: command.includes("--type=merge") ? "set the strategy to Recreate" : FIX,
        command,
      }));
    }),
};

/** Undefined if two pods can share the claim, or if that is unknown. */
function describeEffect(
  modes: readonly string[],
  database: string | undefined,
  isShared: () => boolean,
): string | undefined {
  if (modes.includes("ReadWriteOncePod")) return "the rollout hangs";
  if (database !== undefined) return `two ${database} servers open the same files, or the rollout hangs`;
  return modes.includes("ReadWriteOnce") && !modes.includes("ReadWriteMany") && !isShared()
    ? "on the same node both write to it, and on another node the rollout hangs"
    : undefined;
}

/** Workloads that share a claim already have to run on one node. */
function usesClaim(other: Manifest, deployment: Manifest, claim: string | undefined): boolean {
  return (
    other.namespace === deployment.namespace &&
    objectName(other) !== objectName(deployment) &&
    listContainerMounts(other).some(({ mounts }) => mounts.some((mount) => mount.claim === claim))
  );
}

/** Several replicas share their claim on purpose. A value that is a variable counts as safe. */
function startsSecondPod({ kind, body }: Manifest): boolean {
  if (kind !== "Deployment" || (selectValues(body, "spec.replicas")[0] ?? 1) !== 1) return false;
  if ((selectString(body, "spec.strategy.type") ?? "RollingUpdate") !== "RollingUpdate") return false;
  const { maxSurge, maxUnavailable } = selectMap(body, "spec.strategy.rollingUpdate");
  // Of one pod, Kubernetes rounds the surge up, and the unavailable share down.
  return toShare(maxSurge) > 0 && toShare(maxUnavailable) < 1;
}

function toShare(value: unknown): number {
  return typeof value === "string" ? Number(/^(\d+)%$/.exec(value)?.[1]) / 100 : Number(value ?? 0.25);
}
