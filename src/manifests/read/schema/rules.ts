import type { Manifest } from "../objects/manifest.ts";
import { isUnresolved, joinPath, readField, readMap, selectFields } from "./fields.ts";
import * as format from "./formats.ts";
import { podRules } from "./pod-rules.ts";
import {
  type Rule,
  type RuleTable,
  type Violation,
  allowOne,
  forbid,
  match,
  matchKeys,
  need,
  needAny,
  needOne,
  needOrder,
  needUnique,
  warn,
  when,
  within,
} from "./rule.ts";

const RBAC_GROUP = format.oneOf("rbac.authorization.k8s.io");
const NODE_PORT = {
  ...format.between(30_000, 32_767),
  expected: "in the node port range (30000-32767 by default)",
};
const REQUIREMENT = [
  match("key", format.LABEL_KEY),
  when("operator", ["In", "NotIn", "Gt", "Lt"], need("values")),
  when("operator", ["Exists", "DoesNotExist"], forbid("values")),
];
const AUTOSCALER = [
  match("maxReplicas", format.pattern(/^[1-9]/, "greater than 0")),
  needOrder("minReplicas", "maxReplicas"),
];

/** The validation of the API server beyond OpenAPI, from pkg/apis/GROUP/validation of Kubernetes. */
export const typeRules: RuleTable = {
  ...podRules,
  "meta.v1.ObjectMeta": [
    matchKeys("labels", format.LABEL_KEY),
    match("labels.*", format.LABEL_VALUE),
    matchKeys("annotations", format.ANNOTATION_KEY),
    limitSize("annotations", 256),
  ],
  "meta.v1.LabelSelector": [
    matchKeys("matchLabels", format.LABEL_KEY),
    match("matchLabels.*", format.LABEL_VALUE),
  ],
  "meta.v1.LabelSelectorRequirement": [
    ...REQUIREMENT,
    match("operator", format.oneOf("In", "NotIn", "Exists", "DoesNotExist")),
  ],
  "core.v1.NodeSelectorRequirement": REQUIREMENT,
  "core.v1.Namespace": [match("metadata.name", format.DNS_LABEL)],
  "core.v1.ConfigMap": [matchKeys("data binaryData", format.DATA_KEY), limitSize("data", 1024)],
  "core.v1.Secret": [
    // An invalid key is not shown, because it may be a line of a multiline value in an env file.
    (secret) =>
      ["data", "stringData"].flatMap((path) =>
        matchKeys(
          path,
          format.DATA_KEY,
        )(secret).map(() => ({ path, message: `every key must be ${format.DATA_KEY.expected}` })),
      ),
    when("type", ["kubernetes.io/tls"], needSecretKey("tls.crt"), needSecretKey("tls.key")),
    when("type", ["kubernetes.io/dockerconfigjson"], needSecretKey(".dockerconfigjson")),
    when("type", ["kubernetes.io/ssh-auth"], needSecretKey("ssh-privatekey")),
    when("type", ["kubernetes.io/basic-auth"], needSecretKey("username", "password")),
  ],
  "core.v1.PersistentVolumeClaimSpec": [
    need("accessModes resources.requests.storage"),
    match("storageClassName", format.DNS_NAME),
  ],
  "core.v1.PersistentVolume": [
    within(
      "spec",
      need("accessModes capacity.storage"),
      allowOne("hostPath local nfs iscsi csi"),
      when("local", ["*"], need("nodeAffinity")),
    ),
  ],

  "core.v1.Service": [need("spec"), match("metadata.name", format.DNS_LABEL)],
  "core.v1.ServiceSpec": [
    checkServicePorts,
    ...["name", "port", "nodePort"].map((field) => needUnique("ports.*", field)),
    matchKeys("selector", format.LABEL_KEY),
    match("selector.*", format.LABEL_VALUE),
    match("externalIPs.*", format.IP),
    match("loadBalancerSourceRanges.*", format.CIDR),
    when(
      "type",
      ["ExternalName"],
      need("externalName"),
      match("externalName", format.EXTERNAL_NAME),
      forbid("clusterIP"),
    ),
    when("type", ["NodePort", "LoadBalancer"], match("clusterIP", format.IP)),
    when(
      "type",
      ["", "ClusterIP"],
      forbid("ports.*.nodePort"),
      when("externalIPs", [""], forbid("externalTrafficPolicy")),
    ),
    when(
      "type",
      ["", "ClusterIP", "NodePort"],
      forbid("loadBalancerSourceRanges loadBalancerClass allocateLoadBalancerNodePorts"),
    ),
  ],
  "core.v1.ServicePort": [
    match("name", format.DNS_LABEL),
    match("port", format.PORT),
    match("targetPort", format.orZero(format.PORT_OR_NAME)),
    match("nodePort", format.orZero(format.PORT)),
    warn(match("nodePort", format.orZero(NODE_PORT))),
  ],
  "networking.v1.Ingress": [needAny("spec.rules spec.defaultBackend")],
  "networking.v1.IngressSpec": [
    match("rules.*.host tls.*.hosts.*", format.HOST),
    match("rules.*.host", {
      fits: (host) => !format.IP.fits(host),
      expected: "a DNS name, not an IP address",
    }),
    match("ingressClassName tls.*.secretName", format.DNS_NAME),
  ],
  "networking.v1.HTTPIngressPath": [
    match("path", format.ABSOLUTE_PATH),
    when("pathType", ["Exact", "Prefix"], need("path")),
  ],
  "networking.v1.IngressBackend": [needOne("service resource")],
  "networking.v1.IngressServiceBackend": [
    match("name", format.DNS_LABEL),
    needAny("port.name port.number"),
    when("port.name", ["*"], forbid("port.number")),
    match("port.name", format.PORT_NAME),
    match("port.number", format.orZero(format.PORT)),
  ],
  "networking.v1.NetworkPolicyPeer": [
    needAny("podSelector namespaceSelector ipBlock"),
    when("ipBlock", ["*"], forbid("podSelector namespaceSelector")),
  ],
  "networking.v1.NetworkPolicyPort": [match("port", format.PORT_OR_NAME), needOrder("port", "endPort")],
  "networking.v1.IPBlock": [match("cidr except.*", format.CIDR)],

  "rbac.v1.PolicyRule": [
    need("verbs"),
    when("nonResourceURLs", [""], need("apiGroups resources")),
    when("nonResourceURLs", ["*"], forbid("apiGroups resources")),
  ],
  "rbac.v1.Role": [forbid("rules.*.nonResourceURLs")],
  "rbac.v1.RoleRef": [match("apiGroup", RBAC_GROUP)],
  "rbac.v1.Subject": [
    match("kind", format.oneOf("ServiceAccount", "User", "Group")),
    when("kind", ["ServiceAccount"], forbid("apiGroup"), match("name", format.DNS_NAME)),
    when("kind", ["User", "Group"], match("apiGroup", RBAC_GROUP)),
  ],
  "rbac.v1.RoleBinding": [match("roleRef.kind", format.oneOf("Role", "ClusterRole"))],
  "rbac.v1.ClusterRoleBinding": [
    match("roleRef.kind", format.oneOf("ClusterRole")),
    within("subjects.*", when("kind", ["ServiceAccount"], need("namespace"))),
  ],
  "policy.v1.PodDisruptionBudgetSpec": [
    allowOne("minAvailable maxUnavailable"),
    match("minAvailable maxUnavailable", format.COUNT_OR_PERCENT),
  ],
  "autoscaling.v1.HorizontalPodAutoscalerSpec": AUTOSCALER,
  "autoscaling.v2.HorizontalPodAutoscalerSpec": AUTOSCALER,
};

