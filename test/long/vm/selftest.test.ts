import { createReadStream } from "node:fs";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { buildVmImage } from "../../../src/parts/vm-imager.ts";
import { describeVmImage, DISK_FILE } from "../../../src/parts/vm-images.ts";
import { withVersions } from "../../../src/spec/versions.ts";
import { known } from "../../../src/spec/known.ts";
import { run } from "../../../src/support/run.ts";
import { versions } from "../../../src/support/versions.ts";
import { CastleCommand } from "../../e2e/castle-command.ts";
import { loadContext } from "../../e2e/next-patch.ts";
import { runSelfTest } from "../../e2e/selftest.ts";
import { serveOnLoopback } from "../../fixtures/loopback-server.ts";
import { canRunLab, partsStore } from "../../fixtures/parts.ts";
import { buildNextImager } from "./next-image.ts";

const PREVIOUS = versions.talos.replace(/\d+$/, (patch) => String(Number(patch) - 1));

it.skipIf(!canRunLab)("the self-test passes with a virtual machine", { timeout: 7_200_000 }, async () => {
  const castle = await CastleCommand.prepare("t-selftest");
  onTestFinished(() => castle.remove());
  await castle.spec("nodes: { controlPlanes: { count: 1, driver: qemu }, workers: { count: 0 } }\n");
  await castle.run("parts", "build", "--install-tools");
  Object.assign(castle.env, {
    CASTLE_MIRROR: await servePreviousImage(castle),
    CASTLE_PARTS: await copyStore(),
    CASTLE_PARTS_SOURCE: "auto",
  });

  const steps = await runSelfTest(castle);
  expect(steps.filter(({ result }) => result !== "passed")).toEqual([]);
  expect(steps.find(({ name }) => name === "Upgrade Talos")?.note?.split("; incomplete: ")[0]).toBe(
    `${PREVIOUS} to ${versions.talos}, 6 files match`,
  );
});

/** Serves the present Talos with the number of the previous patch release. @returns the URL of the mirror */
async function servePreviousImage(castle: CastleCommand): Promise<string> {
  const previous = withVersions((await loadContext(castle)).castle, { talos: PREVIOUS });
  const image = describeVmImage(previous, known(previous.nodes[0]));
  const folder = join(castle.folder, "previous-image");
  await mkdir(folder);
  const imager = await buildNextImager(castle, PREVIOUS);
  await buildVmImage(image, { version: PREVIOUS, imager, keys: undefined, folder });
  const { url } = await serveOnLoopback((request, response) => {
    const wanted = `https:/${request.url}`;
    if (wanted === image.url) createReadStream(join(folder, DISK_FILE)).pipe(response);
    else if (wanted.endsWith("/versions")) response.end(JSON.stringify([PREVIOUS]));
    else response.writeHead(404).end();
  });
  return url;
}

/** In the user's store, the downloaded image would pass for that release. @returns a store of hard links */
async function copyStore(): Promise<string> {
  const { root } = partsStore.objects;
  const copy = await mkdtemp(`${root}-selftest-`);
  onTestFinished(() => rm(copy, { recursive: true }));
  await run("cp", ["-al", join(root, "objects"), join(root, "recipes"), copy]);
  return copy;
}
