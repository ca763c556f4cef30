import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { fakeTerminal } from "../../../../test/fixtures/cli-context.ts";
import { loadCastle } from "../../../cluster/config/spec-file.ts";
import { selectLabVersions } from "../../../lab/host-kernel.ts";
import { explainNoLab, explainNoReadyLab } from "./verify-backup.ts";
import { countTarFiles } from "../../../cluster/backup/verify/count-tar.ts";
import { fortress } from "../../../../test/fixtures/talos/castle.ts";
import { apiAddress, controlPlanes } from "../../../spec/control-planes.ts";
import { createThrowawaySpec } from "./throwaway-castle.ts";

let cwd = "";
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-prove-"));
});
afterEach(() => rm(cwd, { recursive: true }));

test("a host that cannot start a cluster from the backup reports what is missing", async () => {
  await copyFile(new URL("../../../../examples/rack/castle.yaml", import.meta.url), join(cwd, "castle.yaml"));
  const bootable = selectLabVersions();
  const explain = async (uid: number, talos: string = bootable.talos) => {
    const { castle, ...context } = await loadCastle(fakeTerminal({ cwd, uid }).context, "castle.yaml");
    const versions = {
      talos: { ...castle.talos, version: talos },
      kubernetes: { version: bootable.kubernetes },
    };
    return explainNoReadyLab({ ...context, castle: { ...castle, ...versions } });
  };
  expect(await explain(1000)).toContain("Only root can start");
  expect(await explain(0, bootable.talos.replace(/\d+$/, "99"))).toBe(await explain(0));
  expect(await explain(0)).toContain("castle backup verify builds them");
});

test("a backup is verified with the nearest versions that a lab has", () => {
  const talos = { ...fortress.talos, version: "v1.13.8" };
  expect(createThrowawaySpec({ ...fortress, talos, kubernetes: { version: "v1.36.3" } })).toMatchObject({
    talos: { version: "v1.13.9" },
    kubernetes: { version: "v1.36.8" },
  });
});

test("the temporary cluster does not wait for the VIP, whose lease is in the snapshot", () => {
  expect(apiAddress(fortress)).toBe(fortress.network.vip);
  expect(apiAddress(createThrowawaySpec(fortress))).toBe(controlPlanes(fortress)[0]?.address);
});

test.each([
  ["Darwin", "24.1.0", "v1.37.1", "needs Linux, but this host runs Darwin"],
  ["Linux", "6.1.0", "v1.37.1", "needs Linux 6.15"],
  ["Linux", "6.18.0", "v1.99.0", "no release as new as"],
])("root on %s %s starts no cluster with Kubernetes %s", async (name, release, kubernetes, reason) => {
  const kernel = { name, release, root: cwd };
  expect(await explainNoLab({ uid: 0 }, { talos: "v1.14.0", kubernetes }, kernel)).toContain(reason);
});

const toBlock = (text: string) => Buffer.concat([Buffer.from(text)], 512);
const toHeader = (type: string, size: number) =>
  toBlock("name".padEnd(124) + size.toString(8).padEnd(32) + type);

test("a file of more than 8 GiB is counted, wherever the stream is split", async () => {
  const records = "19 path=a\n9 size=1\n19 size=9663676416\n";
  const total = await countTarFiles(async (write) => {
    for (const byte of Buffer.concat([toHeader("x", records.length), toBlock(records), toHeader("0", 0)]))
      write(Buffer.of(byte));
    const content = Buffer.alloc(1024 ** 2, "0");
    for (let count = 0; count < 9 * 1024; count += 1) write(content);
    write(Buffer.concat([toHeader("5", 0), toHeader("0", 3), toBlock("abc"), toBlock(""), toBlock("")]));
  });
  expect(total).toEqual({ files: 2, bytes: 9 * 1024 ** 3 + 3 });
});
