// oxlint-disable no-template-curly-in-string -- placeholders are the subject
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { castle, fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import type { CastleContext } from "../context/context.ts";
import { openSecretStore } from "../secrets/secret-store.ts";
import { loadCastle, parseSpecFile } from "../config/spec-file.ts";
import { saveValues } from "../../clients/secrets/values.ts";
import { getAt } from "../../spec/config-tree.ts";
import { editVersions } from "../../spec/edit/versions-edit.ts";
import { assertUnlocked } from "../../spec/locked-files.ts";
import { listFileBytes } from "../../spec/values.ts";
import { Secret } from "../../support/secret.ts";
import { reviewPlan } from "./review.ts";

type Strings = Readonly<Record<string, string>>;

let cwd: string;
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-values-"));
});
afterEach(() => rm(cwd, { recursive: true }));

/** Its lab is not running, so no node responds. */
const formatSpec = (env: Strings) =>
  `castle: home\nhypervisor: { lab: { name: values } }\ntalos: { patches: [${JSON.stringify({ machine: { env } })}] }\n`;
const writeSpec = (env: Strings) => writeFile(join(cwd, "castle.yaml"), formatSpec(env));
const addEnv = (env: Strings) => ({ cwd, env: { ...fakeTerminal({ cwd }).context.env, ...env } });
const load = (env: Strings = {}) => loadCastle(fakeTerminal(addEnv(env)).context, "castle.yaml");
const save = (context: CastleContext) => saveValues({ ...context, store: openSecretStore(context) });

function readPatch({ castle: cluster }: Pick<CastleContext, "castle">): unknown {
  assertUnlocked(cluster);
  return getAt(cluster.talos.patches[0]?.content, "machine.env");
}

async function listEffects(context: CastleContext, kind: "reconcile" | "upgrade" | "commit" = "reconcile") {
  return (await reviewPlan(context, undefined, { effects: [{ kind }] })).effects.slice(1);
}

async function openBackup(patch: Strings, values: Strings, env: Strings): Promise<CastleContext> {
  const [{ context }, text] = [fakeTerminal(addEnv(env)), formatSpec(patch)];
  const entries = Object.entries({ talosconfig: "saved", ...values });
  const secrets = new Map(entries.map(([name, value]) => [name, new Secret(value)]));
  const backup = { read: () => undefined, keys: [], secrets, spec: text };
  return { ...context, ...(await parseSpecFile(context, { file: "castle.yaml", text }, backup)) };
}

describe("a variable", () => {
  const REPLACEMENT = [{ kind: "replace-value", name: "PASS" }];
  beforeEach(() => writeSpec({ A: "${PASS}" }));

  test("is an effect if it differs from the store, and the command may configure a node", async () => {
    const first = await load({ PASS: "hunter1" });
    expect(await listEffects(first)).toEqual([]);
    await save(first);
    expect(await listEffects(first)).toEqual([]);
    const second = await load({ PASS: "hunter2" });
    expect(await listEffects(second)).toEqual(REPLACEMENT);
    expect(await listEffects(second, "upgrade")).toEqual(REPLACEMENT);
    expect(await listEffects(second, "commit")).toEqual([]);
  });

  test("is compared with the backup if the store is lost", async () => {
    const context = await openBackup({ A: "${PASS}" }, { "value-PASS": "hunter1" }, { PASS: "hunter2" });
    expect(await listEffects(context)).toEqual(REPLACEMENT);
  });

  test.each(["plan", "up --dry-run"])("that replaces a value shows in castle %s", async (line) => {
    await save(await load({ PASS: "hunter1" }));
    const { stdout } = await castle(addEnv({ PASS: "hunter2" }), ...line.split(" "));
    expect(stdout.match(/replace the stored value of PASS/g)).toHaveLength(1);
  });

  test("leaves a copy of the value that it replaces", async () => {
    await save(await load({ PASS: "hunter1" }));
    let output = "";
    await save({ ...(await load({ PASS: "hunter2" })), report: (one) => (output += JSON.stringify(one)) });
    expect(output).not.toContain("hunter");
    await castle({ cwd }, "secrets", "get", /secrets get (\S+)/.exec(output)?.[1] ?? "", "copy");
    expect(await readFile(join(cwd, "copy"), "utf8")).toBe("hunter1");
    expect(readPatch(await load())).toEqual({ A: "hunter2" });
  });

  test.each(["validate", "plan"])("is named by castle %s", async (command) => {
    const text = (await castle(addEnv({ PASS: "hunter1" }), command)).stdout;
    const json = (await castle(addEnv({ PASS: "hunter1" }), command, "-o", "json")).stdout;
    expect(text).toContain("from the environment: PASS");
    expect(json).toMatch(/"variables": \[\s+"PASS"\s+\]/);
    expect(text + json).not.toContain("hunter");
  });
});

