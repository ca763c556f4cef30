import { rm, cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { armor } from "age-encryption";
import { beforeEach, describe, expect, it } from "vitest";
import { openBackupStorage } from "../../src/cluster/backup/open-storage.ts";
import { fetchSecrets } from "../../src/cluster/secrets/current-secrets.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { writeInfisicalSettings } from "../fixtures/infisical-settings.ts";
import { recordRecipient, resolveRecipients } from "../../src/cluster/backup/take/recipients.ts";
import { deriveRecipient, encryptAge } from "../../src/clients/secrets/age.ts";
import { readAllSecrets } from "../../src/clients/secrets/store.ts";
import { createRoot, locate, FIRST, key, ROTATED, startInfisical, toSecrets } from "../fixtures/checkouts.ts";
import { locateReleased } from "../fixtures/released-files.ts";

beforeEach(createRoot);

const locateFile = (name: string) => locateReleased("2604a265", `infisical/${name}.json`);

describe("with Infisical", () => {
  it.each([{ CI: "true" }, {}])(
    "a fresh machine with %j never encrypts a backup for its own key",
    async (variables) => {
      const { add } = await startInfisical();
      const resolve = async (name: string) => {
        const context = await (await add(name, { ...variables, CASTLE_AGE_IDENTITY: undefined })).load();
        const store = openSecretStore(context);
        await readAllSecrets(store);
        return resolveRecipients(context, store, openBackupStorage(context));
      };
      const laptop = await add("laptop");
      await laptop.put(FIRST);
      await expect(resolve("first")).rejects.toMatchObject({ code: "secrets/identity" });
      await recordRecipient(await laptop.load(), openSecretStore(await laptop.load()), true);
      expect(await resolve("second")).toBe(await deriveRecipient(key));
    },
  );

  it("a secret from an outage survives the loss of the checkout", async () => {
    const { add, close, restart } = await startInfisical();
    const laptop = await add("laptop");
    await laptop.put(FIRST);
    await close();
    await laptop.put({ "disk-key": "only here" });
    await rm(join(laptop.cwd, ".castle"), { recursive: true });
    await restart();
    await laptop.put({ "value-B": "b" });
    expect(await laptop.run("recover")).toMatchObject({ entries: ["disk-key"] });
    expect(await (await add("other")).read()).toMatchObject({ "disk-key": "only here" });
  });

  it("a value from an outage does not overwrite a later one", async () => {
    const { add, close, restart } = await startInfisical();
    const [laptop, other] = [await add("laptop"), await add("other")];
    await laptop.put(FIRST);
    await close();
    await laptop.put({ "value-A": "pending" });
    await restart();
    await other.put({ "value-A": "later" });
    const values = await laptop.read();
    expect(values["value-A"]).toBe("later");
    expect(Object.values(values)).toContain("pending");
  });

  it("a key from an outage does not replace the one in use, and lists are joined", async () => {
    const { add, close, restart } = await startInfisical();
    const [laptop, other] = [await add("laptop"), await add("other")];
    await laptop.put(FIRST);
    await other.put({ "disk-key": "in use", "sops-own-keys": "one" });
    await close();
    await laptop.put({ "disk-key": "generated", "sops-own-keys": "two" });
    await restart();
    const values = await laptop.read();
    expect(values).toMatchObject({ "disk-key": "in use", "sops-own-keys": "one\ntwo" });
    expect(Object.values(values)).toContain("generated");
  });

  it("a computer that has only logged in knows the keys during an outage", async () => {
    const { add, close } = await startInfisical();
    await (await add("laptop")).put({ ...FIRST, "disk-key": "in use" });
    const other = await add("other");
    await openSecretStore(await other.load()).get("talos-secrets");
    await close();
    expect((await openSecretStore(await other.load(), () => {}).get("disk-key"))?.reveal()).toBe("in use");
  });

  it("a restore into an empty project does not take a backup's replaced secrets", async () => {
    const laptop = await (await startInfisical()).add("laptop");
    await laptop.put(FIRST);
    await laptop.put({ ...ROTATED, generation: "1" });
    const other = await (await startInfisical("empty")).add("other");
    const restored = { secrets: new Map(Object.entries(toSecrets(FIRST))), hypervisor: "lab:fort" };
    const refusal = await fetchSecrets({ ...(await other.load()), restored }).catch((error) => error);
    await other.run(refusal.hint.replace("castle secrets ", ""));
    expect(await other.read()).toMatchObject(ROTATED);
  });
});

describe("a write that Infisical does not accept", () => {
  const LARGE = "x".repeat(1_300_000);

  it("is refused beforehand if it is too large", async () => {
    const laptop = await (await startInfisical()).add("laptop");
    await laptop.put(FIRST);
    expect(await laptop.set("A", LARGE)).toMatchObject({ exit: 2, stderr: expect.stringContaining("1 MiB") });
    expect(await laptop.read()).toEqual(FIRST);
  });

  it.each<Parameters<typeof writeInfisicalSettings>[1]>([
    { permissions: [{ subject: "secrets", action: ["read"], secretPath: "/**" }] },
    { writes: "approval" },
    { writes: "fail" },
  ])("is reported as queued with %j", async (settings) => {
    const { add, server } = await startInfisical();
    const [laptop, other] = [await add("laptop"), await add("other")];
    await laptop.put(FIRST);
    await writeInfisicalSettings(server, settings);
    const { exit, stdout, stderr } = await laptop.set("A", "b");
    expect([exit, stdout]).toEqual([3, expect.stringMatching(/^Queued A /)]);
    expect(stderr).not.toContain("responds");
    expect(await other.get("A")).toBe("a");
    await writeInfisicalSettings(server, {});
    expect(await laptop.set("A", "b")).toMatchObject({
      exit: 0,
      stdout: expect.stringMatching(/^Stored A /),
    });
    expect(await other.get("A")).toBe("b");
  });

  it("is reported by a command that does not work offline, such as render", async () => {
    const { add, server } = await startInfisical();
    const laptop = await add("laptop");
    await laptop.put(FIRST);
    await writeInfisicalSettings(server, { writes: "fail" });
    const events: unknown[] = [];
    await openSecretStore({ ...(await laptop.load()), report: (one) => events.push(one) }).put(
      toSecrets({ "disk-key": "key" }),
    );
    expect(events).toMatchObject([
      { type: "warning", message: expect.stringContaining("disk-key was not stored") },
    ]);
  });

  it("no longer blocks the queue of 0.5.0, whose values read as before", async () => {
    await cp(locateFile("vault"), locate("server/vault.json"));
    const { add } = await startInfisical();
    const [laptop, other] = [await add("laptop"), await add("other")];
    await mkdir(join(laptop.cwd, ".castle/fort"), { recursive: true });
    for (const name of ["secrets-copy", "secrets-waiting"]) {
      const text = (await readFile(locateFile(name), "utf8")).replace("LARGE", LARGE);
      const sealed = await encryptAge(text, await deriveRecipient(key));
      await writeFile(join(laptop.cwd, `.castle/fort/${name}.age`), armor.encode(sealed));
    }
    const [lookalike, former] = ['castle-json:" a "', "MANIFESTS-former-20270110T064829Z"];
    expect(await other.get("QUEUED")).toBe("secrets/no-value");

    const { hint } = await laptop.run("sync");
    expect(await other.read()).toEqual({
      ...FIRST,
      "value-STORED": lookalike,
      "value-TRIMMED": "pass word",
      "value-MANIFESTS": "small",
      "value-QUEUED": lookalike,
      "value-SPACE": " a ",
    });
    expect((await laptop.get(former)) === LARGE).toBe(true);
    await recordRecipient(
      await laptop.load(),
      openSecretStore(await laptop.load(), () => {}),
      true,
    );
    expect(await other.read()).toHaveProperty("backup-recipients");

    const drop = /sync --drop \S+/.exec(hint)?.[0] ?? "";
    for (const line of [drop, drop, "sync"]) expect(await laptop.run(line)).toMatchObject({ written: [] });
    expect(await laptop.run("recover")).toMatchObject({ entries: [] });
    expect((await laptop.get(former)) === LARGE).toBe(true);
  });

  it("cannot be dropped if it is a key", async () => {
    const { add, server } = await startInfisical();
    const laptop = await add("laptop");
    await laptop.put(FIRST);
    await writeInfisicalSettings(server, { writes: "approval" });
    await laptop.put({ "volumes-key": "key", "value-A": "b" });
    expect(await laptop.run("sync --drop volumes-key")).toMatchObject({
      details: { waiting: ["value-A", "volumes-key"] },
    });
    expect(await laptop.run("sync --drop A")).toMatchObject({ details: { waiting: ["volumes-key"] } });
    expect(await laptop.read()).toEqual({ ...FIRST, "volumes-key": "key" });
  });
});
