import { describe, expect, test } from "vitest";
import { diagnoseAmong } from "../../../cluster/examination/diagnose.ts";
import { refusedObject } from "../../../cluster/examination/rules/refused-object.ts";
import { readYaml } from "../objects/manifest.ts";
import { typeRules } from "./rules.ts";
import { kubernetesSchema } from "./schema.ts";

function check(yaml: string): string[] {
  const input = readYaml(yaml, "a.yaml");
  expect(input.manifests).toHaveLength(1);
  return diagnoseAmong([refusedObject], input).map(({ severity, message }) => `${severity} ${message}`);
}

const object = (apiVersion: string, kind: string, rest: string, metadata = "name: mail") =>
  `{apiVersion: ${apiVersion}, kind: ${kind}, metadata: {${metadata}}, ${rest}}`;
const containers = (rest = "") => `containers: [{name: mail, image: mail, ${rest}}]`;
const pod = (rest: string, inner = "") => object("v1", "Pod", `spec: {${containers(inner)}, ${rest}}`);
const container = (rest: string) => pod("volumes: [{name: spool}]", rest);
const service = (spec: string) => object("v1", "Service", `spec: {${spec}}`);
const ingress = (rule: string) => object("networking.k8s.io/v1", "Ingress", `spec: {rules: [{${rule}}]}`);
const rbac = (kind: string, rest: string) => object("rbac.authorization.k8s.io/v1", kind, rest, "name: a:b");
const job = (policy: string) => `spec: {template: {spec: {restartPolicy: ${policy}, ${containers()}}}}`;
const cronJob = (spec: string, name = "mail") =>
  object("batch/v1", "CronJob", `spec: {${spec}, jobTemplate: {${job("Never")}}}`, `name: ${name}`);
const workload = (kind: string, spec: string, inner = "") =>
  object(
    "apps/v1",
    kind,
    `spec: {${spec}, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {${containers(inner)}}}}`,
  );
const claim = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";

