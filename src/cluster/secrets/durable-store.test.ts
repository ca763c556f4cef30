import { describe, expect, it } from "vitest";
import { openCheckout } from "../../../test/fixtures/checked-out-cluster.ts";
import { readGeneration } from "../infrastructure/generation.ts";
import { Secret } from "../../support/secret.ts";
import { assertDurable, createRotationStore } from "./durable-store.ts";

const STRICT = { acceptKeyLoss: false };

/** The same checkout in a CI job. @param to backup.to */
async function open(to: string | undefined, hasBackup: boolean) {
  const checkout = await openCheckout(to === undefined ? "" : `backup: { to: "${to}" }`);
  if (hasBackup) await checkout.addBackup(1);
  const { context } = checkout;
  return { ...checkout, job: { ...context, env: { ...context.env, CI: "true" } } };
}

describe("a rotation in a CI job", () => {
  it.each([
    [undefined, true],
    ["backups", true],
    ["..backups", true],
    ["../nas", false],
  ])("is refused with backup.to %s, which has a backup: %s", async (to, hasBackup) => {
    const { context, job } = await open(to, hasBackup);
    await expect(assertDurable(job, STRICT, "git")).rejects.toMatchObject({ code: "secrets/not-durable" });
    await expect(assertDurable(job, { acceptKeyLoss: true }, "git")).resolves.toBeUndefined();
    await expect(assertDurable(context, STRICT, "git")).resolves.toBeUndefined();
  });

  it("may rely on a folder outside the checkout that has backups, except for the age identity", async () => {
    const { job } = await open("../nas", true);
    await expect(assertDurable(job, STRICT, "git")).resolves.toBeUndefined();
    await expect(assertDurable(job, STRICT, "age-identity")).rejects.toThrow("only on its disk");
  });
});

describe("a write of a rotation", () => {
  const values = { "volumes-key": new Secret("new") };

  it("increases the generation, by which other computers notice that they are outdated", async () => {
    const { context, run } = await open(undefined, false);
    const store = createRotationStore(context, run, STRICT, "rotate git");
    await store.put(values);
    await store.put(values);
    expect(await readGeneration(run.store)).toBe(2);
  });

  it("fails if its only copy is on the disk of a CI job", async () => {
    const { job, run } = await open(undefined, false);
    await expect(createRotationStore(job, run, STRICT, "rotate git").put(values)).rejects.toMatchObject({
      code: "secrets/not-durable",
    });
  });
});
