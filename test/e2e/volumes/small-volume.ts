import { expect, it } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { RESTIC_IMAGE } from "../../../src/volumes/images.ts";
import type { CastleCommand } from "../castle-command.ts";

export async function createClaim(castle: CastleCommand): Promise<void> {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: "data" }, spec };
  await castle.kubectl("create", "namespace", "notes");
  await castle.kubectl("-n", "notes", "create", "-f", await castle.file("claim.json", claim));
}

/** Runs a script in a pod that has the claim notes/data as its working directory. @returns its output */
export async function runOnVolume(castle: CastleCommand, script: string): Promise<string> {
  const container = {
    name: "shell",
    image: RESTIC_IMAGE,
    command: ["sh", "-ec", script],
    workingDir: "/data",
    volumeMounts: [{ name: "data", mountPath: "/data" }],
  };
  const spec = {
    restartPolicy: "Never",
    containers: [container],
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
  };
  const kubectl = (...args: string[]) => castle.kubectl("-n", "notes", ...args);
  await kubectl(
    "create",
    "-f",
    await castle.file("pod.json", { apiVersion: "v1", kind: "Pod", metadata: { name: "shell" }, spec }),
  );
  await kubectl("wait", "pod/shell", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=120s");
  const output = await kubectl("logs", "shell");
  await kubectl("delete", "pod/shell");
  return output;
}

export function testSmallVolume(getCastle: () => CastleCommand): void {
  it("backs up and restores an application's volume, and keeps it when the application is removed", async () => {
    const castle = getCastle();
    await castle.run(
      "app",
      "add",
      "notes",
      "--image=castle.local/placeholder:v1",
      "--port=8080",
      "--volume=/data:1GiB",
    );
    await runOnVolume(castle, "echo first >Grüße");
    await castle.run("backup");
    await runOnVolume(castle, "echo second >Grüße");
    await castle.run("volumes", "restore", "notes/data", "--yes");
    expect(await runOnVolume(castle, "cat Grüße")).toBe("first");
    await castle.run("app", "remove", "notes", "--yes");
    const { volumes } = await castle.ask(documents.CastleVolumes, "volumes");
    expect(volumes).toMatchObject([{ claim: "notes/data", state: "no-claim" }]);
    await castle.run("volumes", "delete", "notes/data", "--yes");
  });
}
