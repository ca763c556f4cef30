import { it } from "vitest";
import { type Case, expectReport } from "../../../test/fixtures/diff-cases.ts";
import { define } from "../../../test/fixtures/doctor-cases.ts";
import {
  app,
  configMap,
  listResources,
  namespace,
  secret,
  workload,
} from "../../../test/fixtures/flux-files.ts";

const APP = "clusters/home/shop.yaml";
const WEB = "shop/web.yaml";
const web = (fields: Parameters<typeof workload>[1]) => ({ [WEB]: workload("shop/web", fields) });
const READS = web({ container: "envFrom: [{configMapRef: {name: settings}}]" });
const RENAMES = { "shop/settings.yaml": configMap("shop/options") };
const LOGIN = web({ container: "env: [{name: A, valueFrom: {secretKeyRef: {name: login, key: word}}}]" });
const external = (target: string, more = "") => ({
  "shop/login.yaml": define("external-secrets.io/v1", "ExternalSecret")(
    "shop/login",
    `data: [{secretKey: word}], target: {name: ${target}, ${more}}`,
  ),
});
const SECRET = { ...LOGIN, "shop/login.yaml": secret("shop/login", "word: a") };
const till = (more: string) => ({
  "clusters/home/till.yaml": app("till", "till", more),
  "till/map.yaml": configMap("shop/till"),
});
const WAITS = till("dependsOn: [{name: shop}]");
const REMOTE = { "till/kustomization.yaml": listResources("map.yaml", "https://git.example.org/base") };
const RECREATE = web({ spec: "strategy: {type: Recreate}" });
const database = (size: string) => ({
  "shop/db.yaml": define("postgresql.cnpg.io/v1", "Cluster")("shop/db", `storage: {size: ${size}}`),
});
const SUBSTITUTES = {
  [APP]: app("shop", "shop", "postBuild: {substituteFrom: [{kind: Secret, name: vars}]}"),
};
const COLOR = web({
  container: "env: [{name: A, valueFrom: {configMapKeyRef: {name: settings, key: color}}}]",
});
const generate = (name: string, literal: string) => ({
  "shop/kustomization.yaml": `${listResources("web.yaml")}namespace: shop\nconfigMapGenerator: [{name: ${name}, literals: [${literal}]}]`,
});
const GENERATED = { ...COLOR, ...generate("settings", "color=red") };
const clusterWide = (apiVersion: string, kind: string, fields: string) => ({
  "shop/class.yaml": `{apiVersion: ${apiVersion}, kind: ${kind}, metadata: {name: fast}, ${fields}}`,
});
const NO_CLASS = { "shop/class.yaml": undefined };
const moveTo = (apiVersion: string) => ({ [WEB]: workload("shop/web").replace("apps/v1", apiVersion) });
const script = (text: string) => web({ container: `args: ["echo ${text}"]` });

