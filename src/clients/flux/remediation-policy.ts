import { buildPolicy } from "../kubernetes/model/admission.ts";
import type { KubernetesObject } from "../kubernetes/object.ts";
import { SCOPE_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import type { Scope } from "../../formats/cluster/remediation-scope.ts";

/*
 * helm-controller writes a failure to a HelmRelease's status before it remediates, and stops if that write is refused.
 * Its next attempt then finds a release that it has not recorded, and upgrades it. So a policy that refuses the failure
 * counters turns every remediation into a retry, without changing the HelmRelease: docs/concepts/decisions/helm-remediation.md.
 */

export const POLICY_NAME = "castle-helm-remediation";

/** The time that applications get to start after the last hold. */
const START_PERIOD_MS = 24 * 3_600_000;

export function findDeadline(ended: string): Date {
  return new Date(Date.parse(ended) + START_PERIOD_MS);
}

/** The statuses of a revision that has succeeded. */
export const SUCCEEDED = ["deployed", "superseded"];

/** The API server evaluates this, so a release leaves the scope without castle. */
function buildCondition({ ended, isNewCluster, releases }: Scope): string {
  if (ended === undefined) return "true";
  const isAwaited = `timestamp(oldObject.metadata.creationTimestamp) < timestamp("${findDeadline(ended).toISOString()}")`;
  const isTested = "(has(one.testHooks) || !oldObject.spec.?test.?enable.orValue(false))";
  const revisions = `dyn(${JSON.stringify(releases)})`;
  const hasSucceeded = `variables.history.exists(one, one.status in ${JSON.stringify(SUCCEEDED)} && ${isTested} && one.version > ${revisions}[?variables.id].orValue(0))`;
  return `(variables.id in ${revisions}${isNewCluster ? ` || ${isAwaited}` : ""}) && !${hasSucceeded}`;
}

export function buildRemediationPolicy(scope: Scope): readonly KubernetesObject[] {
  const onlyRetries = ["install", "upgrade"]
    .map((action) => `oldObject.spec.?${action}.?strategy.?name.orValue("") == "RetryOnFailure"`)
    .join(" && ");
  const countsFailure = ["installFailures", "upgradeFailures"]
    .map((field) => `object.?status.?${field}.orValue(0) > oldObject.?status.?${field}.orValue(0)`)
    .join(" || ");
  // helm-controller does not uninstall a release that it has not recorded.
  const leavesObjects = [
    "size(variables.history) == 0",
    'oldObject.?status.?conditions.orValue([]).exists(one, one.type == "Released")',
    "!oldObject.spec.?suspend.orValue(false)",
    "!has(namespaceObject.metadata.deletionTimestamp)",
  ].join(" && ");
  const variables = {
    id: 'oldObject.metadata.namespace + "/" + oldObject.metadata.name',
    history: "oldObject.?status.?history.orValue([])",
    isCovered: `!has(oldObject.metadata.deletionTimestamp) && !(${onlyRetries}) && ${buildCondition(scope)}`,
  };
  const rule = { apiGroups: ["helm.toolkit.fluxcd.io"], apiVersions: ["*"] };
  return buildPolicy(
    { name: POLICY_NAME, annotations: { [SCOPE_ANNOTATION]: JSON.stringify(scope) } },
    {
      // Another version of the API must not make all releases fail.
      failurePolicy: "Ignore",
      matchConstraints: {
        resourceRules: [
          { ...rule, operations: ["UPDATE"], resources: ["helmreleases/status"] },
          { ...rule, operations: ["DELETE"], resources: ["helmreleases"] },
        ],
      },
      variables: Object.entries(variables).map(([name, expression]) => ({ name, expression })),
      validations: [
        {
          expression: `object == null || !(${countsFailure}) || !variables.isCovered`,
          message:
            "castle is restoring volumes, or has just done so. This release is retried instead of remediated until it succeeds",
          reason: "Forbidden",
        },
        {
          expression: `object != null || !(${leavesObjects}) || !variables.isCovered`,
          message:
            "This release has not succeeded since castle began to restore volumes, so Flux would not uninstall it. Wait until it is Ready, or set its spec.suspend to true, delete it, and run helm uninstall",
          reason: "Forbidden",
        },
      ],
    },
  );
}
