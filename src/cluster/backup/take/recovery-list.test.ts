import { join } from "node:path";
import { Readable } from "node:stream";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { createComputer, createRoot, FIRST, key, locate, NAS } from "../../../../test/fixtures/checkouts.ts";
import { castle, fakeTerminal } from "../../../../test/fixtures/cli-context.ts";
import { CLIENT_ID, CLIENT_SECRET } from "../../secrets/secret-store.ts";
import { serveInfisical } from "../../../lab/infisical/server.ts";
import { deriveRecipient } from "../../../clients/secrets/age.ts";
import { takeRecoveryList } from "./recovery-list.ts";

beforeEach(createRoot);

const NEW_COMPUTER = { CASTLE_AGE_IDENTITY: undefined };

it("the command that creates the identity says so on standard error, and no later one does", async () => {
  const { cwd, env, home } = await createComputer("one", "", NEW_COMPUTER);
  const run = async () => {
    const { context, stderr } = fakeTerminal({ cwd, env });
    const process = { ...context.process, stdin: Readable.from(["value"]) };
    await castle({ cwd, env, process }, "secrets", "set", "A", "-o", "json");
    return stderr();
  };
  expect(await run()).toContain(`Created the age identity ${join(home, ".config/castle/identity")}`);
  expect(await run()).toBe("");
});

it("the list names the backups' default folder, and is shown once more by the first backup", async () => {
  const computer = await createComputer("one", "backup: { maxAgeHours: 50 }");
  await computer.put(FIRST);
  const context = await computer.load();
  expect(await takeRecoveryList(context)).toEqual(
    [
      await deriveRecipient(key),
      "castle.yaml",
      "fort.secrets.age",
      join(computer.home, ".local/share/castle/backups/fort"),
    ].map((item) => expect.stringContaining(item)),
  );
  expect(await takeRecoveryList(context)).toEqual([]);
  expect((await takeRecoveryList(context, "/mnt/monday")).at(-1)).toBe("the backups in /mnt/monday");
  expect(await takeRecoveryList(context, "/mnt/tuesday")).toEqual([]);
});

it.each([true, false])(
  "with Infisical, a new computer's key opens no backup (recorded: %s)",
  async (isRecorded) => {
    const server = await serveInfisical({ folder: locate("server"), port: 0 });
    onTestFinished(() => server.close());
    const spec = `${NAS}\nsecrets: { infisical: { project: ${server.project}, environment: prod, url: "${server.url}" } }`;
    const env = { [CLIENT_ID]: server.clientId, [CLIENT_SECRET]: server.clientSecret };
    const recipient = await deriveRecipient(key);
    const laptop = await createComputer("laptop", spec, env);
    await laptop.put({ ...FIRST, ...(isRecorded && { "backup-recipients": recipient }) });
    const fresh = await createComputer("fresh", spec, { ...env, ...NEW_COMPUTER });
    const list = (await takeRecoveryList(await fresh.load())).join("\n");
    expect(list).toContain(isRecorded ? `${recipient}: it opens the backups` : "that took the backups");
    expect(list).not.toContain("nothing else decrypts");
  },
);
