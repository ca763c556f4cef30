import { expect, it } from "vitest";
import {
  configMap,
  claim,
  createHistory,
  diffEdits,
  type Edits,
  listResources,
  release,
  SHOP,
  workload,
} from "../fixtures/flux-files.ts";

const TEMPLATE = "chart/templates/all.yaml";
const MAP = configMap("shop/till");
const MIGRATE = '{{ if .Release.IsUpgrade }}{{ fail "migrate first" }}{{ end }}';
const version = (number: string) => ({
  "chart/Chart.yaml": `{apiVersion: v2, name: till, version: ${number}}`,
});
const till = (spec = "") => ({ "shop/till.yaml": release("shop/till", "chart", spec) });
const chart = (template: string): Edits => ({
  ...SHOP,
  ...till(),
  ...version("1.0.0"),
  [TEMPLATE]: template,
});
const ARGO = `{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: till, namespace: argocd},
  spec: {project: default, source: {repoURL: "https://git.example.org/a", path: chart}, destination: {namespace: shop}}}`;

it.for<readonly [string, readonly Edits[], number, RegExp]>([
  [
    "refuses an upgrade",
    [chart(MAP), { [TEMPLATE]: MAP + MIGRATE }],
    3,
    /✗ HelmRelease shop\/till: .*migrate first/,
  ],
  ["does so for other values", [chart(MAP + MIGRATE), till("values: {a: b}")], 3, /migrate first/],
  ["is new", [SHOP, chart(MAP + MIGRATE)], 0, /ConfigMap shop\/till: added/],
  ["is installed again", [chart(MAP + MIGRATE), till("releaseName: other")], 0, /no data loss/],
  [
    "is in Argo CD",
    [
      { "app.yaml": ARGO, ...version("1.0.0"), [TEMPLATE]: MAP },
      { [TEMPLATE]: `${configMap("shop/b")}${MIGRATE}` },
    ],
    0,
    /ConfigMap shop\/b: added/,
  ],
  [
    "looks up its old password",
    [chart(MAP), { [TEMPLATE]: `${MAP}{{ if not (lookup "v1" "Secret" "shop" "a") }}${MIGRATE}{{ end }}` }],
    0,
    /an upgrade may fail/,
  ],
  [
    "refuses an upgrade, and uses lookup elsewhere",
    [
      chart(MAP),
      { [TEMPLATE]: MAP + MIGRATE, "chart/templates/b.yaml": '{{ $_ := lookup "v1" "Secret" "shop" "a" }}' },
    ],
    3,
    /✗ HelmRelease shop\/till: .*migrate first/,
  ],
  [
    "requires a key that is removed",
    [
      chart(
        workload("shop/till", {
          container: "env: [{name: A, valueFrom: {configMapKeyRef: {name: settings, key: color}}}]",
        }),
      ),
      { "shop/settings.yaml": configMap("shop/settings", "colour: red") },
    ],
    3,
    /Deployment shop\/till: this change deletes the key color/,
  ],
  [
    "requires a ServiceAccount that is removed",
    [
      {
        ...chart(workload("shop/till", { pod: "serviceAccountName: till" })),
        "shop/a.yaml": "{apiVersion: v1, kind: ServiceAccount, metadata: {name: till, namespace: shop}}",
      },
      { "shop/a.yaml": undefined },
    ],
    3,
    /Deployment shop\/till: this change deletes ServiceAccount/,
  ],
  [
    "changes only its version label in Argo CD",
    [
      {
        "app.yaml": ARGO,
        ...version("1.0.0"),
        [TEMPLATE]: ["a", "b"]
          .map((name) =>
            configMap(`shop/${name}`, "", "labels: {app.kubernetes.io/version: '{{ .Chart.Version }}'}"),
          )
          .join(""),
      },
      version("1.1.0"),
    ],
    0,
    /2 objects: changed only labels/,
  ],
  [
    "drops a claim only in an upgrade",
    [
      chart(MAP + claim("shop/a")),
      { [TEMPLATE]: `${MAP}{{ if .Release.IsInstall }}\n${claim("shop/a")}{{ end }}` },
    ],
    3,
    /shop\/a: deleted/,
  ],
  [
    "is repaired without the claim of its last working version",
    [chart(MAP + claim("shop/a")), { [TEMPLATE]: '{{ fail "no" }}' }, { [TEMPLATE]: MAP }],
    3,
    /shop\/a: deleted/,
  ],
  [
    "requires a ConfigMap that is removed",
    [
      chart(workload("shop/till", { container: "envFrom: [{configMapRef: {name: settings}}]" })),
      { "shop/settings.yaml": undefined },
    ],
    3,
    /Deployment shop\/till: this change deletes ConfigMap shop\/settings/,
  ],
  [
    "changes only labels",
    [
      chart(
        ["a", "b", "c"]
          .map((name) =>
            configMap(`shop/${name}`, "", "labels: {helm.sh/chart: 'till-{{ .Chart.Version }}'}"),
          )
          .join(""),
      ),
      version("1.1.0"),
    ],
    0,
    /Changed objects:\n· 3 objects: changed only labels: helm.sh\/chart\n\n/,
  ],
])("a chart that %s", async ([, edits, exit, pattern]) => {
  expect(await diffEdits(...edits)).toEqual({ exit, stdout: expect.stringMatching(pattern) });
});

