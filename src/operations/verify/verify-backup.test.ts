import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { selectLabVersions } from "../../lab/host-kernel.ts";
import { explainUnverifiable } from "./verify-backup.ts";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { createThrowawaySpec } from "./throwaway-castle.ts";

let cwd = "";
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-prove-"));
});
afterEach(() => rm(cwd, { recursive: true }));

test("a host that cannot verify the backup reports what is missing", async () => {
  await copyFile(new URL("../../../examples/rack/castle.yaml", import.meta.url), join(cwd, "castle.yaml"));
  const bootable = selectLabVersions();
  const explain = async (uid: number, talos: string = bootable.talos) => {
    const { castle, ...context } = await loadCastle(fakeTerminal({ cwd, uid }).context, "castle.yaml");
    const versions = {
      talos: { ...castle.talos, version: talos },
      kubernetes: { version: bootable.kubernetes },
    };
    return explainUnverifiable({ ...context, castle: { ...castle, ...versions } });
  };
  expect(await explain(1000)).toContain("only root can start");
  expect(await explain(0, bootable.talos.replace(/\d+$/, "99"))).toBe(await explain(0));
  expect(await explain(0)).toContain("castle backup --prove builds them");
});

test("a backup is verified with the nearest versions that a lab has", () => {
  const talos = { ...fortress.talos, version: "v1.13.8" };
  expect(createThrowawaySpec({ ...fortress, talos, kubernetes: { version: "v1.36.3" } })).toMatchObject({
    talos: { version: "v1.13.9" },
    kubernetes: { version: "v1.36.8" },
  });
});
