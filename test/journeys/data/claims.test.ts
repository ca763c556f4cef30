import { beforeAll, describe, expect, it } from "vitest";
import { buildReader } from "../../fixtures/data/workloads.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { EVENTUALLY } from "../../e2e/castle-command.ts";
import { Applications, type Data } from "../../e2e/data/applications.ts";
import { useCluster } from "../scenario.ts";
import { backUp, data, FILE_CLAIMS, NAMES, readClaim } from "./cluster.ts";

describe.skipIf(!canRunLab)("castle volumes restore", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);
  let saved: Data;

  beforeAll(async () => {
    ({ saved } = await backUp(castle));
  });

  it("restores single claims, but only with --yes", async () => {
    const row = await apps.change();
    const changed = await apps.listFiles("photos");
    expect((await castle.try("volumes", "restore", "apps/photos")).stderr).toContain("--yes");
    expect(await apps.listFiles("photos")).toBe(changed);
    const former = await readClaim(castle, "wiki", "volumeName");
    for (const claim of FILE_CLAIMS)
      await castle.run(
        "volumes",
        "restore",
        claim,
        "--yes",
        ...(claim === "apps/wiki" ? ["--class=loop"] : []),
      );
    expect(await readClaim(castle, "wiki", "volumeName")).not.toBe(former);
    expect(await castle.kubectl("get", `pv/${former}`)).toContain("Released");
    await castle.kubectl("delete", `pv/${former}`);
    await apps.expectData({ ...saved, rows: [row] });
  });

  it("restores only the database", async () => {
    const row = await apps.change();
    const { files } = await apps.read();
    await castle.run("volumes", "restore", "db/pg-1", "--yes");
    await apps.expectData({ ...saved, files });
    expect(await apps.query("select id from rows")).not.toContain(row);
  });

  it.each([
    { name: "copy", storageClass: "local-path", flags: [], policy: "Delete" },
    { name: "moved", storageClass: "loop", flags: ["--class=loop"], policy: "Retain" },
  ])(
    "restores a claim under another name into $storageClass",
    async ({ name, storageClass, flags, policy }) => {
      const original = await apps.listFiles("photos");
      await castle.run("volumes", "restore", "apps/photos", `--as=apps/${name}`, ...flags, "--yes");
      expect(await readClaim(castle, name, "storageClassName")).toBe(storageClass);
      await castle.kubectl("apply", "-f", await castle.file("reader.json", buildReader(name)));
      expect(await apps.listFiles(name)).toBe(saved.files["photos"]);
      expect(await apps.listFiles("photos")).toBe(original);
      const volume = await readClaim(castle, name, "volumeName");
      const field = "persistentVolumeReclaimPolicy";
      expect(await castle.kubectl("get", `pv/${volume}`, `-o=jsonpath={.spec.${field}}`)).toBe(policy);
      await castle.kubectl("patch", `pv/${volume}`, "-p", JSON.stringify({ spec: { [field]: "Delete" } }));
      await castle.kubectl("-n", "apps", "delete", `deployment/${name}`, `pvc/${name}`);
      await expect.poll(() => castle.kubectl("get", "pv"), EVENTUALLY).not.toContain(volume);
    },
  );
});
