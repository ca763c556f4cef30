import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { versions } from "../../src/support/versions.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand } from "./castle-command.ts";
import { systemsOf, waitForStatus } from "./cluster.ts";
import { nextPatch, prepareNextPatch } from "./next-patch.ts";
import { stopAfterFailure } from "./one-castle.ts";
import { testTeardown } from "./test-teardown.ts";
import { createClaim, runOnVolume } from "./volumes/small-volume.ts";

const ONE_WORKER = "nodes: { workers: { count: 1 } }\nstorage: { size: 1GiB }\n";

const withVersions = ({ talos, kubernetes }: typeof nextPatch) =>
  `${ONE_WORKER}talos: { version: ${talos} }\nkubernetes: { version: ${kubernetes} }\n`;

/** Three control planes, because an upgrade has to keep their quorum. */
describe.skipIf(!canRunLab)("a cluster that is upgraded", () => {
  let castle: CastleCommand;

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-patch");
    await castle.spec(ONE_WORKER);
    await castle.run("up", "--install-tools");
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("gets the next patch releases of Talos and Kubernetes, node by node", async () => {
    const { upgrade } = await prepareNextPatch(castle);
    await createClaim(castle);
    await runOnVolume(castle, "echo kept >file");
    await upgrade(nextPatch);
    expect(await runOnVolume(castle, "cat file")).toBe("kept");
    const { talos, kubernetes } = nextPatch;
    await waitForStatus(castle, ({ healthy }) => healthy, "healthy");
    expect(await systemsOf(castle)).toEqual(Array(4).fill(`Talos (${talos}), ${kubernetes}`));
    expect(await readFile(join(castle.folder, "castle.yaml"), "utf8")).toContain(withVersions(nextPatch));
    // No lab can be built from these, and a file without versions means those that the castle has.
    await castle.spec(withVersions(versions));
  });

  testTeardown(() => castle);
});
