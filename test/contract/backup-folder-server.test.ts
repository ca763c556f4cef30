import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { rename } from "node:fs/promises";
import { connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { duplexPair } from "node:stream";
import { setTimeout } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import { sha256 } from "../../src/support/sha256.ts";
import { serveFolder } from "../../src/cluster/backup/volumes/restic-folder.ts";

vi.mock("node:fs/promises", { spy: true });

function serve() {
  const folder = mkdtempSync(join(tmpdir(), "castle-restic-folder-"));
  const [near, far] = duplexPair();
  const stop = serveFolder(folder, far, () => undefined);
  const client = connect("http://folder", { createConnection: () => near });
  onTestFinished(() => {
    client.destroy();
    rmSync(folder, { recursive: true });
  });
  const upload = async (kind: string, content: string) => {
    const path = `/${kind}/${sha256(content)}`;
    const request = client.request({ ":method": "POST", ":path": path, "content-length": content.length });
    return (await once(request.end(content), "response"))[0][":status"];
  };
  return { stop, upload, list: (kind: string) => readdirSync(join(folder, kind)) };
}

it("removes a lock that is still being stored when it stops, and accepts no change afterward", async () => {
  const { stop, upload, list } = serve();
  expect(await upload("index", "first")).toBe(200);
  const original = await vi.importActual<{ rename: typeof rename }>("node:fs/promises");
  let stopped: Promise<void> | undefined;
  vi.mocked(rename).mockImplementationOnce(async (from, to) => {
    await setTimeout(1);
    stopped = stop();
    await setTimeout(20);
    return original.rename(from, to);
  });
  await upload("locks", "lock");
  await stopped;
  expect(list("locks")).toEqual([]);
  expect(await upload("index", "second")).not.toBe(200);
  expect(list("index")).toEqual([sha256("first")]);
});
