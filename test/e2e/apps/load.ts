import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { writeImageArchive } from "../../fixtures/image-archive.ts";
import { writeWebImage } from "../../fixtures/upstreams.ts";
import { type CastleCommand, EVENTUALLY } from "../castle-command.ts";

const IMAGE = "loaded-web:1";

export function testLoad(context: () => CastleCommand): void {
  it.each(["docker", "oci"] as const)(
    "runs an image that was loaded in the %s format, under the same tag",
    async (format) => {
      const castle = context();
      const folder = await mkdtemp(join(castle.folder, "load-"));
      onTestFinished(() => rm(folder, { recursive: true }));
      const layout = join(folder, "layout");
      await writeWebImage(layout, { page: format });
      const archive = await writeImageArchive(layout, format, IMAGE);
      expect(await castle.run("lab", "load", archive)).toContain(`docker.io/library/${IMAGE}`);
      const again = await castle.ask(documents.LabLoad, "lab", "load", archive);
      expect(again.images).toMatchObject([{ change: "unchanged" }]);
      await expectLoadedPage(castle, format);
    },
  );
}

export async function expectLoadedPage(castle: CastleCommand, page: string): Promise<void> {
  const pod = `loaded-${page}`;
  await castle.kubectl("run", pod, `--image=${IMAGE}`, "--image-pull-policy=Always");
  onTestFinished(async () => {
    await castle.kubectl("delete", "pod", pod, "--now");
  });
  const read = () =>
    castle.try("kubectl", "--", "get", "--raw", `/api/v1/namespaces/default/pods/${pod}:8080/proxy/`);
  await expect.poll(read, EVENTUALLY).toMatchObject({ stdout: page });
}
