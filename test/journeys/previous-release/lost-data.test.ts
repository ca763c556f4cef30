import { describe, expect, it, onTestFinished, vi } from "vitest";
import { CastleCommand, EVENTUALLY } from "../../e2e/castle-command.ts";
import { NodeVolume } from "../../e2e/node-volume.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { installCommit } from "../../fixtures/released-castle.ts";

const WORKER = "t-lost-worker-1";
const SPEC = `nodes: { controlPlanes: { count: 1 }, workers: { count: 1 } }
backup: { volumes: { include: ["*/*"] } }
`;
const WRITE = "head -c 2000000 /dev/urandom >/data/file; sha256sum /data/file";

describe.skipIf(!canRunLab)("a volume that replace has emptied, and a deleted claim, under 2604a265", () => {
  it("are reported by the changelog's check, and return with the commands that it prints", async () => {
    const castle = await CastleCommand.prepare("t-lost");
    onTestFinished(() => castle.remove());
    const runInPod = async (name: string, script: string) => {
      await vi.waitUntil(async () => (await new NodeVolume(castle, name).read()).length > 0, EVENTUALLY);
      return castle.kubectl("exec", `deployment/${name}`, "--", "sh", "-euc", script);
    };

    castle.installation = await installCommit("2604a265", castle.folder);
    await castle.spec(SPEC);
    await castle.run("up");
    await new NodeVolume(castle, "photos").deploy(WORKER, { isPinned: false });
    const photos = await runInPod("photos", WRITE);
    await castle.run("backup");
    await castle.run("volumes", "restore", "default/photos", "--yes");
    await castle.kubectl("scale", "deployment/photos", "--replicas=0");
    await castle.kubectl("wait", "pods", "-l=name=photos", "--for=delete", "--timeout=240s");
    await castle.run("replace", WORKER, "--yes");
    await castle.kubectl("scale", "deployment/photos", "--replicas=1");
    expect(await runInPod("photos", "ls /data")).toBe("starts");

    // When Helm uninstalls a failed release and retries it, the claim returns on a new, empty volume.
    await new NodeVolume(castle, "notes").deploy(WORKER);
    const notes = await runInPod("notes", WRITE);
    await castle.run("backup");
    await castle.kubectl("delete", "deployment/notes", "pvc/notes", "pv/notes", "--cascade=foreground");
    await new NodeVolume(castle, "notes").deploy(WORKER, { path: "/var/new-notes" });
    expect(await runInPod("notes", "ls /data")).toBe("starts");
    await castle.run("backup");

    castle.installation = undefined;
    await castle.run("up");
    const backup = await castle.try("backup", "--keep", "1");
    const report = await castle.try("volumes");
    expect(report.exitCode).toBe(3);
    for (const [name, saved] of Object.entries({ photos, notes })) {
      for (const { stdout, stderr } of [backup, report])
        expect(stdout + stderr).toContain(`default/${name} has lost most of its data`);
      const command = new RegExp(`castle (volumes restore default/${name} --from \\S+)`);
      const [, hint = ""] = command.exec(report.stdout + report.stderr) ?? [];
      await castle.run(...hint.split(" "), "--yes");
      expect(await runInPod(name, "sha256sum /data/file")).toBe(saved);
    }
    await castle.run("backup");
    await castle.run("volumes");
  });
});
