import { execFile } from "node:child_process";
import { chmod, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { parseSiteLock } from "../../../formats/site-lock.ts";
import { findCollisions, readOutput } from "./output-tree.ts";

const execute = promisify(execFile);
let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-output-"));
  await put("index.html", "<h1>Castle</h1>");
});
afterEach(() => rm(folder, { recursive: true, force: true }));

async function put(path: string, content: string): Promise<void> {
  await mkdir(dirname(join(folder, path)), { recursive: true });
  await writeFile(join(folder, path), content);
}

function refusal(): CastleError {
  try {
    readOutput({ folder, machinePaths: [] });
  } catch (error) {
    if (error instanceof CastleError) return error;
    throw error;
  }
  throw new Error("the output was accepted");
}

/** Made here, so that no scanner takes this file for a leak. */
const secrets: Readonly<Record<string, string>> = {
  "private-key": `-----BEGIN OPENSSH PRIVATE KEY-----\n${"b3Bl".repeat(16)}\n`,
  "age-identity": `AGE-SECRET-KEY-1${"Q7".repeat(29)}`,
  "aws-access-key": `AKIA${"Q5".repeat(8)}`,
  "github-token": `ghp_${"a1".repeat(18)}`,
  "gitlab-token": `glpat-${"a1".repeat(10)}`,
  "docker-token": `dckr_pat_${"a1".repeat(13)}`,
  "npm-token": `npm_${"a1".repeat(18)}`,
  "slack-token": `xoxb-1234567890-${"a1".repeat(10)}`,
  "stripe-key": `sk_live_${"a1".repeat(12)}`,
  "kubeconfig-key": `client-key-data: ${"TFM0".repeat(20)}`,
  "kubernetes-token": `token: eyJhbGciOiJSUzI1NiJ9.${"e30".repeat(9)}.${"c2ln".repeat(9)}`,
  "talos-secrets": `secretboxEncryptionSecret: ${"Z3Vy".repeat(10)}`,
  "password-in-address": `postgres://blog:s3cretw0rd@db.lan/blog`,
};

describe("the check for secrets in the output", () => {
  it.each(Object.entries(secrets))("finds a %s and never prints it", async (rule, value) => {
    await put("posts/index.html", `<pre>${value}</pre>`);
    const error = refusal();
    expect(error).toMatchObject({ code: "build/secret", exitCode: 20 });
    expect(error.message).toContain(`posts/index.html (${rule})`);
    expect(JSON.stringify([error.message, error.hint, error.details])).not.toContain(value.slice(-20));
  });

  it("finds secrets in binary files", async () => {
    await put("archive.bin", `\u0000\u0001${secrets["age-identity"]}\u0000`);
    expect(refusal().code).toBe("build/secret");
  });

  it.each([
    [".env", "DB_PASSWORD=tr0ub4dor\r\n"],
    [".git/config", "[core]"],
    ["a/.env.local", 'export API_KEY="9f3k2m8q1z"'],
    [".netrc", "machine git.lan login me password tr0ub4dor"],
    [".aws/credentials", "aws_secret_access_key = 9f3k2m8q1z"],
    ["id_ed25519", secrets["private-key"] ?? ""],
    ["x/kubeconfig", "user:\n  token: 9f3k2m.8q1z7w4e"],
    ["kubeconfig/admin.yaml", "user:\n  password: tr0ub4dor"],
    ["store.p12", "0\u0000\u0002"],
    ["terraform.tfstate", '{ "lineage": "7c1" }'],
  ])("rejects credentials in %s, and the hint allows the file", async (path, content) => {
    await put(path, content);
    const { code, hint = "" } = refusal();
    expect(code).toBe("build/secret");
    const line = hint.slice(hint.indexOf("notSecret:"));
    for (const text of [line, line.replaceAll('"', "")]) {
      const parsed = parseSiteLock(`layout: 2\nbase: a/b@sha256:${"0".repeat(64)}\nbuild: none\n${text}`);
      const notSecret = (parsed.ok ? parsed.lock.notSecret : undefined) ?? [];
      const { files } = readOutput({ folder, machinePaths: [], notSecret });
      expect(files).toHaveLength(/(?:^|\/)\./.test(path) ? 1 : 2);
    }
  });

  it.each([
    ["topics/talosconfig/index.html", "<p>token: something</p>"],
    ["posts/id_rsa/diagram.png", "\u0000PNG"],
    ["posts/terraform.tfstate.html", "<p>password: anything</p>"],
    ["files/kubeconfig", "token: <your token>\nclient-key-data: REDACTED\npassword: LS0tLS1C..."],
    ["topics/.env/index.html", "<h1>.env</h1>"],
    ["topics/.gitignore/index.html", "<h1>.gitignore</h1>"],
    ["topics/.aws/credentials/index.html", "<h1>.aws/credentials</h1>"],
    ["topics/.ssh.html", "<h1>.ssh</h1>"],
  ])("publishes %s, which only has the name of a secret", async (path, content) => {
    await put("index.html", `<a href=/${path.replace("index.html", "")}>link</a>`);
    await put(path, content);
    expect(readOutput({ folder, machinePaths: [] }).files.map((file) => file.path)).toContain(path);
  });

  it("rejects a Git repository even if a directory listing links to it", async () => {
    await put("index.html", '<a href="./.git/">.git</a>');
    await put(".git/index.html", '<a href="HEAD">HEAD</a>');
    await put(".git/HEAD", "ref: refs/heads/main");
    expect(refusal().message).toContain(".git (secret-file-name)");
  });

  it("leaves out a hidden example and a hidden folder without links to it", async () => {
    await put(".env.example", "TOKEN=changeme\nPASSWORD=\nPORT=8080");
    await put("index.html", '<a href="https://git.test/me/site/tree/main/.drafts/">Source</a>');
    await put(".drafts/index.html", "<h1>Later</h1>");
    expect(readOutput({ folder, machinePaths: [] })).toMatchObject({
      files: [{ path: "index.html" }],
      warnings: [expect.stringContaining(".drafts, .env.example")],
    });
  });

  it("accepts a text that only describes secrets", async () => {
    await put(
      "posts/index.html",
      "A key begins with -----BEGIN PRIVATE KEY----- and AWS shows AKIAIOSFODNN7EXAMPLE; write https://user:password@host and token: eyJhbGciOi…",
    );
    expect(readOutput({ folder, machinePaths: [] }).files).toHaveLength(2);
  });
});

