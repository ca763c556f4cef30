import { test } from "vitest";
import {
  type Case,
  define,
  expectFinding,
  type Files,
  plain,
} from "../../../../test/fixtures/doctor-cases.ts";

const kustomization = define("kustomize.toolkit.fluxcd.io/v1", "Kustomization");
const release = define("helm.toolkit.fluxcd.io/v2", "HelmRelease");
const oci = define("source.toolkit.fluxcd.io/v1", "OCIRepository");
const configMap = define("v1", "ConfigMap", "data");
const secret = define("v1", "Secret", "stringData");
const namespace = define("v1", "Namespace");
const service = define("v1", "Service");
const ingress = define("networking.k8s.io/v1", "Ingress");
const deploy = (id: string, container: string) =>
  define("apps/v1", "Deployment")(id, `template: {spec: {containers: [{name: main, ${container}}]}}`);
const app = (name: string, spec = "") =>
  kustomization(
    `flux-system/${name}`,
    `path: ./${name}, sourceRef: {kind: GitRepository, name: flux-system}, ${spec}`,
  );
/** A bootstrapped cluster with the apps `mail` and `infra`. */
const flux = (mail: string, spec = "", infra = ""): Files => ({
  "root/apps.yaml": app("root") + app("mail", spec) + app("infra"),
  "mail/all.yaml": namespace("mail") + mail,
  "infra/all.yaml": namespace("infra") + infra,
});
const needs = (name: string) => `dependsOn: [{name: ${name}}]`;
const from = (kind: string) => `postBuild: {substituteFrom: [{kind: ${kind}, name: vars}]}`;

const foreign =
  kustomization("infra/team", "path: ./far, sourceRef: {kind: GitRepository, name: team}") +
  define("source.toolkit.fluxcd.io/v1", "GitRepository")("infra/team");
const chartRef = "chartRef: {kind: OCIRepository, name: smtp}";
test.for<Case>([
  ["defined", flux("", needs("infra"))],
  ["misspelled", flux("", needs("infro")), /^warning Kustomization flux-system\/infro/],
  ["possibly in another repository", flux("", needs("queue"), foreign)],
  ["misspelled, with another repository", flux("", needs("infro"), foreign), /^warning.*mean infra/],
  ["next in a series", flux("", needs("infra2"), foreign)],
  ["wrong kind", flux("", needs("db"), release("infra/db")), /^critical.*depend on .*\/infra/],
  ["wrong namespace", flux(release("mail/a", needs("db")), "", release("infra/db")), /namespace: infra/],
  ["suspended", flux("", `suspend: true, ${needs("infro")}`)],
  ["partial folder", plain(release("mail/a", `${needs("db")}, ${chartRef}`))],
  ["cycle", flux(release("mail/a", needs("b")) + release("mail/b", needs("a"))), /^critical.*a → b → a/],
  ["itself", flux("", needs("mail")), /mail → mail/],
  [
    "waiting parent",
    { ...flux(app("sub", needs("mail")), "wait: true"), "sub/a.yaml": namespace("sub") },
    /wait: false/,
  ],
  ["source", flux(release("mail/a", chartRef) + oci("mail/smtp"))],
  ["misplaced source", flux(release("mail/a", chartRef) + oci("infra/smtp")), /infra in spec.chartRef/],
  ["misplaced variables", flux(configMap("mail/vars"), from("ConfigMap")), /in namespace flux-system/],
])("flux-reference: %s", (one) => expectFinding("flux-reference", one));

const widget = define("example.org/v1", "Widget")("one");
const crd = define("apiextensions.k8s.io/v1", "CustomResourceDefinition")(
  "widgets.example.org",
  "group: example.org, names: {kind: Widget}, scope: Namespaced",
);
const application = (name: string, source: string, spec = "") =>
  define("argoproj.io/v1alpha1", "Application")(
    `argocd/${name}`,
    `source: {repoURL: "https://git.lan/${name}", ${source}}, destination: {namespace: post}, ${spec}`,
  );
const argo = (spec: string, more = ""): Files => ({
  "app.yaml": application("post", "path: post", spec),
  "post/all.yaml": namespace("mail") + service("smtp") + more,
});
test.for<Case>([
  ["Argo CD destination", argo(""), /^warning.*namespace post/],
  ["created by Argo CD", argo("syncPolicy: {syncOptions: [CreateNamespace=true]}")],
  ["possibly in an Argo CD chart", argo("", application("db", "chart: db"))],
  ["none under Flux", flux(service("smtp")), /^critical.*namespace not specified/],
  ["targetNamespace", flux(service("smtp"), "targetNamespace: mail")],
  ["kubectl", plain(service("smtp"), service("post/smtp"))],
  ["well-known operator", flux(define("postgresql.cnpg.io/v1", "Cluster")("db")), /^critical/],
  [
    "OCI artifact of a subfolder",
    { "k8s/root/a.yaml": app("mail").replace("Git", "OCI"), "k8s/mail/a.yaml": service("smtp") },
    /^critical/,
  ],
  [
    "entry point in Helm values",
    {
      "values.yaml": "instance: {sync: {url: 'https://git.lan/a', path: prod}}",
      "prod/a.yaml": service("smtp"),
    },
    /^critical/,
  ],
  ["unknown scope", flux(widget)],
  ["scope from a CRD", flux(widget, "", crd), /^critical/],
  ["never created", flux(service("post/a") + service("post/b")), /^warning.*namespace post/],
  ["Helm target", flux(release("mail/a", "targetNamespace: post")), /namespace post/],
  ["created by Helm", flux(release("mail/a", "targetNamespace: post, install: {createNamespace: true}"))],
])("missing-namespace: %s", (one) => expectFinding("missing-namespace", one));

