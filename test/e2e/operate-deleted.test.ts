import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { readCaRotation } from "../../src/cluster/infrastructure/ca-rotation.ts";
import { known } from "../../src/spec/known.ts";
import { readCredentials } from "../../src/clients/talos/talosconfig.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand } from "./castle-command.ts";
import { loadContext } from "./next-patch.ts";

describe.skipIf(!canRunLab)("a cluster that is deleted during a rotation", () => {
  let castle: CastleCommand;
  const openStore = async () => openSecretStore(await loadContext(castle));

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-deleted");
    await castle.spec("nodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }\n");
    await castle.run("up", "--install-tools");
  });
  afterAll(() => castle.remove());

  it("finishes it in the secret store, and is created again with the new CA", async () => {
    const rotate = castle.start("rotate", "talos-ca", "--yes");
    for await (const line of rotate.iterable({ from: "stderr" }))
      if (line.includes("All nodes trust the new CA")) rotate.kill("SIGKILL");
    const { next } = known(await readCaRotation({ store: await openStore() }));
    await castle.run("down", "--yes");
    expect(await castle.run("rotate", "talos-ca", "--yes")).toContain("castle up");
    await castle.run("up");
    const store = await openStore();
    expect(await readCaRotation({ store })).toBeUndefined();
    expect(readCredentials(known(await store.get("talosconfig"))).authority).toBe(next.certificate);
  });
});
