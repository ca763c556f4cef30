import { describe, expect, it, onTestFinished, vi } from "vitest";
import { CastleCommand, EVENTUALLY } from "../../e2e/castle-command.ts";
import { NodeVolume } from "../../e2e/node-volume.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { installCommit } from "../../fixtures/released-castle.ts";

const WORKER = "t-lost-worker-1";
const SPEC = `nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
backup: { volumes: { include: ["*/*"] } }
`;

describe.skipIf(!canRunLab)("a volume that castle replace of 2604a265 has left empty", () => {
  it("is reported by the changelog's check, and returns with the command that it prints", async () => {
    const castle = await CastleCommand.prepare("t-lost");
    onTestFinished(() => castle.remove());
    const photos = new NodeVolume(castle, "photos");
    const runInPod = async (script: string) => {
      await vi.waitUntil(async () => (await photos.read()).length > 0, EVENTUALLY);
      return castle.kubectl("exec", "deployment/photos", "--", "sh", "-euc", script);
    };

    castle.installation = await installCommit("2604a265", castle.folder);
    await castle.spec(SPEC);
    await castle.run("up");
    await photos.deploy(WORKER, { isPinned: false });
    const saved = await runInPod("head -c 2000000 /dev/urandom >/data/file; sha256sum /data/file");
    await castle.run("backup");
    await castle.run("volumes", "restore", "default/photos", "--yes");
    await castle.kubectl("scale", "deployment/photos", "--replicas=0");
    await castle.kubectl("wait", "pods", "-l=name=photos", "--for=delete", "--timeout=240s");
    await castle.run("replace", WORKER, "--yes");
    await castle.kubectl("scale", "deployment/photos", "--replicas=1");
    expect(await runInPod("ls /data")).toBe("starts");
    await castle.run("backup");

    castle.installation = undefined;
    await castle.run("up");
    const backup = await castle.try("backup", "--keep", "1");
    expect(backup.stdout + backup.stderr).toContain("default/photos has lost most of its data");
    const { exitCode, stdout, stderr } = await castle.try("volumes");
    const [, hint = ""] = /castle (volumes restore default\/photos --from \S+)/.exec(stdout + stderr) ?? [];
    expect(stdout + stderr).toContain("default/photos has lost most of its data");
    expect(exitCode).toBe(3);
    await castle.run(...hint.split(" "), "--yes");
    expect(await runInPod("sha256sum /data/file")).toBe(saved);
    await castle.run("backup");
    await castle.run("volumes");
  });
});
