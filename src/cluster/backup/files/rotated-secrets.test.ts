import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import { expect, it, onTestFinished } from "vitest";
import { deriveRecipient } from "../../../clients/secrets/age.ts";
import { Secret } from "../../../support/secret.ts";
import { sealBackup } from "./archive.ts";
import { backupFileName } from "../../../formats/backup/file-name.ts";
import { openStoredBackup, writeRotationRecord } from "./rotated-secrets.ts";
import { createFolderStorage } from "../../../clients/storage/folder.ts";

const origin = { cluster: "id", hypervisor: "none" };

it.each([
  ["backup 2037, rotate 2027", "rotated 1"],
  ["rotate 2037, rotate 2027, backup 2028", "rotated 1"],
  ["rotate 2027, backup 2028", "backed up"],
])("after %s, the backup's secret is: %s", async (steps, expected) => {
  const folder = await mkdtemp(join(tmpdir(), "castle-rotated-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [storage, identity] = [createFolderStorage(folder), new Secret(await generateIdentity())];
  const recipient = await deriveRecipient(identity);
  let name = "";
  for (const [index, step] of steps.split(", ").entries()) {
    const taken = new Date(step.slice(-4)).toISOString();
    if (step.startsWith("rotate")) {
      const record = {
        at: taken,
        origin,
        secrets: { "volumes-key": "key", "git-token": `rotated ${index}` },
      };
      await writeRotationRecord({ storage, castle: "home" }, record, recipient);
      continue;
    }
    const about = { castle: "home", cluster: "id", authority: "", talos: "", kubernetes: "", taken };
    const manifest = { format: 1, ...about, etcd: { revision: "1", objects: 0 } } as const;
    const secrets = new Map([["git-token", new Secret("backed up")]]);
    const configuration = { spec: "hypervisor: none", files: new Map(), secrets };
    name = backupFileName({ castle: "home", taken: new Date(taken) });
    await storage.write(
      name,
      await sealBackup({ manifest, snapshot: Buffer.of(), configuration }, recipient),
    );
  }
  const { secrets } = await openStoredBackup(
    { storage, name },
    (await storage.read(name)) ?? Buffer.of(),
    identity,
  );
  expect(secrets.get("git-token")?.reveal()).toBe(expected);
});