it.for<Case>([
  [
    "a required ConfigMap is renamed",
    [READS, RENAMES],
    3,
    /Deployment shop\/web: .*ConfigMap shop\/settings/,
  ],
  [
    "an optional one",
    [web({ container: "envFrom: [{configMapRef: {name: settings, optional: true}}]" }), RENAMES],
    0,
  ],
  [
    "one that is not pruned",
    [
      {
        ...READS,
        "shop/settings.yaml": configMap(
          "shop/settings",
          "",
          "annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}",
        ),
      },
      RENAMES,
    ],
    0,
  ],
  ["one that was never in the repository", [LOGIN, RENAMES], 0],
  ["a key is removed", [SECRET, { "shop/login.yaml": secret("shop/login", "other: a") }], 3, /key word/],
  ["the last key is", [COLOR, { "shop/settings.yaml": configMap("shop/settings") }], 3, /key color/],
  [
    "a generator is renamed",
    [GENERATED, generate("options", "color=red")],
    3,
    /deletes ConfigMap shop\/settings,/,
  ],
  ["it loses a key", [GENERATED, generate("settings", "colour=red")], 3, /key color/],
  ["it gets another value", [GENERATED, generate("settings", "color=blue")], 0],
  [
    "a PriorityClass is removed",
    [
      {
        ...web({ pod: "priorityClassName: fast" }),
        ...clusterWide("scheduling.k8s.io/v1", "PriorityClass", "value: 5"),
      },
      NO_CLASS,
    ],
    3,
    /deletes PriorityClass fast/,
  ],
  [
    "a secret store is removed",
    [
      {
        "shop/login.yaml": define("external-secrets.io/v1", "ExternalSecret")(
          "shop/login",
          "secretStoreRef: {kind: ClusterSecretStore, name: fast}",
        ),
        ...clusterWide("external-secrets.io/v1", "ClusterSecretStore", "spec: {}"),
      },
      NO_CLASS,
    ],
    3,
    /deletes ClusterSecretStore fast/,
  ],
  [
    "a source loses its credentials",
    [
      {
        ...SECRET,
        [WEB]: define("source.toolkit.fluxcd.io/v1", "HelmRepository")(
          "shop/a",
          "url: 'https://a.lan', secretRef: {name: login}",
        ),
      },
      { "shop/login.yaml": undefined },
    ],
    3,
    /HelmRepository shop\/a: this change deletes Secret shop\/login/,
  ],
  [
    "a health check loses its object",
    [
      {
        ...web({}),
        [APP]: app("shop", "shop", "healthChecks: [{kind: Deployment, name: web, namespace: shop}]"),
      },
      { [WEB]: workload("shop/site") },
    ],
    3,
    /spec.healthChecks requires/,
  ],
  ["an API version is long gone", [web({}), moveTo("apps/v1beta2")], 3, /✗ Deployment shop\/web: .*v1beta2/],
  ["or has never existed", [web({}), moveTo("v1")], 3, /✗ Deployment shop\/web: .*it is in apps\/v1/],
  [
    "an operator gets an invalid image",
    [
      database("1Gi"),
      database(`1Gi}, imageName: 'a.lan/postgresql:17.1:sha256:${"a".repeat(64)}', bootstrap: {`),
    ],
    3,
    /not a valid image/,
  ],
  [
    "MariaDB shrinks",
    ["2Gi", "1Gi"].map((size) => ({
      "shop/db.yaml": define("k8s.mariadb.com/v1alpha1", "MariaDB")("shop/db", `storage: {size: ${size}}`),
    })),
    3,
    /cannot shrink/,
  ],
  ["an operator takes a Secret over", [SECRET, external("login")], 0],
  [
    "an unknown operator does",
    [SECRET, { "shop/login.yaml": define("vault.example.org/v1", "Sync")("shop/a", "into: login") }],
    0,
  ],
  [
    "an ExternalSecret gets another target",
    [{ ...LOGIN, ...external("login") }, external("other")],
    3,
    /Secret shop\/login/,
  ],
  [
    "it does not own its Secret",
    [{ ...LOGIN, ...external("login", "creationPolicy: Orphan") }, external("other")],
    0,
  ],
  [
    "a ServiceAccount is removed",
    [
      {
        ...web({ pod: "serviceAccountName: web" }),
        "shop/a.yaml": define("v1", "ServiceAccount", "secrets")("shop/web").replace("{}", "[]"),
      },
      { "shop/a.yaml": undefined },
    ],
    3,
    /ServiceAccount shop\/web/,
  ],
  ["a dependency is renamed", [WAITS, { [APP]: app("store", "shop") }], 3, /Found 1 problem/],
  [
    "also beside a remote base",
    [{ ...WAITS, ...REMOTE }, { [APP]: undefined }],
    3,
    /✗ Kustomization flux-system\/till/,
  ],
  ["a dependency has a typo", [till(""), till("dependsOn: [{name: shpo}]")], 3, /did you mean shop/],
  [
    "or a wrong namespace",
    [till(""), till("dependsOn: [{name: shop, namespace: shop}]")],
    3,
    /set namespace/,
  ],
  [
    "dependencies form a cycle",
    [WAITS, { [APP]: app("shop", "shop", "dependsOn: [{name: till}]") }],
    3,
    /circular/,
  ],
  [
    "the base already uses a dependency from elsewhere",
    [till("dependsOn: [{name: manual}]"), { [APP]: app("shop", "shop", "dependsOn: [{name: manual}]") }],
    0,
    /^(?![^]*Flux cannot)/,
  ],
  [
    "Pod Security rejects the pods",
    [
      web({}),
      {
        "clusters/home/sync.yaml":
          app("flux-system", "clusters/home") +
          namespace("shop", "pod-security.kubernetes.io/enforce: restricted"),
      },
    ],
    3,
    /✗ Deployment shop\/web: its pods are rejected/,
  ],
  [
    "Flux drops a misspelled field",
    [web({}), web({ spec: "replicaz: 2" })],
    0,
    /replicaz[^]*1 new finding of the doctor/,
  ],
  ["the strategy becomes Recreate", [web({}), RECREATE], 3, /maxSurge: 0, maxUnavailable: 1/],
  ["after only its type was set", [web({ spec: "strategy: {type: RollingUpdate}" }), RECREATE], 3],
  [
    "after its fields were set",
    [web({ spec: "strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}" }), RECREATE],
    0,
  ],
  ["with force", [{ ...web({}), [APP]: app("shop", "shop", "force: true") }, RECREATE], 0],
  ["a database shrinks", [database("2Gi"), database("1Gi")], 3, /spec.storage.size cannot shrink/],
  ["it grows", [database("2Gi"), database("3Gi")], 0],
  ["substitution starts for a script", [script("${HOME}"), SUBSTITUTES], 3, /✗ Deployment shop\/web: .*HOME/],
  ["the script is escaped with it", [script("${HOME}"), { ...SUBSTITUTES, ...script("$${HOME}") }], 0],
  ["the variable is new", [script("a"), { ...SUBSTITUTES, ...script("${HOME}") }], 0],
  ...[
    `shop:1:sha256:${"a".repeat(64)}`,
    "shop@sha256:abc",
    "example/Shop:1",
    "shop:",
    "shop:1+2",
    "https://a.lan/shop",
    " shop",
    "shop:%!s(<nil>)",
    "SHOP:1.2.3",
    `${"a".repeat(256)}:1`,
  ].map((image): Case => [`the image is ${image}`, [web({}), web({ image })], 3, /not a valid image/]),
  ...[
    `a.lan:5000/b/c__d:V1.0-x@sha256:${"a".repeat(64)}`,
    "[::1]:5000/shop",
    "shop:${TAG}",
    "IMAGE_NAME",
    "<image>",
  ].map((image): Case => [`the image is ${image}`, [web({}), web({ image })], 0]),
])("%s", (one) => expectReport(one));

