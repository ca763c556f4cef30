import { describe, expect, it } from "vitest";
import { savedClaimShape } from "../../../../formats/backup/contents.ts";
import { protectFromPruning } from "./argo.ts";

const INSTANCE = { "app.kubernetes.io/instance": "photos" };
const TRACKED = { "argocd.argoproj.io/tracking-id": "photos:/PersistentVolumeClaim:family/data" };
const OPTIONS = "argocd.argoproj.io/sync-options";

function protect(metadata: object, namespace = {}) {
  const claim = { metadata: { namespace: "family", name: "data", ...metadata }, spec: {} };
  return protectFromPruning(savedClaimShape.parse({ claim, namespace }));
}

describe("a claim that is created before Argo CD's first sync", () => {
  it.each([
    { labels: INSTANCE, annotations: TRACKED },
    { labels: { ...INSTANCE, "argocd.argoproj.io/instance": "photos" } },
  ])("and its namespace belong to no application (%#)", (marks) => {
    const { claim, namespace } = protect(marks, marks);
    expect([claim.metadata.labels, claim.metadata.annotations]).toEqual([INSTANCE, {}]);
    expect(namespace).toEqual({ labels: {}, annotations: {} });
  });

  it("is not pruned for the label that it has from its StatefulSet, also after a second rebuild", () => {
    const once = protect({ labels: INSTANCE, annotations: { [OPTIONS]: "Delete=false" } });
    expect(once.claim.metadata).toMatchObject({
      labels: INSTANCE,
      annotations: { [OPTIONS]: "Prune=false,Delete=false" },
    });
    expect(protectFromPruning(once)).toEqual(once);
  });

  it.each([
    { labels: { app: "photos" }, annotations: {} },
    { labels: INSTANCE, annotations: { "meta.helm.sh/release-name": "photos" } },
  ])("is unchanged if Argo CD has not applied it (%#)", (metadata) => {
    expect(protect(metadata).claim.metadata).toMatchObject(metadata);
    expect(protect(metadata).claim.metadata.annotations).not.toHaveProperty([OPTIONS]);
  });

  it("keeps the owner's own option, which castle must not remove later", () => {
    const annotations = { [OPTIONS]: "Prune=false" };
    expect(protect({ labels: INSTANCE, annotations }).claim.metadata.annotations).toEqual(annotations);
  });
});