/** The CEL and webhook rules of the platform that are most often broken, by "APIVERSION KIND". They apply to `spec`. */
const CUSTOM_RULES: RuleTable = {
  "helm.toolkit.fluxcd.io/v2 HelmRelease": [needOne("chart chartRef")],
  "cert-manager.io/v1 Certificate": [
    needAny("dnsNames commonName literalSubject ipAddresses uris emailAddresses otherNames"),
    match(
      "duration renewBefore",
      format.pattern(/^(?:[\d.]+(?:[nuµm]?s|m|h))+$/, "a duration in h, m or s, such as 2160h"),
    ),
  ],
};

/** Kinds whose names need not be DNS names. */
const FREE_NAME =
  /^(?:(?:Cluster)?Role(?:Binding)?|APIService|ClusterTrustBundle|CSIDriver|IPAddress|PodDisruptionBudget)$/;

/** The rules for a whole object, in addition to those of its types. */
export function checkObjectRules({ apiVersion, kind, body }: Manifest): readonly Violation[] {
  return [
    when("metadata.generateName", [""], need("metadata.name")),
    ...(FREE_NAME.test(kind) ? [] : [match("metadata.name", format.DNS_NAME)]),
    match("metadata.namespace", format.DNS_LABEL),
    within("spec", ...(CUSTOM_RULES[`${apiVersion} ${kind}`] ?? [])),
  ].flatMap((rule) => rule(body));
}

function checkServicePorts(spec: unknown): readonly Violation[] {
  if (selectFields(spec, "ports.*").length > 1) {
    const message = "is required when a Service has more than one port";
    return need("ports.*.name")(spec).map(({ path }) => ({ path, message }));
  }
  const isOptional = selectFields(spec, "type clusterIP clusterIPs.*").some(
    ({ value }) => value === "ExternalName" || value === "None" || isUnresolved(value),
  );
  return isOptional ? [] : need("ports")(spec);
}

function needSecretKey(key: string, alternative = key): Rule {
  return (secret) => {
    const hasKey = (path: string) =>
      isUnresolved(readField(secret, path)) ||
      Object.keys(readMap(secret, path)).some(
        (one) => one === key || one === alternative || isUnresolved(one),
      );
    return hasKey("data") || hasKey("stringData")
      ? []
      : [{ path: joinPath("data", key), message: "is required" }];
  };
}

function limitSize(path: string, kibibytes: number): Rule {
  return (root) => {
    const texts = Object.values(readMap(root, path)).map(String);
    // SOPS ciphertext is longer than the value.
    const bytes = texts.reduce(
      (sum, text) => sum + (text.startsWith("ENC[") ? 0 : Buffer.byteLength(text)),
      0,
    );
    return bytes > kibibytes * 1024 ? [{ path, message: `must be at most ${kibibytes} KiB` }] : [];
  };
}
