import { expect, it } from "vitest";
// First, because it replaces modules.
import { prepare } from "../fixtures/loopback-cluster.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { Secret } from "../../src/support/secret.ts";

const STORAGE = { storage: { size: "1GiB" } };
/** The environment has no key for it. */
const UNREADABLE = { backup: { to: "s3://backups/home" } };
const REFUSAL = expect.objectContaining({
  code: "lifecycle/needs-yes",
  message: expect.stringMatching(/^home-worker-1 would get an empty data disk.*AWS_/),
});

/** The nodes run, and have no data disks. */
async function plan(command: string, spec: object, wasBackedUp = true) {
  const { context, edit, run } = await prepare();
  await edit(spec);
  if (wasBackedUp) await openSecretStore(context).put({ "volumes-key": new Secret("key") });
  return run(command, "--dry-run");
}

it("rebuild refuses before the wipe if a data disk is lost and the backups cannot be listed", async () => {
  expect(await plan("rebuild", { ...STORAGE, ...UNREADABLE })).toMatchObject({
    plan: { refusals: expect.arrayContaining([REFUSAL]) },
  });
});

it.each([
  ["with backups that can be listed", "rebuild", STORAGE, true],
  ["without data disks in castle.yaml", "rebuild", UNREADABLE, true],
  ["before the first backup of volumes", "rebuild", { ...STORAGE, ...UNREADABLE }, false],
  ["if no application starts", "reset", { ...STORAGE, ...UNREADABLE }, true],
])("a wipe is not refused %s", async (_, command, spec, wasBackedUp) => {
  expect(await plan(command, spec, wasBackedUp)).toMatchObject({
    plan: { refusals: expect.not.arrayContaining([REFUSAL]) },
  });
});
