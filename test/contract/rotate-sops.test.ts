import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import * as programs from "../../src/support/run.ts";
import { applyObjects } from "../../src/clients/kubernetes/apply.ts";
import { buildSopsSecret } from "../../src/cluster/platform/sops-secret.ts";
import { deriveRecipient, generateKey } from "../../src/clients/secrets/age.ts";
import { addOwnKeys } from "../../src/clients/secrets/own-keys.ts";
import { Secret } from "../../src/support/secret.ts";
import { checkCurrent, createCluster, createRemote } from "../fixtures/rotating-cluster.ts";
import { sopsFile } from "../fixtures/sops-file.ts";

const SECRET = "apiVersion: v1\nkind: Secret\nmetadata:\n    name: a\nstringData:\n    password: horse";
const FILES = {
  "a.yaml": SECRET,
  "b.env": "password=horse",
  "c.json": '{ "password": "horse" }',
  "d.ini": "password = horse",
  "e.txt": "horse",
};

async function createWithSops() {
  const remote = await createRemote();
  const cluster = await createCluster("gitops: {}", {}, remote.url);
  await applyObjects(cluster.api.server.api, [await buildSopsSecret(cluster.openRun().store)]);
  cluster.api.add("gitrepositories/flux-system/flux-system", {
    spec: { url: remote.url, ref: { branch: "main" } },
  });
  const sops = async (name: string, text: string, flags: readonly string[], keys = "") => {
    const file = join(cluster.context.folder, name);
    await writeFile(file, `${text}\n`);
    return (await programs.run("sops", [...flags, file], { env: { SOPS_AGE_KEY: keys }, accept: [128] }))
      .stdout;
  };
  const encrypt = async (name: string, text: string, ...keys: Secret[]) =>
    sops(name, text, ["encrypt", "--age", (await Promise.all(keys.map(deriveRecipient))).join()]);
  const readFluxKeys = (id = "flux-system/sops-age") => Object.values(cluster.api.readSecret(id)).join("\n");
  const decrypt = async (name: string, keys = readFluxKeys()) =>
    sops(name, await remote.git("show", `main:${name}`), ["decrypt"], keys);
  return { ...cluster, remote, encrypt, decrypt, readFluxKeys, key: await cluster.read("sops-age-key") };
}