const remote = (kind: string, values = "") => ({
  "shop/source.yaml": define("source.toolkit.fluxcd.io/v1", kind)(
    "shop/charts",
    "interval: 1h, url: https://example.org/other/charts, ref: {branch: main}",
  ),
  "shop/till.yaml": define("helm.toolkit.fluxcd.io/v2", "HelmRelease")(
    "shop/till",
    `interval: 1h, chart: {spec: {chart: till, sourceRef: {kind: ${kind}, name: charts}}}, values: {${values}}`,
  ),
});
const MOUNTS = remote("HelmRepository", "config: settings");
const UNKNOWN = /Not checked:[^]*HelmRelease shop\/till: .*ConfigMap shop\/settings[^]*is unknown/;

it.for<Case>([
  ["a ConfigMap that its values name is deleted", [MOUNTS, RENAMES], 0, UNKNOWN],
  ["it changes", [MOUNTS, { "shop/settings.yaml": configMap("shop/settings", "size: big") }], 0, UNKNOWN],
  ["its values name another", [remote("HelmRepository", "config: other"), RENAMES], 0, /^(?![^]*till)/],
])("a chart is not rendered, and %s", (one) => expectReport(one));

const rename = (text: string) =>
  text.replace("GitRepository, name: flux-system", "GitRepository, name: home");

it("does not take another repository's chart from this one, whatever its own source is called", () => {
  const source = define("source.toolkit.fluxcd.io/v1", "GitRepository")(
    "flux-system/home",
    "interval: 1h, url: https://example.org/me/home, ref: {branch: main}",
  );
  const base = {
    "clusters/home/sync.yaml": rename(app("flux-system", "clusters/home")) + source + namespace("shop"),
    [APP]: rename(app("shop", "shop")),
  };
  return expectReport(["", [base, remote("GitRepository")], 3, /shop\/charts, is another repository/]);
});
