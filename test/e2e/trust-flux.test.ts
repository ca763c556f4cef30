import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { ManifestsClone } from "./manifests-clone.ts";
import { stopAfterFailure } from "./one-castle.ts";

const NODES = "nodes: { controlPlanes: { count: 1, workloads: true }, workers: { count: 0 } }\n";
/** As `flux bootstrap --path clusters/home` creates it. */
const OWN_ROOT = {
  apiVersion: "kustomize.toolkit.fluxcd.io/v1",
  kind: "Kustomization",
  metadata: { name: "flux-system", namespace: "flux-system" },
  spec: {
    interval: "5s",
    path: "./clusters/home",
    prune: true,
    sourceRef: { kind: "GitRepository", name: "flux-system" },
  },
};

describe.skipIf(!canRunLab)("a cluster whose Flux has a root of the user's own", () => {
  let castle: CastleCommand;
  let uid: string;

  const kubectl = (...args: string[]) => castle.kubectl("-n", "flux-system", ...args);
  const readNamespace = (field: string) =>
    kubectl("get", "namespace/photos", "--ignore-not-found", `-o=jsonpath={.metadata.${field}}`);

  /** The commands in docs/gitops.md. */
  async function releaseRoot(): Promise<void> {
    await kubectl(
      "patch",
      "kustomization/flux-system",
      "--type=merge",
      '-p={"spec":{"suspend":true,"prune":false}}',
    );
    await kubectl("delete", "kustomization/flux-system");
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-own-flux");
    await castle.spec(`${NODES}gitops: { path: castle }\n`);
    await castle.run("up", "--install-tools");
    const clone = await ManifestsClone.open(castle);
    await clone.push(
      "clusters/home/photos.yaml",
      "{ apiVersion: v1, kind: Namespace, metadata: { name: photos } }\n",
    );
    await releaseRoot();
    await kubectl("create", "-f", await castle.file("root.json", OWN_ROOT));
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("is refused, even with --yes, and keeps its applications", async () => {
    await expect.poll(async () => (uid = await readNamespace("uid")), EVENTUALLY).not.toBe("");
    await castle.spec(`${NODES}gitops: { path: castle, apps: [clusters/home] }\n`);
    const { stdout } = await castle.try("up", "--yes", "-o", "json");
    expect(JSON.parse(stdout)).toMatchObject({ code: "gitops/foreign-flux" });
    expect(await kubectl("get", "kustomization/flux-system", "-o=jsonpath={.spec.path}")).toBe(
      "./clusters/home",
    );
  });

  it("is taken over as documented, without deleting them", async () => {
    await releaseRoot();
    await castle.run("up");
    const readOwner = () => readNamespace(String.raw`labels.kustomize\.toolkit\.fluxcd\.io/name`);
    await expect.poll(readOwner, EVENTUALLY).not.toBe("flux-system");
    expect([await readNamespace("uid"), await readNamespace("deletionTimestamp")]).toEqual([uid, ""]);
  });
});
