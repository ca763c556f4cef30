import { test } from "vitest";
import { type Case, define, expectFinding, plain } from "../../../../test/fixtures/doctor-cases.ts";

const enforce = (level: string) =>
  define("v1", "Namespace")("mail", "", `labels: {pod-security.kubernetes.io/enforce: ${level}}`);
const release = define("helm.toolkit.fluxcd.io/v2", "HelmRelease");
const oci = define("source.toolkit.fluxcd.io/v1", "OCIRepository");
const chartRef = "chartRef: {kind: OCIRepository, name: smtp}";
const chart = (name: string, spec = "") => release("mail/store", `chart: {spec: {chart: ${name}}}, ${spec}`);
const argoChart = (policy: string) =>
  define("argoproj.io/v1alpha1", "Application")(
    "argocd/store",
    `source: {chart: longhorn}, destination: {namespace: mail}, syncPolicy: {syncOptions: [CreateNamespace=true], ${policy}}`,
  );
const spec = (rest = "") => ({ "castle.yaml": `{castle: home, hypervisor: none, ${rest}}` });
test.for<Case>([
  [
    "by name",
    plain(enforce("restricted"), chart("csi-driver-nfs")),
    /^critical.*needs.*"privileged".*"restricted"/,
  ],
  ["allowed", plain(enforce("privileged"), chart("longhorn"))],
  ["unknown", plain(enforce("baseline"), chart("longhorn-extras"))],
  [
    "from an OCI registry",
    plain(
      enforce("baseline"),
      release("mail/store", chartRef),
      oci("mail/smtp", "url: oci://example.org/charts/longhorn"),
    ),
    /^critical/,
  ],
  ["in another namespace", plain(enforce("baseline"), chart("longhorn", "targetNamespace: kube-system"))],
  ["with a switch", plain(enforce("baseline"), chart("metallb")), /^warning.*speaker.enabled/],
  ["switched off", plain(enforce("baseline"), chart("metallb", "values: {speaker: {enabled: false}}"))],
  [
    "in a kustomization",
    {
      ...plain(enforce("baseline")),
      "kustomization.yaml": "{resources: [all.yaml], helmCharts: [{name: longhorn, namespace: mail}]}",
    },
    /^critical/,
  ],
  ["in a namespace that Argo CD creates", { ...spec(), ...plain(argoChart("")) }, /^warning.*Talos enforces/],
  [
    "in a namespace that Argo CD labels",
    {
      ...spec(),
      ...plain(
        argoChart("managedNamespaceMetadata: {labels: {pod-security.kubernetes.io/enforce: privileged}}"),
      ),
    },
  ],
])("pod-security of a chart: %s", (one) => expectFinding("pod-security", one));

const longhorn = plain(chart("longhorn"));
test.for<Case>([
  [
    "one missing",
    { ...longhorn, ...spec("talos: {extensions: [siderolabs/util-linux-tools]}") },
    /^warning it needs siderolabs.iscsi-tools on/,
  ],
  [
    "in a pool",
    {
      ...longhorn,
      ...spec("nodes: {workers: {extensions: [siderolabs/iscsi-tools, siderolabs/util-linux-tools]}}"),
    },
  ],
  ["adopted nodes", { ...longhorn, ...spec("adopted: {nodes: {}}") }],
  ["no castle.yaml", longhorn],
])("missing-extension: %s", (one) => expectFinding("missing-extension", one));
