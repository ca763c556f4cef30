import { expect, it } from "vitest";
import { type Additions, listMistakes } from "../../../test/fixtures/mistakes.ts";

const document = (fields: string, name = "PodSecurity") =>
  `{ apiVersion: v1alpha1, kind: KubeAdmissionControlConfig, name: ${name}, configuration: { ${fields} } }`;
const section = (fields: string, more = "") =>
  `{ cluster: { apiServer: { ${more} admissionControl: [{ name: PodSecurity, configuration: { ${fields} } }] } } }`;
const replace = (path: string, value: string) =>
  `[{ op: replace, path: /cluster/apiServer/admissionControl/0/configuration/${path}, value: ${value} }]`;

it.each<[string, RegExp]>([
  [
    document("defaults: { enforce: Privileged }"),
    /^error: .*defaults\.enforce .*privileged, baseline, or restricted/,
  ],
  [section("defaults: { warn-version: '1.34' }"), /^error: .*such as v1\.34/],
  [section("defaults: { enforceVersion: latest }"), /^error: .*did you mean enforce-version\?/],
  [document("exemptions: { namespace: [rook] }"), /^error: .*did you mean namespaces\?/],
  [document("exemptions: { namespaces: ['rook-*'] }"), /^error: .*without wildcards/],
  [section("namespaces: [rook]"), /^error: .*the fields here are .*exemptions/],
  [replace("defaults/audit", "off"), /^warning: .*defaults\.audit/],
])("reports %s", (patches, expected) => {
  expect(listMistakes({ patches })).toEqual([expect.stringMatching(expected)]);
});

it.each<Additions>([
  {
    patches: document(
      "exemptions: { namespaces: [kube-system, rook], usernames: ['system:ci'], runtimeClasses: [] }",
    ),
  },
  {
    patches: section(
      "kind: PodSecurityConfiguration, defaults: { enforce: privileged, audit-version: v1.30 }",
    ),
  },
  { patches: `${section("defaults: { enforce: none }")}, ${document("defaults: { enforce: baseline }")}` },
  { patches: `${section("defaults: { enforce: none }")}, ${replace("defaults/enforce", "baseline")}` },
  {
    patches: section("defaults: { enforce: none }", "extraArgs: { disable-admission-plugins: PodSecurity },"),
  },
  { patches: document("limits: [{ type: Server }]", "EventRateLimit") },
])("accepts %j", (additions) => {
  expect(listMistakes(additions)).toEqual([]);
});
