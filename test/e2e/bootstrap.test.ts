import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { HandMadeCluster } from "./adopt/hand-made-cluster.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { APPLIED_BY, GITOPS, ONE_NODE, openGitServer, pushTree, readField } from "./own-tree.ts";

const BOOTSTRAP = `bootstrap:
  - secret: { name: token, namespace: flux-system, stringData: { token: "\${FIRST_TOKEN}" } }
  - chart: { name: demo, path: demo, namespace: flux-system, values: { text: first } }
`;
const CHART = {
  "Chart.yaml": "{ apiVersion: v2, name: demo, version: 1.0.0 }",
  "templates/all.yaml":
    "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: demo }\ndata: { text: {{ .Values.text }} }",
};
const TOKEN = "a-token-from-the-environment";

describe.skipIf(!canRunLab)("a cluster with a bootstrap list and a tree that installs Flux", () => {
  let castle: CastleCommand;

  async function expectListInstalled(): Promise<void> {
    expect(await readField(castle, "secret/token", "data.token")).toBe(btoa(TOKEN));
    expect(await readField(castle, "configmap/demo", "data.text")).toBe("first");
  }

  async function expectTreeOwnsFlux(): Promise<void> {
    for (const object of ["namespace/photos", "deployment/kustomize-controller", "gitrepository/flux-system"])
      await expect.poll(() => readField(castle, object, APPLIED_BY), EVENTUALLY).toBe("flux-system");
    expect(await readField(castle, "kustomization/flux-system", "spec.path")).toBe("./clusters/home");
    expect(await readField(castle, "deployment/kustomize-controller", "metadata.labels")).not.toContain(
      "castle",
    );
    await castle.run("plan");
  }

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-bootstrap");
    await mkdir(join(castle.folder, "demo/templates"), { recursive: true });
    for (const [path, text] of Object.entries(CHART))
      await writeFile(join(castle.folder, "demo", path), text);
    await castle.spec(ONE_NODE + BOOTSTRAP);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("is not created while a value is missing", async () => {
    const { stdout } = await castle.try("up", "--install-tools", "-o", "json");
    expect(JSON.parse(stdout)).toMatchObject({ code: "secrets/no-value" });
  });

  it("gets the list, and then needs the environment no longer", async () => {
    castle.env["FIRST_TOKEN"] = TOKEN;
    await castle.run("up", "--install-tools");
    delete castle.env["FIRST_TOKEN"];
    await expectListInstalled();
    await castle.run("plan");
  });

  it("leaves Flux to the tree", async () => {
    await openGitServer(castle);
    await pushTree(castle, await new HandMadeCluster(castle).renderFlux());
    await castle.spec(ONE_NODE + BOOTSTRAP + GITOPS);
    await castle.run("up", "--install-tools");
    await expectTreeOwnsFlux();
  });

  it("has both again after a rebuild", async () => {
    await castle.run("rebuild", "--yes");
    await expectListInstalled();
    await expectTreeOwnsFlux();
    await expect.poll(async () => (await castle.try("health")).exitCode, EVENTUALLY).toBe(0);
    expect(await castle.run("status")).toContain("castle-sync");
    await castle.run("reconcile");
    expect(castle.outputs.join("")).not.toContain(TOKEN);
  });
});
