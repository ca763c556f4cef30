import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { labControl } from "./control-client.ts";

test("a call succeeds after the daemon has closed its idle connections", async () => {
  const folder = await mkdtemp(join(tmpdir(), "castle-control-"));
  const socket = join(folder, "control.sock");
  const daemon = createServer((request, response) => request.resume().on("end", () => response.end("{}")));
  onTestFinished(async () => {
    daemon.close();
    await rm(folder, { recursive: true });
  });
  await once(daemon.listen(socket), "listening");
  const control = labControl({ lab: "fortress", socket });
  await control.call("stop", {});
  await setImmediate();
  daemon.closeIdleConnections();
  expect(await control.call("stop", {})).toEqual({});
});
