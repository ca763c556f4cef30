import { isUnresolved, joinPath, readField, readMap, selectFields } from "./fields.ts";
import * as format from "./formats.ts";
import {
  type Rule,
  type RuleTable,
  type Violation,
  allowOne,
  forbid,
  isSet,
  match,
  matchKeys,
  need,
  needOne,
  needUnique,
  when,
  within,
} from "./rule.ts";

const ENV_FIELD = format.pattern(
  /^(?:metadata\.(?:name|namespace|uid|(?:labels|annotations)\['.+'\])|spec\.(?:host|nodeName|serviceAccountName)|status\.(?:host|pod)IPs?)$/,
  "a downward API field such as metadata.name, spec.nodeName or status.podIP",
);
const RESOURCE_NAME = format.pattern(
  /^(?:cpu|memory|ephemeral-storage|hugepages-.+|.+\/.+)$/,
  "cpu, memory, ephemeral-storage, hugepages-SIZE or DOMAIN/NAME",
);
const USER_ID = format.between(0, 2 ** 31 - 1);

const KEY_SELECTOR = [need("name"), match("name", format.DNS_NAME), match("key", format.DATA_KEY)];
const ROLLING_UPDATE = [
  match("maxSurge maxUnavailable", format.COUNT_OR_PERCENT),
  when("maxSurge", [0, "0%"], match("maxUnavailable", format.pattern(/[1-9]/, "greater than 0"))),
];
const CONTROLLER = [
  checkSelector,
  checkMounts("template.spec"),
  match("replicas minReadySeconds", format.NON_NEGATIVE),
  need("template.spec"),
  match("template.spec.restartPolicy", format.oneOf("Always")),
  forbid("template.spec.activeDeadlineSeconds"),
];

/** Pods and their controllers, from pkg/apis/{core,apps,batch}/validation of Kubernetes. */
export const podRules: RuleTable = {
  "core.v1.Pod": [need("spec"), checkMounts("spec")],
  "core.v1.PodSpec": [
    need("containers"),
    needUnique("initContainers.* containers.*", "name"),
    needUnique("volumes.*", "name"),
    match("serviceAccountName nodeName priorityClassName runtimeClassName", format.DNS_NAME),
    match("hostname subdomain", format.DNS_LABEL),
    matchKeys("nodeSelector", format.LABEL_KEY),
    match("nodeSelector.*", format.LABEL_VALUE),
    match("dnsConfig.nameservers.* hostAliases.*.ip", format.IP),
    when("dnsPolicy", ["None"], need("dnsConfig.nameservers")),
    when("hostNetwork", [true], within("containers.*.ports.*", checkHostPort)),
    within(
      "initContainers.*",
      when("restartPolicy", [""], forbid("lifecycle livenessProbe readinessProbe startupProbe")),
    ),
  ],
  "core.v1.Container": [
    need("name image"),
    match("name", format.DNS_LABEL),
    needUnique("ports.*", "name"),
    needUnique("volumeMounts.*", "mountPath"),
    match("livenessProbe.successThreshold startupProbe.successThreshold", format.orZero(format.oneOf(1))),
    forbid("readinessProbe.terminationGracePeriodSeconds"),
  ],
  "core.v1.ContainerPort": [
    match("name", format.PORT_NAME),
    match("containerPort", format.PORT),
    match("hostPort", format.orZero(format.PORT)),
  ],
  "core.v1.EnvVar": [
    need("name"),
    match("name", format.pattern(/^[ -<>-~]+$/, "printable ASCII without '='")),
    allowOne("value valueFrom"),
  ],
  "core.v1.EnvVarSource": [
    needOne("secretKeyRef configMapKeyRef fieldRef resourceFieldRef fileKeyRef"),
    match("fieldRef.fieldPath", ENV_FIELD),
  ],
  "core.v1.EnvFromSource": [
    needOne("configMapRef secretRef"),
    within("configMapRef secretRef", need("name")),
  ],
  "core.v1.SecretKeySelector": KEY_SELECTOR,
  "core.v1.ConfigMapKeySelector": KEY_SELECTOR,
  "core.v1.Probe": [
    needOne("exec httpGet tcpSocket grpc"),
    match("initialDelaySeconds timeoutSeconds periodSeconds failureThreshold", format.NON_NEGATIVE),
  ],
  "core.v1.LifecycleHandler": [needOne("exec httpGet tcpSocket sleep")],
  "core.v1.ExecAction": [need("command")],
  "core.v1.HTTPGetAction": [match("port", format.PORT_OR_NAME)],
  "core.v1.TCPSocketAction": [match("port", format.PORT_OR_NAME)],
  "core.v1.ResourceRequirements": [
    matchKeys("requests limits", RESOURCE_NAME),
    match("requests.* limits.*", format.NON_NEGATIVE),
    checkRequests,
  ],
  "core.v1.SecurityContext": [
    match("runAsUser runAsGroup", USER_ID),
    when("privileged", [true], match("allowPrivilegeEscalation", format.oneOf(true))),
  ],
  "core.v1.PodSecurityContext": [match("runAsUser runAsGroup fsGroup supplementalGroups.*", USER_ID)],
  "core.v1.SeccompProfile": [when("type", ["Localhost"], need("localhostProfile"))],
  "core.v1.Toleration": [
    match("key", format.LABEL_KEY),
    when("operator", ["", "Equal"], need("key"), match("value", format.LABEL_VALUE)),
    when("operator", ["Exists"], forbid("value")),
    when("tolerationSeconds", ["*"], need("effect"), match("effect", format.oneOf("NoExecute"))),
  ],
  "core.v1.PreferredSchedulingTerm": [match("weight", format.between(1, 100))],
  "core.v1.WeightedPodAffinityTerm": [match("weight", format.between(1, 100))],
  "core.v1.Volume": [
    match("name", format.DNS_LABEL),
    allowOne("*", "name"),
    match("*.defaultMode", format.FILE_MODE),
    within("secret", need("secretName")),
    within("configMap", need("name")),
  ],
  "core.v1.VolumeMount": [
    need("mountPath"),
    match("subPath subPathExpr", format.RELATIVE_PATH),
    allowOne("subPath subPathExpr"),
  ],
  "core.v1.KeyToPath": [match("path", format.RELATIVE_PATH), match("mode", format.FILE_MODE)],
  "core.v1.NFSVolumeSource": [match("path", format.ABSOLUTE_PATH)],

  "apps.v1.DeploymentSpec": CONTROLLER,
  "apps.v1.DaemonSetSpec": CONTROLLER,
  "apps.v1.ReplicaSetSpec": CONTROLLER,
  "apps.v1.StatefulSetSpec": CONTROLLER,
  "apps.v1.StatefulSet": [match("metadata.name spec.serviceName", format.DNS_LABEL)],
  "apps.v1.DeploymentStrategy": [when("type", ["Recreate"], forbid("rollingUpdate"))],
  "apps.v1.StatefulSetUpdateStrategy": [when("type", ["OnDelete"], forbid("rollingUpdate"))],
  "apps.v1.RollingUpdateDeployment": ROLLING_UPDATE,
  "apps.v1.RollingUpdateDaemonSet": ROLLING_UPDATE,
  // The name becomes a label of the Job's pods.
  "batch.v1.Job": [when("spec.manualSelector", ["", false], match("metadata.name", format.maxLength(63)))],
  "batch.v1.JobSpec": [
    checkMounts("template.spec"),
    need("template.spec.restartPolicy"),
    match("template.spec.restartPolicy", format.oneOf("OnFailure", "Never")),
    match("parallelism completions backoffLimit ttlSecondsAfterFinished", format.NON_NEGATIVE),
  ],
  "batch.v1.CronJob": [match("metadata.name", format.maxLength(52))],
  "batch.v1.CronJobSpec": [
    need("jobTemplate.spec"),
    match("schedule", format.CRON),
    match("timeZone", format.TIME_ZONE),
  ],
};

