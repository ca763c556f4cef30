import { expect, it } from "vitest";
import {
  APPLICATION,
  buildChange,
  KUSTOMIZATION,
  RELEASE,
  writeClaim,
  writeJob,
  writeWorkload,
} from "../../../../test/fixtures/diff-updates.ts";
import { findRefusals } from "./refused.ts";

const claim = (...parts: string[]) => `v1/PersistentVolumeClaim ${writeClaim(...parts)}`;
const SHRUNK = claim("", "«2|1»Gi");
const JOB = writeJob("args: [«a|b»]");
const annotate = (object: string, annotation: string) =>
  `${object}, metadata: {annotations: {${annotation}}}`;
const IGNORE = "ignoreDifferences: [{kind: PersistentVolumeClaim, jsonPointers: [/spec/resources]}]";
const RESPECT = "syncPolicy: {syncOptions: [RespectIgnoreDifferences=true]}";
const SET = writeWorkload("StatefulSet", { spec: `volumeClaimTemplates: [{${writeClaim("", "«1|2»Gi")}}]` });

it.each([
  [SHRUNK, `${KUSTOMIZATION} spec: {force: true}`],
  [annotate(SHRUNK, "kustomize.toolkit.fluxcd.io/force: Enabled"), KUSTOMIZATION],
  [annotate(SHRUNK, "kustomize.toolkit.fluxcd.io/ssa: IfNotPresent"), KUSTOMIZATION],
  [annotate(JOB, 'argocd.argoproj.io/sync-options: "Force=true,Replace=true"'), APPLICATION],
  [annotate(JOB, "argocd.argoproj.io/hook: PreSync"), APPLICATION],
  [SHRUNK, `${APPLICATION} spec: {${IGNORE}, ${RESPECT}}`],
  [
    SET,
    `${APPLICATION} spec: {ignoreDifferences: [{kind: StatefulSet, jqPathExpressions: [".spec.volumeClaimTemplates[]?.spec.resources"]}], ${RESPECT}}`,
  ],
  [writeJob("args: [«a|b»]", "ttlSecondsAfterFinished: 60"), KUSTOMIZATION],
  [`${JOB}, metadata: {name: migrate-1}`, RELEASE],
  [claim('storageClassName: "«fast|${CLASS}»"', '"«2Gi|${SIZE}»"'), KUSTOMIZATION],
  [claim("«|storageClassName: fast»", "«1|2»Gi"), KUSTOMIZATION],
  ['v1/Secret immutable: true, type: "ENC[«a|b»]", data: {a: "ENC[«a|b»]"}', KUSTOMIZATION],
  ["example.com/v1/Service spec: {«|clusterIP: None»}", KUSTOMIZATION],
])("accepts %s from %s", (object, owner) => {
  expect(findRefusals(buildChange([object], owner))).toEqual([]);
});

it.each([
  [SHRUNK, `${RELEASE} spec: {upgrade: {force: true}}`, "even with upgrade.force"],
  [SHRUNK, `${APPLICATION} spec: {${IGNORE}, syncPolicy: {syncOptions: [Replace=true]}}`, "cannot shrink"],
  [claim('storageClassName: ""', "«1|2»Gi"), `${KUSTOMIZATION} spec: {force: true}`, "cannot be expanded"],
  [annotate(JOB, "helm.sh/hook: pre-upgrade"), KUSTOMIZATION, "spec.template"],
  [writeJob("args: [«a|b»]", "«|ttlSecondsAfterFinished: 60»"), KUSTOMIZATION, "spec.template"],
  ['v1/PersistentVolume spec: {nfs: {path: "${ROOT}/«a|b»"}}', KUSTOMIZATION, "spec.nfs.path"],
  ["v1/Secret immutable: true, stringData: {a: hunter«1|2»}", KUSTOMIZATION, "data cannot change"],
])("refuses %s from %s", (object, owner, message) => {
  const problems = findRefusals(buildChange([object], owner));
  expect(problems).toMatchObject([{ message: expect.stringContaining(message) }]);
  expect(JSON.stringify(problems)).not.toContain("hunter");
});

it.each([
  [SHRUNK, "old", 1],
  [SHRUNK, "new", 0],
  [annotate(SHRUNK, "helm.sh/resource-policy: keep"), "new", 1],
])("follows %s into a release of the chart %s", (object, chartName, count) => {
  const { before, after } = buildChange([object], RELEASE);
  const release = {
    name: "a",
    namespace: "a",
    storageNamespace: "a",
    chart: "a",
    chartName: "old",
    version: "1",
    key: "",
    secrets: [],
  };
  const change = {
    before: before.map((owner) => ({ ...owner, release })),
    after: after.map((owner) => ({ ...owner, release: { ...release, chartName } })),
  };
  expect(findRefusals(change)).toHaveLength(count);
});

it("refuses a class that is not the default, even if the default is unknown", () => {
  const objects = [claim("«|storageClassName: app»"), "storage.k8s.io/v1/StorageClass"];
  expect(findRefusals(buildChange(objects))).toHaveLength(1);
});
