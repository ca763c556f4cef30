import { randomBytes } from "node:crypto";
import { cp, mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { deriveRecipient, generateKey } from "../../src/clients/secrets/age.ts";
import { extendStore } from "../../src/clients/secrets/store.ts";
import { putWithCopy } from "../../src/clients/secrets/values.ts";
import { readSecrets } from "../../src/cluster/backup/take/create-backup.ts";
import { sealForSchedule } from "../../src/cluster/backup/schedule/install-schedule.ts";
import { openSecretStore } from "../../src/cluster/secrets/secret-store.ts";
import { Secret } from "../../src/support/secret.ts";
import {
  createComputer,
  createRoot,
  FIRST,
  key,
  locate,
  NAS,
  now,
  startInfisical,
} from "../fixtures/checkouts.ts";

beforeEach(createRoot);

describe.each(["a file", "Infisical"])("a replaced value in %s", (kind) => {
  /** Each further computer starts with the first one's file, as after git pull. */
  async function createTeam(backup: string, values: Record<string, string> = FIRST) {
    const create =
      kind === "Infisical"
        ? (await startInfisical()).add
        : (name: string, variables = {}, spec = "") => createComputer(name, spec, variables);
    const laptop = await create("laptop", {}, backup);
    await laptop.put(values);
    const add = async (name: string, variables = {}, from = laptop) => {
      const computer = await create(name, variables, backup);
      if (kind !== "Infisical") await cp(from.file, computer.file);
      return computer;
    };
    return { laptop, add };
  }

  it.each([FIRST, { "value-A": "a" }])("is in the history, and not in a store with %j", async (values) => {
    const { laptop, add } = await createTeam(NAS, values);
    const copies = [];
    for (const value of ["b", "a", "c"]) copies.push((await laptop.set("A", value)).former);
    expect(await laptop.read()).toEqual({ ...values, "value-A": "c" });
    for (const computer of [laptop, await add("other")])
      expect(await Promise.all(copies.map(computer.get))).toEqual(["a", "b", "a"]);
  });

  it("is saved again if the history was deleted", async () => {
    const { laptop, add } = await createTeam("");
    await rm(laptop.home, { recursive: true });
    const { former } = await laptop.set("A", "b");
    expect(await laptop.get(former)).toBe("a");
    expect(await (await add("other")).run(`get ${former} file`)).toMatchObject({
      hint: expect.stringContaining("on the computer that replaced it"),
    });
  });

  it("stays in the store if the history cannot be written", async () => {
    const { laptop } = await createTeam("");
    await rm(laptop.home, { recursive: true });
    await writeFile(laptop.home, "");
    const { former } = await laptop.set("A", "b");
    expect(await laptop.read()).toEqual({ ...FIRST, "value-A": "b", [`value-${former}`]: "a" });
  });

  it("stays in the store if the backup location does not have it", async () => {
    await writeFile(locate("nas"), "");
    const { laptop, add } = await createTeam(NAS);
    const { former } = await laptop.set("A", "b");
    expect(await (await add("other")).get(former)).toBe("a");
  });

  it.each(kind === "Infisical" ? ["identity"] : [])(
    "stays in the store if this computer has a replaced %s",
    async () => {
      const { laptop } = await createTeam(NAS, {
        ...FIRST,
        "former-age-identities": key.reveal(),
        "backup-recipients": await deriveRecipient(await generateKey()),
      });
      expect(await laptop.get((await laptop.set("A", "b")).former)).toBe("a");
    },
  );

  it.each([true, false])("outlasts a CI job (a location with backups: %s)", async (hasBackups) => {
    const { add } = await createTeam(NAS);
    await mkdir(locate("nas"), { recursive: true });
    if (hasBackups) await writeFile(locate("nas/fort-20260102T030405.000Z.castle-backup.age"), "");
    const job = await add("job", { CI: "true" });
    await job.set("A", "only in CI");
    const { former } = await job.set("A", "c");
    const other = await add("other", {}, job);
    for (const folder of [job.cwd, job.home, ...(hasBackups ? [] : [locate("nas")])])
      await rm(folder, { recursive: true });
    expect(await other.get(former)).toBe("only in CI");
    expect(`value-${former}` in (await other.read())).toBe(!hasBackups);
  });

  it("is in the history before it is replaced, and the next run finishes", async () => {
    const { laptop } = await createTeam("");
    await rm(laptop.home, { recursive: true });
    const store = extendStore(openSecretStore(await laptop.load()), {
      put: () => Promise.reject(new Error("killed")),
    });
    await expect(putWithCopy({ store, now }, "value-A", new Secret("b"))).rejects.toThrow("killed");
    expect(await readdir(join(laptop.home, ".local/state/castle/secrets/fort"))).toHaveLength(1);
    expect(await laptop.read()).toEqual(FIRST);
    expect(await laptop.get((await laptop.set("A", "b")).former)).toBe("a");
  });

  it("of 0.5.0 stays readable without a history, and does not block the backup schedule", async () => {
    const { laptop, add } = await createTeam("");
    const values = [1, 2, 3, 4].map(() => randomBytes(270_000).toString("base64"));
    // That release kept each replaced value in the store, under a name like these.
    const copies = values.map((_, index) => `A-former-20260501T00000${index}Z`);
    for (const [index, former] of ["a", ...values.slice(0, 3)].entries())
      await laptop.put({ [`value-${copies[index]}`]: former, "value-A": values[index] ?? "" });
    const last = (await laptop.set("A", "small")).former;
    expect((await laptop.get(last)) === values[3]).toBe(true);
    await laptop.set("A", values[3] ?? "");
    const other = await add("other");
    for (const [index, value] of ["a", ...values.slice(0, 3)].entries())
      expect((await other.get(copies[index] ?? "")) === value).toBe(true);
    const secrets = await readSecrets(openSecretStore(await other.load()));
    const sealed = await sealForSchedule({ spec: "", files: new Map(), secrets }, await deriveRecipient(key));
    expect(sealed.length).toBeLessThan(300_000);
  });
});