/** A controller must select the pods of its own template. */
function checkSelector(spec: unknown): readonly Violation[] {
  const wanted = Object.entries(readMap(spec, "selector.matchLabels"));
  if (isUnresolved(readField(spec, "template.metadata.labels"))) return [];
  if (wanted.length === 0) {
    const isEmpty = selectFields(spec, "selector.*.*").length === 0;
    return isEmpty ? [{ path: "selector", message: "must not be empty" }] : [];
  }
  const labels = readMap(spec, "template.metadata.labels");
  return wanted.flatMap(([key, value]) => {
    const actual = labels[key];
    if (typeof value !== "string" || value === actual) return [];
    if ([key, value, actual, ...Object.keys(labels)].some(isUnresolved)) return [];
    const found = typeof actual === "string" ? `${key}=${actual}` : "no such label";
    return {
      path: joinPath("selector.matchLabels", key),
      message: `selects ${key}=${value}, but the pod template has ${found}`,
    };
  });
}

/** @param pod the path of the PodSpec */
function checkMounts(pod: string): Rule {
  return (root) => {
    const volumes = selectFields(root, `${pod}.volumes.*.name volumeClaimTemplates.*.metadata.name`);
    const names = volumes.map(({ value }) => String(value));
    if (names.some(isUnresolved)) return [];
    const defined = names.length === 0 ? "" : ` (it has ${names.join(", ")})`;
    return selectFields(
      root,
      `${pod}.initContainers.*.volumeMounts.*.name ${pod}.containers.*.volumeMounts.*.name`,
    )
      .filter(({ value }) => isSet(value) && !isUnresolved(value) && !names.includes(String(value)))
      .map(({ path, value }) => ({ path, message: `the pod has no volume ${String(value)}${defined}` }));
  };
}

function checkHostPort(port: unknown): readonly Violation[] {
  const number = readField(port, "containerPort");
  return typeof number === "number" ? match("hostPort", format.orZero(format.oneOf(number)))(port) : [];
}

function checkRequests(resources: unknown): readonly Violation[] {
  if (isUnresolved(readField(resources, "limits"))) return [];
  return Object.entries(readMap(resources, "requests")).flatMap(([name, request]) => {
    const path = joinPath("requests", name);
    const limit = readMap(resources, "limits")[name];
    const excess = format.parseQuantity(request) - format.parseQuantity(limit);
    if (excess > 0) return [{ path, message: `${String(request)} exceeds the limit of ${String(limit)}` }];
    // Huge pages and extended resources, such as GPUs, cannot be overcommitted.
    const needsLimit = /^hugepages-|(?<!kubernetes\.io)\//.test(name) && isSet(request);
    return needsLimit && (limit === undefined || excess < 0)
      ? [{ path, message: "needs an equal limit" }]
      : [];
  });
}
