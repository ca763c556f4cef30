import { describe, expect, it } from "vitest";
import { canRunLab } from "../../fixtures/parts.ts";
import { useCluster } from "../scenario.ts";
import { adopted, ASH, PhotosCluster } from "./cluster.ts";

describe.skipIf(!canRunLab)("an adopted cluster", () => {
  const castle = useCluster(adopted);
  const cluster = new PhotosCluster(castle);

  it("gets an extension after a rehearsal, and keeps its data", async () => {
    const data = await cluster.readPhotos();
    await castle.editSpec(["nodes", "overrides", ASH.name, "extensions"], ["siderolabs/qemu-guest-agent"]);
    await castle.run("upgrade", "--rehearse", "--yes", "--no-verify", "--ignore-budgets=traefik/traefik");
    expect(await cluster.talosctl("-n", ASH.address, "services")).toMatch(/ext-qemu-guest-agent\s+Running/);
    expect((await cluster.readPhotos()).startsWith(data)).toBe(true);
    await castle.run("plan");
  });
});
