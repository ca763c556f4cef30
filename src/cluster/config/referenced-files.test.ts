// oxlint-disable no-template-curly-in-string -- placeholders are the subject
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import { afterEach, beforeEach, expect, test } from "vitest";
import { fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { saveValues } from "../../clients/secrets/values.ts";
import { assertUnlocked, listLocked } from "../../spec/locked-files.ts";
import { Secret } from "../../support/secret.ts";
import { parseWithFiles } from "./referenced-files.ts";
import { openSecretStore } from "../secrets/secret-store.ts";
import { loadCastle } from "./spec-file.ts";

const identity = await generateIdentity();
const SPEC = `${PROXMOX_SPEC}talos:
  patches:
    - { machine: { env: { A: "\${KEY}" } }, cluster: { proxy: { disabled: true } } }
`;

let cwd: string;
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-values-"));
  await writeFile(join(cwd, "castle.yaml"), SPEC);
});
afterEach(() => rm(cwd, { recursive: true }));

const createContext = (env = {}) => ({
  ...fakeTerminal({ cwd }).context,
  env: { HOME: cwd, CASTLE_AGE_IDENTITY: identity, ...env },
});
const load = (env = {}) => loadCastle(createContext(env), "castle.yaml");
const withValue = (A: string) => ({ talos: { patches: [{ content: { machine: { env: { A } } } }] } });

async function save(KEY: string): Promise<void> {
  const loaded = await load({ KEY });
  await saveValues({ ...loaded, store: openSecretStore(loaded) });
}

test("a value from the environment is saved, and a new one takes precedence", async () => {
  await save("one");
  expect((await load()).castle).toMatchObject(withValue("one"));
  expect((await load({ KEY: "two" })).castle).toMatchObject(withValue("two"));
});

test.each([{}, { KEY: "" }])("a missing value stops only what configures nodes: %j", async (env) => {
  const { castle } = await load(env);
  expect(castle.network.kubeProxy).toBe(false);
  expect(() => assertUnlocked(castle)).toThrow(
    expect.objectContaining({
      code: "secrets/no-value",
      hint: expect.stringContaining("castle secrets set KEY < FILE"),
    }),
  );
});

test("a value in a store that cannot be decrypted is locked, and not missing", async () => {
  await save("one");
  const { castle } = await load({ CASTLE_AGE_IDENTITY: await generateIdentity() });
  expect(listLocked(castle)).toMatchObject([{ name: "${KEY}", isMissing: false }]);
  expect(() => assertUnlocked(castle)).toThrow("cannot be decrypted");
});

test("a backup supplies a value that the store lacks", async () => {
  const backup = {
    spec: SPEC,
    read: () => undefined,
    keys: [],
    secrets: new Map([["value-KEY", new Secret("saved")]]),
  };
  const parse = () => parseWithFiles(createContext(), { file: "castle.yaml", text: SPEC }, backup);
  expect(await parse()).toMatchObject({ castle: withValue("saved") });
  await save("newer");
  expect(await parse()).toMatchObject({ castle: withValue("newer") });
});
