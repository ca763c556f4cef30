import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { run } from "../../src/support/run.ts";
import { CastleCommand } from "../e2e/castle-command.ts";
import { waitForStatus } from "../e2e/cluster.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { canRunLab, part } from "../fixtures/parts.ts";

const IMAGE = "registry.lan/late/etcd:v3.7.1";

describe.skipIf(!canRunLab)("control planes that cannot pull the image of etcd", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-etcd");
    await castle.spec(
      `nodes: { controlPlanes: { patches: [{ cluster: { etcd: { image: "${IMAGE}" } } }] }, workers: { count: 0 } }\n`,
    );
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("make castle up fail with the names of the node and the image", async () => {
    const { stdout } = await castle.try("up", "--install-tools", "-o", "json");
    expect(JSON.parse(stdout)).toMatchObject({
      code: "lifecycle/etcd-failed",
      message: expect.stringMatching(new RegExp(`^etcd on t-etcd-cp-1 .*${IMAGE}`)),
    });
  });

  it("all become voters in the next run once the image is there", async () => {
    const archive = join(castle.folder, "etcd.tar");
    await run("tar", ["-cf", archive, "-C", await part("image-etcd"), "."]);
    await castle.run("lab", "load", archive, "--as", IMAGE);
    const { exitCode, stderr } = await castle.try("up");
    expect({ exitCode, stderr }).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining("Health checks pass"),
    });
    for (const index of [2, 3]) expect(stderr).toContain(`etcd on t-etcd-cp-${index} had stopped`);
    const { etcd } = await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(etcd.voters).toHaveLength(3);
  });
});
