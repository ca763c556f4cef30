import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { volumePath } from "../../../src/manifests/platform/storage/layout.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { Applications, type Data } from "../../e2e/data/applications.ts";
import { useCluster } from "../scenario.ts";
import { ADOPTION, backUp, data, EVERYTHING, FILE_CLAIMS, NAMES, readClaim } from "./cluster.ts";

const CLAIMS = [...FILE_CLAIMS, "db/pg-1", "db/pg-1-wal", "db/pg-2", "db/pg-2-wal"].toSorted();

describe.skipIf(!canRunLab)("the first backups of every kind of volume", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);
  let saved: Data;

  const readStates = async () => {
    const { volumes } = await castle.ask(documents.CastleVolumes, "volumes");
    return Object.fromEntries(volumes.map(({ claim, protection }) => [claim, protection]));
  };
  const readSavedState = (name: string) => {
    const path = `${volumePath({ namespace: "apps", name })}/state`;
    return castle.run("volumes", "restic", "--", "dump", `--tag=claim=apps/${name}`, "latest", path);
  };
  const move = (from: string, to: string) =>
    apps.runOnWorkers(`if [ -e ${from} ]; then mv -T ${from} ${to}; fi`);

  it("backs up and verifies every claim with the selection that adopt wrote", async () => {
    const adoption = await readFile(join(castle.folder, ADOPTION), "utf8");
    for (const claim of CLAIMS) expect(adoption).toContain(claim);
    expect(Object.values(await readStates())).not.toContain("backed-up");
    const verified = await backUp(castle, "verify", "--new");
    const { volumes, proof } = verified.backup;
    ({ saved } = verified);
    expect(volumes).toMatchObject({ missing: [], foreign: [] });
    const held = volumes?.held ?? [];
    expect(held.flatMap(({ claim, covers = [] }) => covers.concat(claim)).toSorted()).toEqual(CLAIMS);
    expect(held.filter(({ source }) => source?.method === "base-backup")).toHaveLength(1);
    expect(proof).toMatchObject({ proved: true, volumes: { failed: [] } });
    expect(proof?.volumes?.same).toEqual(expect.arrayContaining(held.map(({ claim }) => claim)));
    expect(await readStates()).toEqual(Object.fromEntries(CLAIMS.map((claim) => [claim, "backed-up"])));
  });

  it("stopped only the pods that ask for it, and ran the hooks", async () => {
    expect(await readSavedState("notes")).toBe("stopped");
    expect(await readSavedState("wiki")).toBe("flushed");
    expect(await readSavedState("vault")).toBe("running");
    await apps.expectData(saved);
    for (const name of NAMES) expect(await apps.shell(name, "cat state")).toBe("running");
  });

  it("distinguishes an excluded claim from an unprotected one", async () => {
    const volumes = { include: ["class:local-*", "db/*"], exclude: ["apps/wiki"] };
    await castle.editSpec(["backup"], { volumes });
    expect(await castle.run("backup")).toContain("apps/vault");
    expect(await readStates()).toMatchObject({
      "apps/photos": "backed-up",
      "apps/wiki": "excluded",
      "apps/vault": "unprotected",
    });
    expect((await castle.try("health")).stdout).toContain("apps/vault");
    await castle.editSpec(["backup"], { volumes: EVERYTHING });
  });

  it("fails only the volume whose folder is missing", async () => {
    const volume = await readClaim(castle, "photos", "volumeName");
    const folder = `/data/${volume}_apps_photos`;
    await move(folder, `${folder}.away`);
    const { exitCode, stdout } = await castle.try("backup", "-o", "json");
    await move(`${folder}.away`, folder);
    expect(exitCode).toBe(3);
    const { volumes } = documents.CastleBackup.parse(JSON.parse(stdout));
    expect(volumes?.missing).toMatchObject([{ claim: "apps/photos" }]);
    expect(volumes?.held.map(({ claim }) => claim).toSorted()).toEqual([
      "apps/notes",
      "apps/vault",
      "apps/wiki",
      "db/pg-1",
    ]);
  });
});
