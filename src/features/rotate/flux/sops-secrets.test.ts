import { expect, it, onTestFinished } from "vitest";
import { memoryStore } from "../../../../test/fixtures/memory-store.ts";
import { openObjectApi } from "../../../../test/fixtures/object-api.ts";
import { findKeys, OWN_KEYS, readSopsKeys } from "../../../clients/secrets/own-keys.ts";
import { SOPS_KEY } from "../../../clients/secrets/sops.ts";
import { SOPS_SECRET } from "../../../manifests/platform/flux-sync.ts";
import { Secret } from "../../../support/secret.ts";
import { dropKeys, trustKeys } from "./sops-secrets.ts";

const PREFIX = "AGE-SECRET-KEY-";
const toKey = (name: string) => new Secret(PREFIX + name);
const toNames = (keys: readonly Secret[]) =>
  [...new Set(keys.map((key) => key.reveal().slice(PREFIX.length)))].toSorted();
const CHANGES = [{ from: toKey("OLD"), to: toKey("NEW") }] as const;

/** Besides castle's Secret, Flux decrypts with one that has a copy of the cluster's key, and with one that has not. */
async function open() {
  const api = await openObjectApi();
  onTestFinished(() => api.server.close());
  api.addSecret("apps/copy", { "age.agekey": `${PREFIX}OLD\n${PREFIX}TEAM` });
  api.addSecret("apps/other", { "age.agekey": `${PREFIX}TEAM` });
  for (const name of ["copy", "other"])
    api.add(`kustomizations/apps/${name}`, {
      spec: { decryption: { provider: "sops", secretRef: { name } } },
    });
  const store = memoryStore(new Map(Object.entries({ [SOPS_KEY]: toKey("OLD"), [OWN_KEYS]: toKey("MINE") })));
  const { signal } = new AbortController();
  const readKeys = () =>
    [`flux-system/${SOPS_SECRET}`, "apps/copy", "apps/other"].map((id) =>
      toNames(findKeys(Object.values(api.readSecret(id)).join("\n"))).join(" "),
    );
  return { run: { api: api.server.api, store, signal, timeout: 20_000, now: () => new Date() }, readKeys };
}

const BOTH = ["MINE NEW OLD", "NEW OLD TEAM", "TEAM"];

it("the new key is added wherever Flux has the old one, and nowhere else", async () => {
  const { run, readKeys } = await open();
  await trustKeys(run, CHANGES);
  expect(readKeys()).toEqual(BOTH);
});

it("only the old key is dropped, and castle can still decrypt with it", async () => {
  const { run, readKeys } = await open();
  await trustKeys(run, CHANGES);
  expect(await dropKeys(run, CHANGES)).toEqual([expect.stringContaining("apps/copy had the old key")]);
  expect(readKeys()).toEqual(["MINE NEW", "NEW TEAM", "TEAM"]);
  expect(toNames(await readSopsKeys(run.store))).toEqual(["MINE", "NEW", "OLD"]);
});

it("a dropped key can be put back everywhere, if a Kustomization turns out to need it", async () => {
  const { run, readKeys } = await open();
  for (const step of [trustKeys, dropKeys, trustKeys]) await step(run, CHANGES);
  expect(readKeys()).toEqual(BOTH);
});