const script = (text: string, metadata = "") => configMap("mail/run", `run: "${text}"`, metadata);
const inline = "postBuild: {substitute: {A: x}}";
const strict = deploy("flux-system/kustomize-controller", "image: flux/kustomize-controller:v1.9.0");
test.for<Case>([
  ["set, escaped or defaulted", flux(script("${A} $${B} $C ${D:=1} ${E:-${A}} ${#A}"), inline)],
  ["unset", flux(script("${B^^} ${A:-${C}}"), inline), /^warning.*: B, C /],
  ["strict Flux", flux(script("${B}"), inline, strict), /^critical/],
  ["disabled", flux(script("${B}", "labels: {kustomize.toolkit.fluxcd.io/substitute: disabled}"), inline)],
  ["ConfigMap", flux(script("${A}${B}"), from("ConfigMap"), configMap("flux-system/vars", "A: x")), /: B /],
  ["mutating webhook", flux(script("${B}"), inline, release("infra/flux-mutator"))],
  ["external Secret", flux(script("${B}"), from("Secret"))],
  [
    "encrypted Secret",
    flux(script("${A}${B}"), from("Secret"), `${secret("flux-system/vars", "A: x")}sops: {mac: x}`),
    /: B /,
  ],
  [
    "ConfigMap next to the root",
    {
      "root/a.yaml": app("mail", from("ConfigMap")) + configMap("flux-system/vars", "A: x"),
      "mail/a.yaml": script("${A}${B}"),
    },
    /: B /,
  ],
  ["password", flux(secret("mail/login", "key: 'a${hunter2}'"), inline), /^(?!.*hunter2).*stringData.key/],
  ["shell array", flux(script("${LIST[@]}"), from("Secret")), /^critical.*cannot parse: LIST/],
  ["invalid name", flux("", "postBuild: {substitute: {my-zone: x}}"), /^critical.*my-zone/],
  ["script without variables", flux(script("${B}"), "postBuild: {}")],
  ["host without postBuild", flux(ingress("mail/web", "rules: [{host: 'a.${ZONE}'}]")), /literal text: ZONE/],
])("flux-variable: %s", (one) => expectFinding("flux-variable", one));

const issuer = define("cert-manager.io/v1", "Issuer");
const acme = define("cert-manager.io/v1", "ClusterIssuer")("acme");
const cert = (ref: string) => define("cert-manager.io/v1", "Certificate")("mail/tls", `issuerRef: {${ref}}`);
const note = "annotations: {cert-manager.io/issuer: acme}";
test.for<Case>([
  ["defined", flux(acme + cert("name: acme, kind: ClusterIssuer"))],
  ["default kind", flux(acme + cert("name: acme")), /^critical.*set kind: ClusterIssuer/],
  ["wrong namespace", plain(issuer("infra/ca"), cert("name: ca")), /^warning.*in namespace mail/],
  ["misspelled", plain(acme, cert("name: acne, kind: ClusterIssuer")), /ClusterIssuer acne/],
  ["partial folder", plain(cert("name: ca"))],
  ["possibly from a chart", flux(cert("name: ca") + release("mail/smtp"))],
  ["default kind, with another repository", flux(acme + cert("name: acme"), "", foreign), /^warning/],
  ["lowercase kind", plain(acme, cert("name: acme, kind: clusterissuer")), /set kind: ClusterIssuer/],
  ["external", flux(acme + cert("name: acme, group: example.org"))],
  ["annotation", plain(acme, ingress("mail/web", "tls: [{secretName: a}]", note)), /cluster-issuer/],
  ["Helm values", flux(acme + release("mail/web", `values: {ingress: {${note}}}`)), /^warning/],
  ["disabled values", flux(acme + release("mail/web", `values: {ingress: {enabled: false, ${note}}}`))],
])("missing-issuer: %s", (one) => expectFinding("missing-issuer", one));

const middleware = define("traefik.io/v1alpha1", "Middleware");
const auth = middleware("infra/basic-auth");
const uses = (ids: string) =>
  ingress("mail/web", "", `annotations: {traefik.ingress.kubernetes.io/router.middlewares: "${ids}"}`);
const route = (ref: string) =>
  define("traefik.io/v1alpha1", "IngressRoute")("mail/web", `routes: [{middlewares: [{${ref}}]}]`);
