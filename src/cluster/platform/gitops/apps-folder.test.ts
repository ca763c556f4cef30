import { expect, it } from "vitest";
import { assertAppsKept, isAppsFolderTaken } from "./apps-folder.ts";

const gitops = { branch: "main", path: "home" };
const WRITTEN = ["home/castle/.castle.json", "home/overrides/sites/kustomization.yaml"];
const ACTIVE = [...WRITTEN, "home/castle/castle-apps/folders.yaml"];
const WIKI = "home/apps/wiki/all.yaml";

it.each([
  ["prepared before the first up", [WIKI, "home/apps/README.md"], false],
  ["one Kustomize tree", [WIKI, "home/apps/kustomization.yaml"], true],
  ["a chart of the user's", ["home/apps/Chart.yaml", "home/apps/templates/wiki.yaml"], true],
  ["used beside an older castle", [...WRITTEN, WIKI], true],
  ["absent beside an older castle", WRITTEN, false],
  ["restored in a new lab", [...WRITTEN.slice(1), WIKI, "home/apps/Chart.yaml"], false],
  ["active, with its Chart.yaml deleted", [...ACTIVE, WIKI], false],
])("isAppsFolderTaken classifies an apps folder that is %s", (_, paths, isTaken) => {
  expect(isAppsFolderTaken(gitops, paths)).toBe(isTaken);
  expect(isAppsFolderTaken({ ...gitops, apps: ["home/apps/*"] }, paths)).toBe(false);
});

it.each([[["wiki"]], [undefined]])(
  "refuses to turn the folder off when the cluster reports %j",
  async (running) => {
    const paths = [...ACTIVE, WIKI, "home/apps/charts/web/Chart.yaml"];
    await expect(
      assertAppsKept({ ...gitops, apps: ["tree"] }, paths, async () => running),
    ).rejects.toMatchObject({
      code: "platform/apps-dropped",
      details: { apps: ["wiki"] },
      hint: expect.stringContaining("add home/apps/* to gitops.apps"),
    });
  },
);

it("refuses a new repository that lacks a running application", async () => {
  await expect(assertAppsKept(gitops, [WIKI], async () => ["wiki", "shop"])).rejects.toMatchObject({
    details: { apps: ["shop"] },
  });
  await expect(assertAppsKept(gitops, [WIKI], async () => ["wiki"])).resolves.toBeUndefined();
});

it("lets the user delete a folder, and turn an empty one off", async () => {
  await expect(assertAppsKept(gitops, ACTIVE, async () => ["wiki"])).resolves.toBeUndefined();
  await expect(assertAppsKept({ ...gitops, apps: [] }, ACTIVE, async () => [])).resolves.toBeUndefined();
});
