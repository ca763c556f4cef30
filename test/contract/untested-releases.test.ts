import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "@stricli/core";
import { expect, it, onTestFinished } from "vitest";
import { app } from "../../src/cli/app.ts";
import { findTalosctl } from "../../src/cluster/tools/programs.ts";
import { loadCastle } from "../../src/cluster/config/spec-file.ts";
import { versions } from "../../src/support/versions.ts";
import { NEXT, nameLaterReleases } from "../fixtures/next-releases.ts";
import { formatViolations } from "../fixtures/simulation/report.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";
import { UpstreamMirror } from "../fixtures/upstream-mirror.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";

async function openFolder({ talos, kubernetes } = NEXT) {
  const [cwd, mirror] = [await mkdtemp(join(tmpdir(), "castle-untested-")), await UpstreamMirror.start()];
  onTestFinished(async () => {
    mirror.close();
    await rm(cwd, { recursive: true });
  });
  const spec = `castle: home
hypervisor:
  proxmox: { endpoint: "https://192.0.2.2:8006", nodes: [pve1], datastore: local-lvm, imageDatastore: local, bridge: vmbr0 }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1, vip: 192.0.2.10 }
nodes: { controlPlanes: { count: 1, from: 192.0.2.11 }, workers: { count: 1, from: 192.0.2.21 } }
kubernetes: { version: ${kubernetes} }
talos:
  version: ${talos}
  patches:
    - { apiVersion: v1beta1, kind: FutureConfig, name: one }
    - machine: { future: true, kubelet: { extraConfig: { future: 1, featureGates: { Future: true } } } }
`;
  await writeFile(join(cwd, "castle.yaml"), spec);
  const terminal = fakeTerminal({ cwd });
  const env = { ...terminal.context.env, CASTLE_PARTS: join(cwd, "parts"), CASTLE_MIRROR: mirror.url };
  const context = { ...terminal.context, env };
  const validate = async () => {
    await run(app, ["validate", "-o", "json"], context);
    return JSON.parse(terminal.stdout());
  };
  return { context, mirror, validate };
}

it("validate accepts kinds, keys, and feature gates of the next releases", async () => {
  const ids = ["untested-version", "configs-not-validated"].map((id) => expect.objectContaining({ id }));
  expect(await (await openFolder()).validate()).toMatchObject({ warnings: expect.arrayContaining(ids) });
});

it.each([
  [{ talos: nameLaterReleases(27).talos }, "talos.version", "typo"],
  [{ kubernetes: nameLaterReleases(2).kubernetes }, "kubernetes.version", "typo"],
  [{ talos: versions.talos }, "kubernetes.version", "upgrade Talos first"],
  [{ kubernetes: "v1.3.0" }, "kubernetes.version", "upgrade Kubernetes first"],
])("validate rejects %j", async (changed, path, hint) => {
  const { validate } = await openFolder({ ...NEXT, ...changed });
  expect(await validate()).toMatchObject({
    code: "spec/invalid",
    details: { faults: [{ path, hint: expect.stringContaining(hint) }] },
  });
});

it("uses only the release's own talosctl, and only with its published checksum", async () => {
  const { context, mirror, validate } = await openFolder();
  const { castle } = await loadCastle(context, "castle.yaml");
  await mirror.addProgram("talosctl", versions.talos, Buffer.from("older"));
  await expect(findTalosctl(context, castle)).rejects.toMatchObject({
    hint: expect.stringContaining(`put talosctl ${NEXT.talos} on PATH`),
  });

  const program = Buffer.from("#!/bin/sh\necho the next release objects >&2; exit 1\n");
  await mirror.addProgram("talosctl", NEXT.talos, program);
  for (const [path, content] of mirror.files)
    if (content === program) mirror.files.set(path, Buffer.from("damaged"));
  await expect(findTalosctl(context, castle)).rejects.toThrow(/SHA-256|checksum|hash/i);

  await mirror.addProgram("talosctl", NEXT.talos, program);
  await findTalosctl(context, castle);
  expect((await validate()).message).toContain("the next release objects");
});

it.skipIf(!canRunLab)(
  "only commands that configure, wipe, or delete machines need consent to an untested release",
  { timeout: 20 * 60_000 },
  async ({ signal }) => {
    const report = await simulate(
      { seed: 0, sequences: 1, minutes: 0, scenario: "untested-releases" },
      signal,
    );
    expect(formatViolations(report).join("\n\n")).toBe("");
    expect(report.commands["restore"]).toMatchObject({ refused: 1, changed: 1 });
  },
);
