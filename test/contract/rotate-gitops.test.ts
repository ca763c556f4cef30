import { mkdir, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { createServer } from "node:https";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import * as programs from "../../src/support/run.ts";
import { CastleError } from "../../src/errors/castle-error.ts";
import { applyObjects } from "../../src/kubernetes/apply.ts";
import { serverCertificate } from "../../src/lab/hypervisor/certificate.ts";
import { serveGit } from "../../src/lab/lan/git-server.ts";
import { listenOnLoopback } from "../../src/lab/lan/loopback.ts";
import { ensureGitAccess, readGitAccess } from "../../src/lifecycle/platform/gitops/git-access.ts";
import { assertNotRetired } from "../../src/lifecycle/platform/retired-credentials.ts";
import { buildSopsSecret } from "../../src/lifecycle/platform/sops-secret.ts";
import { deriveRecipient, generateKey } from "../../src/secrets/age.ts";
import { addOwnKeys } from "../../src/secrets/own-keys.ts";
import { Secret } from "../../src/support/secret.ts";
import { GitRemote } from "../fixtures/git-remote.ts";
import { type Cluster, createCluster } from "../fixtures/rotating-cluster.ts";
import { sopsFile } from "../fixtures/sops-file.ts";

const SECRET = "apiVersion: v1\nkind: Secret\nmetadata:\n    name: a\nstringData:\n    password: horse";
const FILES = {
  "a.yaml": SECRET,
  "b.env": "password=horse",
  "c.json": '{ "password": "horse" }',
  "d.ini": "password = horse",
  "e.txt": "horse",
};

async function createRemote(): Promise<GitRemote> {
  const remote = await GitRemote.create();
  onTestFinished(() => remote.remove());
  await remote.commit({ "README.md": "" });
  return remote;
}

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

/** What `castle up` checks before it applies Flux's Secrets. */
async function checkCurrent({ api, openRun }: Cluster, token?: string): Promise<void> {
  const run = openRun();
  const provided = { token: token === undefined ? undefined : new Secret(token) };
  await assertNotRetired(
    run,
    api.server.api,
    await readGitAccess(run, await run.infrastructure.platform(), provided),
  );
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

/** The lab's Git server behind TLS, and a cluster with its first token. */
async function createWithToken() {
  const { folder, path } = await createRemote();
  const login = join(folder, "login");
  /** At most two tokens. */
  const accept = (first: string, second = first) =>
    writeFile(login, `bot:${first}\nauthor:x\nbot:${second}\n`);
  await accept("t0");
  const git = await serveGit({ host: "127.0.0.1", port: 0, login, repositories: folder });
  const { certificate: cert, key } = await serverCertificate(join(folder, "tls"));
  const server = createServer({ cert, key }, (incoming, response) => {
    const { method, url: target, headers } = incoming;
    incoming.pipe(
      request({ host: "127.0.0.1", port: git.port, method, path: target, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
      ),
    );
  });
  onTestFinished(() => git.close().finally(() => server.close()));
  const url = `https://127.0.0.1:${await listenOnLoopback(server, 0)}${path.slice(folder.length)}`;
  const cluster = await createCluster(`gitops: ${JSON.stringify({ repository: url, ca: cert })}`);
  const run = cluster.openRun();
  await ensureGitAccess(run, await run.infrastructure.platform(), { token: new Secret("bot:t0") });
  const addSource = (name: string, password: string, address = url) => {
    cluster.api.addSecret(`flux-system/${name}`, { username: "bot", password });
    cluster.api.add(`gitrepositories/flux-system/${name}`, { spec: { url: address, secretRef: { name } } });
  };
  addSource("git-access", "t0");
  return {
    ...cluster,
    accept,
    addSource,
    readPassword: (name = "git-access") => cluster.api.readSecret(`flux-system/${name}`)["password"],
  };
}

describe("the rotation of the Git credential", { timeout: 120_000 }, () => {
  it("resumes after a kill at any moment, also for a kept Flux, and tells whether the old token is revoked", async () => {
    const cluster = await createWithToken();
    cluster.addSource("flux-system", "t0");
    const open = await cluster.backUp();
    let count = 0;
    const moments = await cluster.killAtEachMoment("git", async () => {
      const [old, next] = [`t${count}`, `t${(count += 1)}`];
      await cluster.accept(old, next);
      cluster.env["CASTLE_GIT_TOKEN"] = `bot:${next}`;
      return {
        killed: async () => expect([old, next]).toContain(cluster.readPassword()),
        finished: async () => {
          expect([cluster.readPassword(), cluster.readPassword("flux-system")]).toEqual([next, next]);
          expect((await open()).secrets.get("gitops-credentials")?.reveal()).toContain(`"${next}"`);
          expect((await cluster.plan("git")).notes[0]).toContain("still accepts the old token");
          await cluster.accept(next);
          expect((await cluster.plan("git")).notes[0]).toContain("refuses");
        },
      };
    });
    expect(moments).toBeGreaterThan(4);
  });

  it("keeps the old token from Flux afterward, unless another rotation returns to it", async () => {
    const cluster = await createWithToken();
    await cluster.accept("t0", "t1");
    cluster.env["CASTLE_GIT_TOKEN"] = "bot:t1";
    await cluster.rotate("git");
    await checkCurrent(cluster);
    await expect(checkCurrent(cluster, "bot:t0")).rejects.toMatchObject({ code: "secrets/outdated" });
    for (const token of ["t2", "t0"]) {
      await cluster.accept(token);
      cluster.env["CASTLE_GIT_TOKEN"] = `bot:${token}`;
      await cluster.rotate("git");
    }
    await checkCurrent(cluster, "bot:t0");
    await expect(checkCurrent(cluster, "bot:t1")).rejects.toThrow("Git credential");
  });

  it("keeps the old token without a new one that the host accepts", async () => {
    const cluster = await createWithToken();
    await expect(cluster.rotate("git")).rejects.toMatchObject({ code: "command/usage" });
    cluster.env["CASTLE_GIT_TOKEN"] = "bot:mistyped";
    await expect(cluster.rotate("git")).rejects.toMatchObject({ code: "gitops/credentials" });
    expect((await cluster.read("gitops-credentials")).reveal()).toContain('"t0"');
  });

  it("gives Flux a read-only token, and names the Secrets that it leaves alone", async () => {
    const cluster = await createWithToken();
    cluster.addSource("charts", "t0", "https://git.lan/charts.git");
    cluster.addSource("flux-system", "mine");
    await cluster.accept("t0", "reader");
    cluster.env["CASTLE_GIT_READ_TOKEN"] = "bot:reader";
    const notes = await cluster.rotate("git");
    expect(notes).toMatch(
      /charts has the old credential[^]*flux-system has another credential[^]*CASTLE_GIT_TOKEN was not replaced/,
    );
    expect(["git-access", "charts", "flux-system"].map(cluster.readPassword)).toEqual([
      "reader",
      "t0",
      "mine",
    ]);
  });

  it("stays unfinished while Flux cannot fetch", async () => {
    const cluster = await createWithToken();
    await cluster.accept("t0", "t1");
    cluster.env["CASTLE_GIT_TOKEN"] = "bot:t1";
    cluster.api.hooks.findFailure = () => "authentication required";
    await expect(cluster.rotate("git")).rejects.toThrow(
      "Flux cannot fetch GitRepository flux-system/git-access",
    );
    expect((await cluster.plan("git")).resumes).toBe(true);
  });

  it("waits for the user to add a new deploy key, and shows the same one each time", async () => {
    const { folder, path } = await createRemote();
    const cluster = await createCluster(`gitops: { repository: "ssh://git@git.lan${path}" }`);
    // Stands for ssh and its server, which accepts the keys in a file.
    const ssh = `#!/bin/sh
while [ $# -gt 2 ]; do [ "$1" != -i ] || key=$2; shift; done
grep -qF "$(ssh-keygen -y -f "$key")" ${folder}/authorized && exec sh -c "$2"
echo "Permission denied (publickey)." >&2; exit 255`;
    await mkdir(join(folder, "bin"));
    await writeFile(join(folder, "bin/ssh"), ssh, { mode: 0o755 });
    cluster.env["PATH"] = `${folder}/bin:${cluster.env["PATH"]}`;
    // ssh-keygen finds the known hosts in the user's real home folder.
    const { run: runProgram } = programs;
    const known = { exitCode: 0, stdout: "git.lan ssh-ed25519 AAAA", stderr: "" };
    const spy = vi
      .spyOn(programs, "run")
      .mockImplementation(async (...call) => (call[1][0] === "-F" ? known : runProgram(...call)));
    onTestFinished(() => spy.mockRestore());
    const run = cluster.openRun();
    const { deployKey: old = "" } = await ensureGitAccess(run, await run.infrastructure.platform(), {});
    await writeFile(join(folder, "authorized"), old);
    const readShownKey = () =>
      cluster.rotate("git").catch((error: CastleError) => error.hint?.split("\n")[1]?.trim());
    const next = (await readShownKey()) ?? "";
    expect(await readShownKey()).toBe(next);
    expect((await cluster.read("gitops-credentials")).reveal()).toContain(old);
    await writeFile(join(folder, "authorized"), next);
    expect(await cluster.rotate("git")).toContain(`refuses pushes with the old deploy key (${old})`);
    expect(cluster.api.readSecret("flux-system/git-access")["identity.pub"]).toBe(next);
  });
});
