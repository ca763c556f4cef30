import { rm } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { openBackupStorage } from "../../src/cluster/context/backups.ts";
import { fetchSecrets } from "../../src/cluster/context/current-secrets.ts";
import { CLIENT_ID, CLIENT_SECRET, openSecretStore } from "../../src/cluster/context/secret-store.ts";
import { serveInfisical } from "../../src/lab/infisical/server.ts";
import { recordRecipient, resolveRecipients } from "../../src/cluster/context/recipients.ts";
import { deriveRecipient } from "../../src/clients/secrets/age.ts";
import { readAllSecrets } from "../../src/clients/secrets/store.ts";
import {
  createComputer,
  createRoot,
  FIRST,
  key,
  locate,
  NAS,
  ROTATED,
  toSecrets,
} from "../fixtures/checkouts.ts";

beforeEach(createRoot);

async function startInfisical(name = "server", port = 0) {
  const server = await serveInfisical({ folder: locate(name), port });
  onTestFinished(() => server.close().catch(() => {}));
  const spec = `${NAS}\nsecrets: { infisical: { project: ${server.project}, environment: prod, url: "${server.url}" } }`;
  const env = { [CLIENT_ID]: server.clientId, [CLIENT_SECRET]: server.clientSecret };
  return {
    close: () => server.close(),
    restart: () => startInfisical(name, Number(new URL(server.url).port)),
    add: (computer: string, variables = {}) => createComputer(computer, spec, { ...env, ...variables }),
  };
}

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