const crossing = auth + route("name: basic-auth, namespace: infra");
const traefik = (flag: string) => deploy("infra/traefik", `args: [--providers.kubernetescrd${flag}]`);
test.for<Case>([
  ["defined", flux(auth + uses("infra-basic-auth@kubernetescrd, gzip@file"))],
  ["no namespace", plain(auth, uses("basic-auth@kubernetescrd")), /^critical.*use infra-basic-auth@/],
  ["no provider", plain(auth, uses("infra-basic-auth")), /^critical/],
  ["slash", plain(auth, uses("infra/basic-auth@kubernetescrd")), /^critical/],
  ["wrong namespace", flux(auth + uses("mail-basic-auth@kubernetescrd")), /use infra-basic-auth@/],
  ["partial folder", plain(uses("infra-sso@kubernetescrd"))],
  ["possibly from a chart", flux(auth + uses("infra-sso@kubernetescrd") + release("infra/login"))],
  ["IngressRoute", flux(auth + route("name: basic-auth")), /^critical.*namespace: infra/],
  ["chain", plain(auth, middleware("infra/all", "chain: {middlewares: [{name: gzip}]}")), /infra\/gzip/],
  ["cross-namespace disabled", flux(crossing + traefik("")), /^critical cross-namespace/],
  ["cross-namespace enabled", flux(crossing + traefik(".allowCrossNamespace=true"))],
  ["cross-namespace unknown", flux(crossing)],
])("traefik-middleware: %s", (one) => expectFinding("traefik-middleware", one));

const pool = define("metallb.io/v1beta1", "IPAddressPool")("infra/dmz", "", "labels: {zone: a}");
const l2 = define("metallb.io/v1beta1", "L2Advertisement");
const select = (selector: string) => plain(pool, l2("infra/a", `ipAddressPoolSelectors: [{${selector}}]`));
const balancer = service("mail/smtp", "type: LoadBalancer", "annotations: {metallb.io/address-pool: wan}");
test.for<Case>([
  ["no advertisement", flux(pool + release("infra/metallb")), /list dmz/],
  ["partial folder", plain(pool)],
  ["BGP", flux(pool + define("metallb.io/v1beta1", "BGPAdvertisement")("infra/a"))],
  ["wrong namespace", plain(pool, l2("mail/a")), /same namespace/],
  ["matching selector", select("matchLabels: {zone: a}")],
  ["other selector", select("matchExpressions: [{key: zone, operator: NotIn, values: [a]}]"), /list dmz/],
  ["unknown pool", plain(pool, l2("infra/a", "ipAddressPools: [dmz, wan]")), /infra\/wan is not defined/],
  ["Service", plain(pool, l2("infra/a"), balancer), /gets no address/],
])("pool-reference: %s", (one) => expectFinding("pool-reference", one));

const enforce = (level: string, version = "latest") =>
  namespace(
    "mail",
    "",
    `labels: {pod-security.kubernetes.io/enforce: ${level}, pod-security.kubernetes.io/enforce-version: ${version}}`,
  );
const hostPort = deploy("mail/smtp", "ports: [{containerPort: 25, hostPort: 25}]");
const probe = deploy("mail/smtp", "livenessProbe: {tcpSocket: {host: db, port: 1}}");
const cron = define("batch/v1", "CronJob")(
  "mail/a",
  "jobTemplate: {spec: {template: {spec: {volumes: [{name: v, hostPath: {path: /}}]}}}}",
);
const hardened = define("v1", "Pod")(
  "mail/a",
  `securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}},
  containers: [{name: a, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]`,
);
const talos = { ...flux(hostPort), "talconfig.yaml": "talosVersion: v1.12.0" };
test.for<Case>([
  ["baseline", plain(enforce("baseline"), hostPort), /^critical.*hostPort=25/],
  ["CronJob", plain(enforce("baseline"), cron), /type hostPath/],
  ["privileged", plain(enforce("privileged"), hostPort)],
  ["restricted", plain(enforce("restricted"), deploy("mail/a", "")), /NonRoot.*Escalation.*seccomp.*ALL/],
  ["hardened", plain(enforce("restricted"), hardened)],
  ["latest version", plain(enforce("baseline"), probe), /host=db/],
  ["pinned version", plain(enforce("baseline", "v1.33"), probe)],
  ["unknown distribution", flux(hostPort)],
  ["Talos default", talos, /^warning.*Talos enforces baseline/],
  ["Talos default removed", { ...talos, "patch.yaml": "cluster: {apiServer: {admissionControl: []}}" }],
])("pod-security: %s", (one) => expectFinding("pod-security", one));

const backend = (name: string, port: number) =>
  service("mail/web", "ports: [{port: 80, targetPort: 3000}]") +
  ingress(
    "mail/web",
    `ingressClassName: ${name}, defaultBackend: {service: {name: web, port: {number: ${port}}}}`,
  );
const lan = define("networking.k8s.io/v1", "IngressClass")("lan", "controller: k8s.io/ingress-nginx");
test.for<Case>([
  ["targetPort with ingress-nginx", plain(lan, backend("lan", 3000)), /^warning/],
  ["targetPort with Traefik", plain(lan, backend("traefik", 3000)), /^critical/],
  ["another port with ingress-nginx", plain(backend("nginx", 3001)), /^critical/],
])("ingress-port: %s", (one) => expectFinding("ingress-port", one));
