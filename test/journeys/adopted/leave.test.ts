import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { documents } from "../../../src/cli/documents.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { REGISTRY_PASSWORD } from "../../e2e/adopt/hand-made-cluster.ts";
import { useCluster } from "../scenario.ts";
import { adopted, ASH, OAK, PhotosCluster } from "./cluster.ts";

describe.skipIf(!canRunLab)("an adopted cluster", () => {
  const castle = useCluster(adopted);
  const cluster = new PhotosCluster(castle);

  it("is left running, with everything that talosctl needs and without castle's tags", async () => {
    const state = await cluster.readState(["-n", "photos"]);
    const { folder, files } = await castle.ask(documents.CastleLeft, "leave");
    for (const file of files) expect((await stat(join(folder, file))).mode % 0o100).toBe(0);
    expect(await cluster.readOptions(OAK)).toMatchObject({ tags: "kubernetes" });
    const [endpoint] = parse(await readFile(cluster.talosconfig, "utf8")).contexts[castle.name].endpoints;
    const handed = ["--talosconfig", join(folder, "talosconfig"), "-e", endpoint, "-n", ASH.address];
    expect(await cluster.talosctl(...handed, "get", "hostname")).toContain("home.example");
    expect(await readFile(join(folder, "nodes", "ash.yaml"), "utf8")).toContain("room: attic");
    for (const command of ["down", "reset"])
      expect((await castle.try(command, "--yes")).stderr).toContain("lifecycle/handed-over");
    expect(await cluster.readState(["-n", "photos"])).toEqual(state);
    expect(castle.outputs.join()).not.toContain(REGISTRY_PASSWORD);
  });

  it("returns to its castle.yaml, with the nodes that castle has created since", async () => {
    expect(await castle.ask(documents.CastleAdopted, "adopt")).toMatchObject({ done: true });
    expect(await cluster.readOptions(OAK)).toMatchObject({ tags: expect.stringContaining("castle.adopted") });
    const { stdout } = await castle.try("down", "--dry-run", "-o", "json");
    expect(JSON.parse(stdout).machines).toHaveLength(4);
  });
});
