import { randomBytes } from "node:crypto";
import { expect, it } from "vitest";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";
import { ManifestsClone } from "../manifests-clone.ts";

/** Has to be listed in `gitops.apps`. */
export const TREE = "clusters/old";

const DEFINITION = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: databases.example.com }
spec:
  group: example.com
  scope: Cluster
  names: { kind: Database, plural: databases }
  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }]
`;

const renderDatabase = (name: string) =>
  `apiVersion: example.com/v1\nkind: Database\nmetadata: { name: ${name} }\n`;

const renderKustomization = (name: string, path: string) => `apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: { name: ${name}, namespace: flux-system }
spec:
  { path: ./${path}, interval: 10m, retryInterval: 5s, prune: true, sourceRef: { kind: GitRepository, name: flux-system } }
`;

export async function expectFoldersApplied(castle: CastleCommand): Promise<void> {
  const read = () =>
    castle.try("kubectl", "--", "get", "databases", "-o", "jsonpath={.items[*].metadata.name}");
  await expect.poll(read, EVENTUALLY).toMatchObject({ stdout: "in-folder in-tree" });
}

/** Leaves its healthy applications deployed. */
export function testFolders(getCastle: () => CastleCommand): void {
  it("deploys pushed folders and a bootstrapped tree, and lets none take over the platform", async () => {
    const castle = getCastle();
    const apps = `clusters/${castle.name}/apps`;
    const manifests = await ManifestsClone.open(castle);
    await manifests.pushFiles({
      [`${apps}/My_Database/database.yml`]: `\uFEFF${renderDatabase("in-folder").replaceAll("\n", "\r\n")}`,
      [`${apps}/operator/definition.yaml`]: DEFINITION,
      [`${apps}/same-name/all.yaml`]: renderKustomization("traefik", "old-apps"),
      // More than a Helm release can store.
      [`${apps}/same-name/large.txt`]: randomBytes(1_500_000).toString("base64"),
      [`${apps}/same-namespace/all.yaml`]: "apiVersion: v1\nkind: Namespace\nmetadata: { name: traefik }\n",
      [`${TREE}/flux-system/gotk-sync.yaml`]: renderKustomization("flux-system", TREE),
      [`${TREE}/apps.yaml`]: renderKustomization("apps", "old-apps"),
      "old-apps/database.yaml": renderDatabase("in-tree"),
    });
    await expectFoldersApplied(castle);
    await expect
      .poll(async () => (await castle.try("app", "list")).stdout, EVENTUALLY)
      .toMatch(/same-name: .*rename your object[\s\S]*same-namespace: .*remove the Namespace object/);
    await manifests.pushFiles({ [`${apps}/same-name`]: undefined, [`${apps}/same-namespace`]: undefined });
    await castle.run("reconcile");
    expect((await castle.try("app", "list")).stdout).not.toContain("same-name");
    expect(await castle.kubectl("get", "namespace/traefik")).toContain("Active");
  });

  it("refuses to remove an operator whose definitions other applications use", async () => {
    const { stderr } = await getCastle().try("app", "remove", "operator", "--yes");
    expect(stderr).toContain("and with it the Database in-folder");
  });
}
