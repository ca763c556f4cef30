import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { writeImageLayout } from "../../src/clients/registry/image-layout.ts";
import { pullImage } from "../../src/clients/registry/image-pull.ts";
import { pushImage } from "../../src/clients/registry/image-push.ts";
import { writeLayer } from "../../src/clients/registry/layer-writer.ts";
import type { RegistryClient } from "../../src/clients/registry/registry-client.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../fixtures/registry.ts";

const program = await partOrSkip("registry");

let home: string;
let registry: TestRegistry | undefined;
let client: RegistryClient;

async function layout(name: string, compression: "none" | "gzip"): Promise<string> {
  const folder = join(home, name);
  const layer = await writeLayer(
    [{ type: "file", path: "program", mode: 0o755, content: Buffer.from(`#!${name}\n`) }],
    {
      blobs: join(folder, "blobs/sha256"),
      compression,
    },
  );
  await writeImageLayout(folder, [layer], { architecture: "amd64", entrypoint: ["/program"] });
  return folder;
}

beforeAll(async () => {
  home = await mkdtemp(join(tmpdir(), "castle-images-"));
  if (program === undefined) return;
  registry = await openRegistry();
  ({ client } = registry);
});
afterAll(async () => {
  await registry?.close();
  await rm(home, { recursive: true, force: true });
});

describe.skipIf(program === undefined)("a real registry", () => {
  it.each(["none", "gzip"] as const)("returns the image that was pushed (layer: %s)", async (compression) => {
    const source = await layout(`pushed-${compression}`, compression);
    const digest = await pushImage(client, source, { repository: "some/image", tag: compression });
    expect(await client.digest("some/image", compression)).toBe(digest);
    const fetched: string[] = [];
    const options = {
      repository: "some/image",
      reference: compression,
      architecture: "amd64",
      folder: join(home, `pulled-${compression}`),
      onBlob: (blob: { digest: string }) => fetched.push(blob.digest),
    } as const;
    expect((await pullImage(client, options)).digest).toBe(digest);
    expect(fetched).toHaveLength(2);
    const blob = join("blobs/sha256", digest.slice(7));
    expect(await readFile(join(options.folder, blob))).toEqual(await readFile(join(source, blob)));
    await pullImage(client, options);
    expect(fetched).toHaveLength(2);
  });

  it("reports a missing tag", async () => {
    expect(await client.digest("some/image", "nothing")).toBeUndefined();
    await expect(client.manifest("some/image", "nothing")).rejects.toMatchObject({ code: "image/not-found" });
  });
});
