import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { selectLabVersions } from "../../lab/host-kernel.ts";
import { explainUnprovable } from "./backup.ts";

let cwd = "";
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-prove-"));
});
afterEach(() => rm(cwd, { recursive: true }));

test("a host that cannot prove the backup reports what is missing", async () => {
  await copyFile(new URL("../../../examples/rack/castle.yaml", import.meta.url), join(cwd, "castle.yaml"));
  const bootable = selectLabVersions();
  const explain = async (uid: number, talos: string = bootable.talos) => {
    const { castle, ...context } = await loadCastle(fakeTerminal({ cwd, uid }).context, "castle.yaml");
    const versions = {
      talos: { ...castle.talos, version: talos },
      kubernetes: { version: bootable.kubernetes },
    };
    return explainUnprovable({ ...context, castle: { ...castle, ...versions } });
  };
  expect(await explain(1000)).toContain("only root can start");
  expect(await explain(0, "v1.10.9")).toContain("v1.10.9");
  expect(await explain(0)).toContain("castle backup --prove builds them");
});