it.for<readonly [string, string, Edits?]>([
  ["# {{ tpl .Values.config . }}", "nil pointer"],
  ["# {{ tpl .Values.broken . }}", "error calling tpl"],
  ["{{ range .Values.word }}{{ end }}", "range can't iterate"],
  ['{{ fail (printf "bad word %q" .Values.word) }}', "bad word"],
  ['{{ fail (printf "bad word %s" (.Values.config | fromYaml).word) }}', "bad word"],
  ['{{ fail (printf "bad word %s" .Values.own) }}', "bad word", { "chart/values.yaml": "own: walrus-own" }],
  ['{{ fail (printf "bad login %s" (urlParse .Values.url).userinfo) }}', "bad login"],
  ['{{ fail (printf "bad token %s" (.Values.json | fromJson).token) }}', "bad token"],
  ['{{ fail (printf "bad values %v %s" .Values.long (toJson .Values.tag)) }}', "bad values"],
  ["", "/pin': maximum", { "chart/values.schema.json": '{"properties": {"pin": {"maximum": 5}}}' }],
])("Helm's error for %s has its cause, and no value", async ([template, cause, more]) => {
  const config = JSON.stringify('word: walrus42\ntitle: "{{ .Labels.name }}"');
  const others = `url: "db://app:walrus@db", json: '{"token":"walrus"}', long: 91827364, tag: "<walruses>"`;
  const values = `values: {${others}, word: walrus-word, pin: 918273, broken: "walrus{{ if }}", config: ${config}}`;
  const { edit, run } = createHistory({ ...chart(MAP), ...till(values) });
  edit({ [TEMPLATE]: MAP + template, ...more });
  for (const { stdout, exit } of [await run("diff", "-o", "json"), await run("doctor", ".")]) {
    expect(stdout).toContain(cause);
    expect(stdout).not.toMatch(/walrus|9\.?18,?273/);
    expect(exit).toBe(3);
  }
});

it.runIf(process.platform === "linux")("limits the memory of kustomize", async () => {
  const aliases = Array.from(
    { length: 9 },
    (_, at) => `a${at + 1}: &a${at + 1} [${Array(9).fill(`*a${at}`).join()}]`,
  );
  const patch = JSON.stringify(`${configMap("shop/settings")}a0: &a0 [x]\n${aliases.join("\n")}`);
  const { stdout, exit } = await diffEdits(SHOP, {
    "shop/kustomization.yaml": `${listResources("settings.yaml")}patches: [{patch: ${patch}}]`,
  });
  expect(stdout).toContain("needs more than 1 GiB of memory");
  expect(exit).toBe(3);
});

const list = (...paths: string[]) => ({
  "shop/kustomization.yaml": listResources("settings.yaml", ...paths),
});

it("does not count values that protect a claim if their Kustomization has not built since", async () => {
  const annotations = "name: orders, annotations: {{ toJson .Values.annotations }}";
  expect(
    await diffEdits(
      { ...chart(claim("shop/orders").replace("name: orders", `${annotations} `)), ...list("till.yaml") },
      list("till.yaml", "typo.yaml"),
      till("values: {annotations: {helm.sh/resource-policy: keep}}"),
      { ...list(), "shop/till.yaml": undefined },
    ),
  ).toEqual({ exit: 3, stdout: expect.stringContaining("PersistentVolumeClaim shop/orders: deleted") });
});