describe("hidden files", () => {
  it("are left out, with a warning if they may be missed", async () => {
    for (const path of [".nojekyll", "posts/.DS_Store", "posts/._a.jpg", "Thumbs.db", "a/desktop.ini"]) {
      await put(path, "x");
    }
    await put("__MACOSX/index.html", "x");
    await put(".htaccess", "Redirect / /x");
    const { files, warnings } = readOutput({ folder, machinePaths: [] });
    expect(files.map(({ path }) => path)).toEqual(["index.html"]);
    expect(warnings).toEqual([expect.stringMatching(/left out: \.htaccess$/)]);
  });

  it("are refused if one of them is a page", async () => {
    await put("posts/.draft.html", "x");
    expect(refusal()).toMatchObject({ code: "build/hidden-file" });
  });

  it("are published below .well-known", async () => {
    await put(".well-known/security.txt", "Contact: mailto:me@example.org\n");
    expect(readOutput({ folder, machinePaths: [] }).files).toHaveLength(2);
  });
});

describe("the check for unsafe files in the output", () => {
  it.each(["/etc/passwd", "../outside", "a/../../outside"])("refuses a link to %s", async (target) => {
    await symlink(target, join(folder, "link"));
    expect(refusal()).toMatchObject({ code: "build/unsafe-file" });
  });

  it("keeps a link that stays inside", async () => {
    await mkdir(join(folder, "posts"));
    await symlink("../index.html", join(folder, "posts/start.html"));
    const { links } = readOutput({ folder, machinePaths: [] });
    expect(links).toEqual([{ path: "posts/start.html", target: "../index.html" }]);
  });

  it("refuses a pipe", async () => {
    await execute("mkfifo", [join(folder, "pipe")]);
    expect(refusal()).toMatchObject({ code: "build/unsafe-file" });
  });

  it("refuses setuid", async () => {
    await put("tool", "x");
    await chmod(join(folder, "tool"), 0o4755);
    expect(refusal().message).toContain("tool (is setuid or setgid)");
  });

  it.each([
    ["Logo.png", "logo.png"],
    ["Posts/a.html", "posts/a.html"],
    ["Posts", "posts/a.html"],
  ])("refuses the file %s beside %s", async (one, other) => {
    await put(one, "x");
    await put(other, "x");
    expect(refusal()).toMatchObject({ code: "build/case-collision" });
  });

  it("publishes folders that differ only in case, with a warning", async () => {
    await put("en/Talks/2025/slides.pdf", "x");
    await put("en/talks/2025/index.html", "x");
    const { files, warnings } = readOutput({ folder, machinePaths: [] });
    expect(files.map(({ path }) => path)).toEqual([
      "en/Talks/2025/slides.pdf",
      "en/talks/2025/index.html",
      "index.html",
    ]);
    expect(warnings).toEqual([expect.stringMatching(/only in case.*: en\/Talks, en\/talks$/)]);
  });

  it("accepts a redirect page whose path differs from its target only in case", async () => {
    await put("posts/DNS/index.html", "<h1>DNS</h1>");
    await put(
      "posts/dns/index.html",
      '<!doctype html><meta http-equiv=refresh content="0; url=/posts/DNS/">',
    );
    expect(readOutput({ folder, machinePaths: [] }).files).toHaveLength(3);
  });

  it("detects names that differ only in Unicode normalization", () => {
    expect(findCollisions(["caf\u00e9.html", "cafe\u0301.html", "tea.html"]).problems).toHaveLength(1);
  });
});

it("lists files in byte order, with their hashes", async () => {
  await put("z.html", "");
  await put("B.html", "x");
  const { files } = readOutput({ folder, machinePaths: [] });
  expect(files.map(({ path }) => path)).toEqual(["B.html", "index.html", "z.html"]);
  expect(files[2]?.sha256).toBe("e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
});
