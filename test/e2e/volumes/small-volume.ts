import { RESTIC_IMAGE } from "../../../src/manifests/platform/storage/images.ts";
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