// «WRONG|RIGHT» marks the only difference between a rejected and an accepted object.
describe.each([
  ["at most 15", container("ports: [{containerPort: 1, name: «submission-plain|submission-text»}]")],
  ["ports[0].name", container("ports: [{containerPort: 1, name: «'25'|25a»}]")],
  ["65535", container("ports: [{containerPort: «65536|65535», hostPort: 0}]")],
  ["already used", container("ports: [{containerPort: 1, name: a}, {containerPort: 1, name: «a|b»}]")],
  ["together", container("env: [{name: A, value: «a|''», valueFrom: {secretKeyRef: {name: a, key: b}}}]")],
  ["env[0].name", container("env: [{name: «A=b|1.a-b»}]")],
  ["downward", container("env: [{name: A, valueFrom: {fieldRef: {fieldPath: «spec|status».podIP}}}]")],
  ["needs one of exec", container("livenessProbe: {«periodSeconds: 1|grpc: {port: 1}»}")],
  ["unquoted", container("readinessProbe: {httpGet: {port: «'80'|80»}}")],
  ["must be 1", container("«liveness|readiness»Probe: {tcpSocket: {port: 1}, successThreshold: 2}")],
  ["exceeds", container("resources: {requests: {memory: 1Gi}, limits: {memory: «1G|1024Mi»}}")],
  ["exceeds", container("resources: {requests: {cpu: «701m|700m»}, limits: {cpu: 0.7}}")],
  ["equal limit", container("resources: {«requests|limits»: {amd.com/gpu: 1}}")],
  ["the key", container("resources: {limits: {«ram|memory»: 1Gi}}")],
  ["relative", container("volumeMounts: [{name: spool, mountPath: /a, subPath: «/a|a..b»}]")],
  ["privileged", container("securityContext: {privileged: «true|false», allowPrivilegeEscalation: false}")],
  ["already used", pod("initContainers: [{name: «mail|setup», image: a}]")],
  ["lifecycle", pod("initContainers: [{name: a, image: a, lifecycle: {}, «|restartPolicy: Always»}]")],
  ["hostNetwork", pod("hostNetwork: «true|false»", "ports: [{containerPort: 1, hostPort: 2}]")],
  ["octal", pod("volumes: [{name: a, configMap: {name: a, defaultMode: «755|0755»}}]")],
  ["together", pod("volumes: [{name: a, hostPath: {path: /a}, emptyDir: «{}|null»}]")],
  ["Exists", pod("tolerations: [{key: a, value: b, operator: «Exists|Equal»}]")],
  ["Recreate", workload("Deployment", "strategy: {type: «Recreate|RollingUpdate», rollingUpdate: {}}")],
  [
    "no volume",
    workload(
      "StatefulSet",
      `volumeClaimTemplates: [{metadata: {name: «b|a»}, ${claim}}]`,
      "volumeMounts: [{name: a, mountPath: /a}]",
    ),
  ],
  ["restartPolicy", object("batch/v1", "Job", job("«null|OnFailure»"))],
  ["cron", cronJob("schedule: '0 3 * * «7|MON-fri»'")],
  ["cron", cronJob("schedule: '«0 |»*/5 1-3,23 ? * *'")],
  ["time zone", cronJob("schedule: '@daily', timeZone: Europe/«Munich|Berlin»")],
  ["52", cronJob("schedule: '@every 1h'", `${"a".repeat(52)}«a|»`)],
  ["more than one port", service("ports: [{port: 1, name: a}, {port: 2, «|name: b»}]")],
  ["already used", service("ports: [{port: 53, name: a}, {port: 53, name: b, protocol: «TCP|UDP»}]")],
  ["nodePort", service("type: «ClusterIP|'${TYPE}'», ports: [{port: 1, nodePort: 30001}]")],
  ["clusterIP", service("type: «LoadBalancer|ClusterIP», clusterIP: None")],
  ["externalTrafficPolicy", service("ports: [{port: 1}], externalTrafficPolicy: Local, «|type: NodePort»")],
  ["DNS name", ingress("host: '«https://|*.»mail.example.org'")],
  ["IP address", ingress("host: «10.0.0.1|'mail.${DOMAIN}'»")],
  ["apiGroups", rbac("Role", "rules: [{verbs: [get], resources: [pods], apiGroups: [«|''»]}]")],
  ["roleRef.kind", rbac("«Cluster|»RoleBinding", "roleRef: {apiGroup: '', kind: Role, name: a}")],
  ["the key", object("v1", "ConfigMap", "data: {conf«/|.»d: a}")],
  ["tls.key", object("v1", "Secret", "type: kubernetes.io/tls, stringData: {tls.crt: a, «|tls.»key: b}")],
  ["storage", object("v1", "PersistentVolumeClaim", claim.replace("requests", "«limits|requests»"))],
  ["metadata.name", object("v1", "«Namespace|ConfigMap»", "", "name: mail.example")],
  ["metadata.name", object("v1", "ConfigMap", "", "«name|generateName»: mail-")],
  ["the key", object("v1", "ConfigMap", "", "name: a, «labels|annotations»: {Example.org/a: b}")],
  ["together", object("policy/v1", "PodDisruptionBudget", "spec: {minAvailable: 1, «maxUnavailable: 0|»}")],
])("%s (%#)", (words, template) => {
  const choose = (side: string) => template.replace(/«(.*)\|(.*)»/, side);

  test("is rejected", () => {
    const found = check(choose("$1"));
    expect(found).toEqual([expect.stringMatching(/^critical /)]);
    expect(found[0]).toContain(words);
  });

  test("is accepted once corrected", () => expect(check(choose("$2"))).toEqual([]));
});

test("a node port outside the default range is a warning, because the range is configurable", () => {
  expect(check(service("type: NodePort, ports: [{port: 25, nodePort: 25}]"))).toEqual([
    expect.stringMatching(/^warning .*30000-32767/),
  ]);
});

test("every rule belongs to a type of the schema", () => {
  expect(Object.keys(typeRules).filter((type) => !kubernetesSchema().types.has(type))).toEqual([]);
});
