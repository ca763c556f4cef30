import { mkdir, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { createServer } from "node:https";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { CastleError } from "../../src/support/errors/castle-error.ts";
import { serverCertificate } from "../../src/lab/hypervisor/certificate.ts";
import { serveGit } from "../../src/lab/lan/git-server.ts";
import { listenOnLoopback } from "../../src/lab/lan/loopback.ts";
import { ensureGitAccess } from "../../src/cluster/platform/gitops/git-access.ts";
import * as programs from "../../src/support/run.ts";
import { Secret } from "../../src/support/secret.ts";
import { checkCurrent, createCluster, createRemote } from "../fixtures/rotating-cluster.ts";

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
