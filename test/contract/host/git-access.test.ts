import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { memoryStore } from "../../fixtures/memory-store.ts";
import type { SecretStore } from "../../../src/clients/secrets/store.ts";
import { parseSpec } from "../../../src/spec/parse.ts";
import { Secret } from "../../../src/support/secret.ts";
import {
  parseHostKeys,
  ensureGitAccess,
  readGitAccess,
} from "../../../src/cluster/platform/gitops/git-access.ts";

function runOn(store: SecretStore) {
  const parsed = parseSpec("castle: fortress\nhypervisor: lab\ngitops: {}\n", "castle.yaml");
  if ("problems" in parsed) throw new Error("the spec has problems");
  return { castle: parsed.castle, store, signal: new AbortController().signal };
}

const on = (url: string) => ({ repository: { inside: url, outside: url } });
const https = on("https://git.lan/k8s.git");

describe("access to the GitOps repository", () => {
  it("is the infrastructure's own login if it has one", async () => {
    const run = runOn(memoryStore());
    const login = { username: "castle", token: new Secret("lab-token") };
    const access = await ensureGitAccess(run, { ...https, login }, { token: new Secret("other") });
    expect(access.secret).toEqual({ username: "castle", password: "lab-token" });
    expect(await run.store.get("gitops-credentials")).toBeUndefined();
  });

  it("uses a stored token in later runs until a new token is given", async () => {
    const run = runOn(memoryStore());
    expect((await ensureGitAccess(run, https, {})).credentials).toBeUndefined();
    await ensureGitAccess(run, https, { token: new Secret("bot:one:1") });
    expect((await readGitAccess(run, https)).secret).toEqual({ username: "bot", password: "one:1" });
    expect((await ensureGitAccess(run, https, {})).secret?.["password"]).toBe("one:1");
    await ensureGitAccess(run, https, { token: new Secret("two") });
    expect((await readGitAccess(run, https)).secret).toEqual({ username: "git", password: "two" });
  });

  it("gives Flux only the read token, also in later runs", async () => {
    const run = runOn(memoryStore());
    await ensureGitAccess(run, https, { token: new Secret("bot:write"), readToken: new Secret("flux:read") });
    const { credentials, secret } = await ensureGitAccess(run, https, {});
    expect(secret).toEqual({ username: "flux", password: "read" });
    expect(credentials).toMatchObject({ username: "bot" });
  });

  it("gives Flux the private CA, with or without a login", async () => {
    const run = runOn(memoryStore());
    const repository = { ...https.repository, authority: "PEM" };
    expect((await ensureGitAccess(run, { repository }, {})).secret).toEqual({ "ca.crt": "PEM" });
    await ensureGitAccess(run, { repository }, { token: new Secret("bot:one") });
    const secret = { username: "bot", password: "one", "ca.crt": "PEM" };
    expect((await readGitAccess(run, { repository })).secret).toEqual(secret);
  });

  it("is refused for an SSH server whose host key is unknown", async () => {
    const ssh = on("ssh://git@nobody-knows.invalid:2222/k8s.git");
    await expect(ensureGitAccess(runOn(memoryStore()), ssh, {})).rejects.toMatchObject({
      code: "gitops/untrusted",
      hint: expect.stringContaining("ssh-keyscan -p 2222 nobody-knows.invalid"),
    });
  });

  it("reuses a token for another repository on the same server, but never for another server", async () => {
    const run = runOn(memoryStore());
    await ensureGitAccess(run, https, { token: new Secret("bot:one") });
    expect((await readGitAccess(run, on("https://git.lan/moved/k8s.git"))).secret).toBeDefined();
    for (const url of [
      "https://elsewhere.lan/k8s.git",
      "https://git.lan:8443/k8s.git",
      "http://git.lan/k8s.git",
    ])
      expect(await readGitAccess(run, on(url))).toMatchObject({ credentials: undefined, secret: undefined });
  });

  it("is recreated for another repository, or one that is now reached by SSH, but not for another spelling of its address", async () => {
    const run = runOn(memoryStore());
    await ensureGitAccess(run, https, { token: new Secret("bot:one") });
    const key = {
      kind: "deploy-key",
      address: "ssh://git@nobody-knows.invalid/k8s.git",
      privateKey: "PRIVATE",
      publicKey: "ssh-ed25519 AAAA castle",
      knownHosts: "nobody-knows.invalid ssh-ed25519 BBBB\n",
    };
    const short = on("git@nobody-knows.invalid:k8s.git");
    // A new key needs a known host key, which this test does not have.
    const asksForTrust = expect.objectContaining({ code: "gitops/untrusted" });
    await expect(ensureGitAccess(run, short, {})).rejects.toEqual(asksForTrust);
    await run.store.put({ "gitops-credentials": new Secret(JSON.stringify(key)) });
    expect((await ensureGitAccess(run, short, {})).deployKey).toBe(key.publicKey);
    const other = on("ssh://git@nobody-knows.invalid/other.git");
    await expect(ensureGitAccess(run, other, {})).rejects.toEqual(asksForTrust);
  });
});

describe("the user's known host keys during a run", () => {
  afterEach(() => vi.unstubAllEnvs());

  it("are read each time, so a server's new key is trusted as soon as the user trusts it", async () => {
    const folder = await mkdtemp(join(tmpdir(), "castle-known-"));
    onTestFinished(() => rm(folder, { recursive: true, force: true }));
    const known = join(folder, "known");
    // Reads this file instead of the known hosts of the user who runs the test.
    const program = `#!/bin/sh\n[ "$1" = -F ] && exec cat ${known}\nPATH=\${PATH#*:} exec ssh-keygen "$@"\n`;
    await writeFile(join(folder, "ssh-keygen"), program, { mode: 0o755 });
    vi.stubEnv("PATH", `${folder}:${process.env["PATH"]}`);
    const [run, ssh] = [runOn(memoryStore()), on("git@git.lan:k8s.git")];
    await writeFile(known, "git.lan ssh-ed25519 OLD\n");
    const first = await ensureGitAccess(run, ssh, {});
    expect(first.secret?.["known_hosts"]).toBe("git.lan ssh-ed25519 OLD\n");
    await writeFile(known, "git.lan ssh-ed25519 NEW\n");
    const second = await ensureGitAccess(run, ssh, {});
    expect(second.secret).toEqual({ ...first.secret, known_hosts: "git.lan ssh-ed25519 NEW\n" });
    // If known_hosts has no entry for the server, the last saved key is used.
    await writeFile(known, "");
    expect((await readGitAccess(run, ssh)).secret).toEqual(second.secret);
  });
});

describe("the user's known host keys", () => {
  const known = `# Host git.lan found: line 1
|1|c2FsdA==|aGFzaA== ssh-ed25519 AAAA
# Host git.lan found: line 7
git.lan,192.168.1.5 ssh-rsa BBBB somebody's words
`;

  it("are parsed the same way whether the host is hashed, listed or a wildcard", () => {
    const text = "git.lan ssh-ed25519 AAAA\ngit.lan ssh-rsa BBBB\n";
    expect(parseHostKeys(known, "git.lan")).toBe(text);
    expect(parseHostKeys(text, "git.lan")).toBe(text);
    expect(parseHostKeys("@revoked * ssh-rsa CCCC\n", "[git.lan]:2222")).toBe(
      "@revoked [git.lan]:2222 ssh-rsa CCCC\n",
    );
  });

  it("are undefined if there is no entry", () => {
    expect(parseHostKeys("", "git.lan")).toBeUndefined();
  });
});