describe("a cluster of an earlier release", () => {
  const WRITTEN = { A: "${LANG}", B: "$${LANG}" };
  const GUESS = [{ kind: "assume-placeholders" }];

  /** @param running what that release has left in .castle/ */
  async function create(written: Strings, running?: Strings): Promise<void> {
    await writeSpec(written);
    const context = await load();
    await openSecretStore(context).put({ talosconfig: new Secret("saved") });
    const folder = join(cwd, ".castle/home/talos");
    await mkdir(folder, { recursive: true });
    for (const { name } of running === undefined ? [] : context.castle.nodes)
      await writeFile(join(folder, `${name}.yaml`), JSON.stringify({ machine: { env: running } }));
  }

  test.each<Strings>([{}, { LANG: "C" }])("keeps the text that its nodes run, with %j", async (env) => {
    await create(WRITTEN, WRITTEN);
    const context = await load(env);
    expect(readPatch(context)).toEqual(WRITTEN);
    expect(await listEffects(context)).toEqual([]);
    expect(listFileBytes(context.castle).size).toBe(0);
    const versions = { kubernetes: context.castle.kubernetes.version };
    expect(readPatch(editVersions(context.text, context.path, versions, context.castle.files))).toEqual(
      WRITTEN,
    );
    await save(context);
    await rm(join(cwd, ".castle"), { recursive: true });
    expect(readPatch(await load(env))).toEqual(WRITTEN);
    expect(await openSecretStore(context).get("value-LANG")).toBeUndefined();
  });

  test("fills in the strings that are added or edited later", async () => {
    await create(WRITTEN, WRITTEN);
    await save(await load());
    await writeSpec({ ...WRITTEN, C: "${LANG}" });
    await save(await load({ LANG: "C" }));
    expect(readPatch(await load())).toEqual({ ...WRITTEN, C: "C" });
    await writeSpec({ A: "$${LANG}", B: "$$${LANG}" });
    expect(readPatch(await load())).toEqual(WRITTEN);
  });

  test("keeps the escape that its release has applied, and takes a new variable", async () => {
    await create(WRITTEN, { B: "${LANG}" });
    const context = await load({ LANG: "C" });
    expect(readPatch(context)).toEqual({ A: "C", B: "${LANG}" });
    expect(await listEffects(context)).toEqual([]);
  });

  test("asks once if nothing shows what its nodes run", async () => {
    await create({ B: "$${LANG}" });
    expect(await listEffects(await load())).toEqual(GUESS);
    await save(await load());
    expect(await listEffects(await load())).toEqual([]);
    expect((await castle({ cwd }, "validate")).stdout).not.toContain("add quotes");
  });

  test("is restored from a backup alone", async () => {
    const older = await openBackup(WRITTEN, {}, { LANG: "C" });
    expect(readPatch(older)).toEqual(WRITTEN);
    expect(await listEffects(older)).toEqual(GUESS);
    expect(readPatch(await openBackup(WRITTEN, { "value-LANG": "C" }, {}))).toEqual({ A: "C", B: "${LANG}" });
  });
});
