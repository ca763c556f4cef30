import { test } from "vitest";
import { type Case, define, expectFinding, plain } from "../../../../test/fixtures/doctor-cases.ts";

const enforce = (level: string) =>
  define("v1", "Namespace")("mail", "", `labels: {pod-security.kubernetes.io/enforce: ${level}}`);
const service = define("v1", "Service");
const ingress = define("networking.k8s.io/v1", "Ingress");
const MERGE = "annotations: {kustomize.toolkit.fluxcd.io/ssa: Merge}";
const daemonSet = define("apps/v1", "DaemonSet");
const mount = "template: {spec: {containers: [{name: a, volumeMounts: [{name: v, mountPath: /v}]}]}}";
test.for<Case>([
  ["merged by Flux", plain(daemonSet("mail/a", mount, MERGE))],
  ["a Service's annotations", plain(service("mail/a", "externalTrafficPolicy: Local", MERGE))],
  [
    "merged by Argo CD",
    plain(
      daemonSet(
        "mail/a",
        mount,
        'annotations: {argocd.argoproj.io/sync-options: "ServerSideApply=true,Validate=false"}',
      ),
    ),
  ],
  ["installed by Talos", plain(daemonSet("kube-system/kube-proxy", "minReadySeconds: 5"))],
  ["not marked", plain(daemonSet("mail/a", mount)), /^critical.*is required/],
  ["a wrong type", plain(daemonSet("mail/a", "minReadySeconds: five", MERGE)), /^critical.*an integer/],
  [
    "a list item without its key",
    plain(daemonSet("mail/a", "template: {spec: {containers: [{image: a}]}}", MERGE)),
    /^critical.*name: is required/,
  ],
])("refused-object for part of an object: %s", (one) => expectFinding("refused-object", one));

test.for(["service-target-port", "ingress-port", "pod-security"])(
  "%s allows for the fields that a partial object omits",
  (rule) =>
    expectFinding(rule, [
      "",
      plain(
        enforce("restricted"),
        daemonSet(
          "mail/web",
          "template: {metadata: {labels: {app: web}}, spec: {containers: [{name: a}]}}",
          MERGE,
        ),
        service("mail/web", "selector: {app: web}, ports: [{port: 81, targetPort: http}]", MERGE),
        ingress("mail/web", "defaultBackend: {service: {name: web, port: {number: 80}}}"),
      ),
    ]),
);
