import { expect, onTestFinished, test, vi } from "vitest";
import { refusal, StubApi } from "../../../test/fixtures/stub-api.ts";
import { selectManifests } from "./select-manifests.ts";

const MANAGERS: Readonly<Record<string, string>> = {
  edited: "kubectl-edit",
  coredns: "kustomize-controller",
  cilium: "helm-controller",
  argo: "argocd-controller",
  inline: "kube-controller-manager",
  install: "talos",
};
const object = (name: string, kind = "ConfigMap") => ({ apiVersion: "v1", kind, metadata: { name } });

test("an upgrade skips manifests that Git has taken over or deleted, and does not rerun Jobs", async () => {
  const stub = await StubApi.open((_method, path) => {
    const resources = ["ConfigMap", "Job"].map((kind) => ({ kind, name: `${kind}s`, namespaced: true }));
    if (path === "/api/v1") return { body: { resources } };
    const manager = MANAGERS[path.split("/").at(-1) ?? ""];
    if (manager === undefined) return refusal(404, "not found");
    return { body: { metadata: { managedFields: [{ manager: "talos" }, { manager }] } } };
  });
  onTestFinished(() => stub.close());
  const report = vi.fn<() => void>();
  const selected = await selectManifests({ signal: new AbortController().signal, report }, stub.api, {
    own: ["new", "edited", "coredns"].map((name) => object(name)),
    extra: [
      ...["cilium", "argo", "inline", "deleted"].map((name) => object(name)),
      object("install", "Job"),
      object("pool", "Removed"),
    ],
  });
  expect(selected.map(({ metadata }) => metadata.name)).toEqual(["new", "edited", "inline"]);
  expect(report.mock.calls).toMatchObject([
    [{ message: expect.stringContaining("coredns is not upgraded") }],
  ]);
});
