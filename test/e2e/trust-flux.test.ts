import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { HandMadeCluster } from "./adopt/hand-made-cluster.ts";
import { CastleCommand, EVENTUALLY } from "./castle-command.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { APPLIED_BY, GITOPS, ONE_NODE, openGitServer, pushTree, readField } from "./own-tree.ts";

const ROOT = "kustomization/flux-system";
const PHOTOS = "namespace/photos";

describe.skipIf(!canRunLab)("a running Flux that was installed by hand", () => {
  let castle: CastleCommand;
  let uids: readonly string[];

  const readUids = () =>
    Promise.all([PHOTOS, ROOT].map((object) => readField(castle, object, "metadata.uid")));

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-own-flux");
    await castle.spec(ONE_NODE);
    await castle.run("up", "--install-tools");
    await openGitServer(castle);
    await pushTree(castle, {});
    const files = await new HandMadeCluster(castle).renderFlux();
    const apply = async (name: string) => {
      await writeFile(join(castle.folder, name), files[`clusters/home/flux-system/${name}`] ?? "");
      await castle.kubectl("apply", "--server-side", "--field-manager=flux", "-f", name);
    };
    await apply("gotk-components.yaml");
    const { username, token } = (await castle.lab()).descriptor.lan.git ?? {};
    const metadata = { name: "flux-system", namespace: "flux-system" };
    const login = { apiVersion: "v1", kind: "Secret", metadata, stringData: { username, password: token } };
    await castle.kubectl("create", "-f", await castle.file("login.json", login));
    await castle.kubectl("wait", "crd", "--all", "--for=condition=Established");
    await apply("gotk-sync.yaml");
    await castle.spec(ONE_NODE + GITOPS);
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("is not changed without the user's agreement", async () => {
    await expect.poll(async () => (uids = await readUids()), EVENTUALLY).not.toContain("");
    const { stdout } = await castle.try("up", "--install-tools", "-o", "json");
    expect(JSON.parse(stdout)).toMatchObject({ code: "lifecycle/needs-yes" });
    expect(await readField(castle, ROOT, "spec.path")).toBe("./clusters/home");
  });

  it("is taken over without deleting an object", async () => {
    await castle.run("up", "--yes");
    await expect.poll(() => readField(castle, PHOTOS, APPLIED_BY), EVENTUALLY).toMatch(/^tree-/);
    expect(await readField(castle, ROOT, "spec.path")).toBe("./castle/castle/flux-system");
    expect(await readField(castle, "deployment/kustomize-controller", APPLIED_BY)).toBe("flux-system");
    expect(await readUids()).toEqual(uids);
    expect(await readField(castle, PHOTOS, "status.phase")).toBe("Active");
    await castle.run("plan");
  });
});