describe("the rotation of the SOPS key", { timeout: 120_000 }, () => {
  it("resumes after a kill at any moment, and Flux and an earlier backup decrypt the file throughout", async () => {
    const cluster = await createWithSops();
    await cluster.remote.commit({ "a.yaml": await cluster.encrypt("a.yaml", SECRET, cluster.key) });
    const open = await cluster.backUp();
    const moments = await cluster.killAtEachMoment("sops-key", async () => {
      const old = (await cluster.read("sops-age-key")).reveal();
      const killed = async () => {
        const { secrets } = await open();
        const restored = (["sops-age-key", "sops-own-keys"] as const).map(
          (name) => secrets.get(name)?.reveal() ?? "",
        );
        expect([
          await cluster.decrypt("a.yaml"),
          await cluster.decrypt("a.yaml", restored.join("\n")),
        ]).toEqual([SECRET, SECRET]);
      };
      const finished = async () => {
        await killed();
        expect(await cluster.decrypt("a.yaml", old)).toBe("");
        expect(cluster.readFluxKeys()).toBe((await cluster.read("sops-age-key")).reveal());
      };
      return { killed, finished };
    });
    expect(moments).toBeGreaterThan(8);
  });

  it("keeps a checkout from before it from giving Flux the old key again", async () => {
    const cluster = await createWithSops();
    await cluster.rotate("sops-key");
    await cluster.rotate("sops-key");
    await checkCurrent(cluster);
    await cluster.openRun().store.put({ "sops-age-key": cluster.key });
    await expect(checkCurrent(cluster)).rejects.toMatchObject({
      code: "secrets/outdated",
      hint: expect.stringContaining("fort.secrets.age"),
    });
  });

  it("re-encrypts every format in one commit, keeps other recipients, and updates .sops.yaml", async () => {
    const cluster = await createWithSops();
    const [other, old] = [await generateKey(), await deriveRecipient(cluster.key)];
    const files = await Promise.all(
      Object.entries(FILES).map(async ([name, text]) => [
        name,
        await cluster.encrypt(name, text, cluster.key, other),
      ]),
    );
    await cluster.remote.commit({
      ...Object.fromEntries(files),
      ".sops.yaml": `creation_rules: [{ age: ${old} }]`,
      "notes.md": old,
    });
    await cluster.rotate("sops-key");
    for (const name of Object.keys(FILES))
      for (const keys of [cluster.readFluxKeys(), other.reveal()])
        expect(await cluster.decrypt(name, keys)).toContain("horse");
    expect(await cluster.remote.git("grep", "-l", old, "main")).toBe("main:notes.md");
    expect(await cluster.remote.git("show", "main:.sops.yaml")).toContain(
      await deriveRecipient(await cluster.read("sops-age-key")),
    );
    expect(await cluster.remote.commits()).toBe(3);
  });

  it("re-encrypts a file that Flux accepts after an edit of its plain fields and quotes", async () => {
    const cluster = await createWithSops();
    const secret = { namespace: "a", name: "one", stringData: { password: "horse" } };
    const file = await sopsFile(secret, await deriveRecipient(cluster.key), new Date());
    await cluster.remote.commit({
      "a.yaml": file.replace("name: one", "name: two").replace(/lastmodified: "(.*)"/, "lastmodified: $1"),
    });
    await cluster.rotate("sops-key");
    expect(await cluster.decrypt("a.yaml")).toMatch(/name: two[^]*password: horse/);
  });

  it("replaces the user's key only with CASTLE_SOPS_AGE_KEY, also in the Secret of their own Flux", async () => {
    const cluster = await createWithSops();
    const [own, next] = [await generateKey(), await generateKey()];
    await addOwnKeys(cluster.openRun().store, [own]);
    cluster.api.addSecret("apps/keys", { "age.agekey": own.reveal() });
    cluster.api.add("kustomizations/apps/tree", { spec: { decryption: { secretRef: { name: "keys" } } } });
    await cluster.remote.commit({ "a.yaml": await cluster.encrypt("a.yaml", SECRET, own) });
    expect(await cluster.rotate("sops-key")).toContain(
      `Flux keeps your keys for ${await deriveRecipient(own)}`,
    );
    expect(cluster.readFluxKeys()).toContain(own.reveal());
    cluster.env["CASTLE_SOPS_AGE_KEY"] = next.reveal();
    expect(await cluster.rotate("sops-key")).toContain("Your Secret apps/keys had the old key");
    expect(cluster.readFluxKeys()).not.toContain(own.reveal());
    expect(cluster.readFluxKeys("apps/keys")).toBe(next.reveal());
    expect([
      await cluster.decrypt("a.yaml", next.reveal()),
      await cluster.decrypt("a.yaml", own.reveal()),
    ]).toEqual([SECRET, ""]);
  });

  it("keeps the old key while a Kustomization with another source needs it", async () => {
    const cluster = await createWithSops();
    cluster.api.add("kustomizations/apps/other", {
      spec: { decryption: {}, sourceRef: { kind: "OCIRepository", name: "other" } },
    });
    const hasOld = () => cluster.readFluxKeys().includes(cluster.key.reveal());
    cluster.api.hooks.findFailure = (id) =>
      id.endsWith("/other") && !hasOld() ? "decryption failed for 'Secret/a'" : undefined;
    await expect(cluster.rotate("sops-key")).rejects.toThrow("Kustomization apps/other needs it");
    expect(hasOld()).toBe(true);
    delete cluster.api.hooks.findFailure;
    await cluster.rotate("sops-key");
    expect(hasOld()).toBe(false);
  });

  it.each(["", " ", "  "])("keeps the old key for an encrypted file in base64 after %j", async (padding) => {
    const cluster = await createWithSops();
    await cluster.remote.commit({
      "a.yaml": `data: { file: ${btoa(padding + (await cluster.encrypt("a.yaml", SECRET, cluster.key)))} }`,
    });
    await expect(cluster.rotate("sops-key")).rejects.toThrow(
      "a.yaml in the GitOps repository has SOPS content",
    );
    expect(cluster.readFluxKeys()).toContain(cluster.key.reveal());
  });

  it("pushes to another branch if main is protected, and finishes after the merge", async () => {
    const cluster = await createWithSops();
    const { remote } = cluster;
    await remote.commit({ "a.yaml": await cluster.encrypt("a.yaml", SECRET, cluster.key) });
    await remote.hook("update", '[ "$1" != refs/heads/main ]');
    await expect(cluster.rotate("sops-key")).rejects.toMatchObject({ code: "gitops/declined" });
    await remote.git(
      "update-ref",
      "refs/heads/main",
      await remote.git("for-each-ref", "--format=%(refname)", "refs/heads/castle-*"),
    );
    await cluster.rotate("sops-key");
    expect([await cluster.decrypt("a.yaml"), await cluster.decrypt("a.yaml", cluster.key.reveal())]).toEqual([
      SECRET,
      "",
    ]);
  });
});
