import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { CastleNode } from "../../src/spec/castle.ts";
import { known } from "../../src/spec/known.ts";
import { CastleCommand, EVENTUALLY } from "../e2e/castle-command.ts";
import { loadContext } from "../e2e/next-patch.ts";
import { stopAfterFailure } from "../e2e/one-castle.ts";
import { canRunLab } from "../fixtures/parts.ts";

/** With etcd 3.6 and 3.7. */
const [OLD, NEW] = ["v1.13.9", "v1.14.1"];
const UPGRADE = ["upgrade", "--talos", NEW, "--yes", "--no-verify"];
const FOLDER = "/var/lib/t-undo";

let castle: CastleCommand;
let node: CastleNode;
const written: string[] = [];

const askNode = (...args: string[]) => castle.talosctl("-n", node.address, ...args);

/** Checks the versions and all data so far, and writes another object through the API. */
async function expectIntact(talos: string, storage: string): Promise<void> {
  expect((await askNode("version", "--short")).split("Server:")[1]).toContain(talos);
  await expect.poll(() => askNode("etcd", "status"), EVENTUALLY).toContain(` ${storage}`);
  const name = `step-${written.length}`;
  await castle.kubectl("create", "configmap", name, `--from-literal=step=${name}`);
  written.push(name);
  expect(await castle.kubectl("get", "configmaps", "-o=jsonpath={.items[*].data.step}")).toBe(
    written.join(" "),
  );
  expect(await askNode("list", FOLDER)).toContain("kept");
  expect(await castle.kubectl("get", "nodes")).not.toContain("SchedulingDisabled");
}

/** The runtime creates the folder for a pod, which is deleted so that nothing can create it again. */
async function writeToDisk(): Promise<void> {
  const spec = {
    nodeName: node.name,
    containers: [
      {
        name: "pause",
        image: "registry.k8s.io/pause:3.10.1",
        volumeMounts: [{ name: "data", mountPath: "/data" }],
      },
    ],
    volumes: [{ name: "data", hostPath: { path: `${FOLDER}/kept` } }],
  };
  const metadata = { name: "writer", namespace: "kube-system" };
  const file = await castle.file("pod.json", { apiVersion: "v1", kind: "Pod", metadata, spec });
  await castle.kubectl("apply", "-f", file);
  await castle.kubectl("wait", "-f", file, "--for=condition=Ready", "--timeout=240s");
  await castle.kubectl("delete", "-f", file);
}

describe.skipIf(!canRunLab)("the only control plane, across a minor release of etcd", () => {
  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-undo");
    await castle.spec(`nodes: { controlPlanes: { count: 1 }, workers: { count: 0 } }
talos: { version: ${OLD} }
kubernetes: { version: v1.36.8 }
`);
    await castle.run("up", "--install-tools");
    node = known((await loadContext(castle)).castle.nodes[0]);
    await writeToDisk();
  });
  afterAll(() => castle.remove());

  stopAfterFailure();

  it("converts etcd's data in the upgrade", async () => {
    await expectIntact(OLD, "3.6.0");
    await castle.run(...UPGRADE);
    await expectIntact(NEW, "3.7.0");
  });

  it("announces the downgrade in a dry run", async () => {
    const { exitCode, stdout } = await castle.try("upgrade", "--undo", "--dry-run");
    expect([exitCode, stdout]).toEqual([3, expect.stringContaining("etcd is downgraded from 3.7 to 3.6")]);
    await expectIntact(NEW, "3.7.0");
  });

  it("finishes an undo that was killed after the downgrade", async () => {
    const undo = castle.start("upgrade", "--undo", "--yes");
    for await (const line of undo.iterable({ from: "stderr" }))
      if (line.includes("rollback to Talos")) undo.kill("SIGKILL");
    expect((await undo).signal).toBe("SIGKILL");
    await castle.run("upgrade", "--undo", "--yes");
    await expectIntact(OLD, "3.6.0");
  });

  it("goes forward again", async () => {
    await castle.run(...UPGRADE);
    await expectIntact(NEW, "3.7.0");
  });

  it("recovers from a rollback without a downgrade, although the API is down", async () => {
    await (await castle.lab()).control.call("rollback", { vmid: node.vmid });
    const readLog = async () =>
      (await castle.try("talosctl", "--", "-n", node.address, "logs", "etcd")).stdout;
    await expect.poll(readLog, EVENTUALLY).toContain("is not supported");
    expect((await castle.try(...UPGRADE, "--dry-run")).stdout).toContain('version "3.7.0" is not supported');
    await castle.run(...UPGRADE);
    await expectIntact(NEW, "3.7.0");
  });
});
