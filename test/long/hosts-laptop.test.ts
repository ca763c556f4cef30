import { cp, mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { manifestParts } from "../../src/parts/manifest-parts.ts";
import { versions } from "../../src/support/versions.ts";
import { TestLab } from "../contract/hypervisor/lab.ts";
import { installCondaPackage } from "../fixtures/conda.ts";
import { installPackage } from "../fixtures/installed-package.ts";
import { mirrorLayout, mirrorParts } from "../fixtures/mirrored-parts.ts";
import { partsStore } from "../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../fixtures/registry.ts";
import { OFFICIAL_BASE } from "../fixtures/site-base.ts";
import { UpstreamMirror } from "../fixtures/upstream-mirror.ts";
import { ROOT } from "../suite.ts";

const NOBODY = 65_534;
const MANIFESTS = manifestParts.map(({ name }) => name);
const [talos, kubernetes] = ["talosctl", "kubectl"].map((name) => partsStore.part(name).version);

let folder: string;
let home: string;
let mirror: UpstreamMirror;
let proxmox: TestLab;
let registry: TestRegistry;

function runAsUser(program: string, ...args: string[]) {
  const env = {
    HOME: home,
    PATH: join(folder, "bin"),
    CASTLE_MIRROR: mirror.url,
    HTTPS_PROXY: mirror.url,
    PROXMOX_VE_API_TOKEN: proxmox.token,
  };
  return execa(program, args, { cwd: home, env, extendEnv: false, uid: NOBODY, gid: NOBODY, reject: false });
}

async function castle(exitCode: number, ...args: string[]) {
  const result = await runAsUser("castle", ...args);
  expect(result.exitCode, `${result.stdout}\n${result.stderr}`).toBe(exitCode);
  return result;
}

async function git(...args: string[]): Promise<void> {
  expect(await runAsUser("git", ...args)).toMatchObject({ exitCode: 0 });
}

async function writeHome(): Promise<void> {
  await mkdir(home);
  await cp(join(ROOT, "examples/blog"), join(home, "blog"), { recursive: true });
  await writeFile(
    join(home, ".gitconfig"),
    `[user]\nname = Operator\nemail = operator@example.org\n[url "file://${home}/"]\ninsteadOf = https://git.example.org/\n`,
  );
  await writeFile(
    join(home, "castle.yaml"),
    `castle: fortress
hypervisor:
  proxmox:
    endpoint: ${proxmox.hypervisor.endpoint}
    ca: ${JSON.stringify(proxmox.hypervisor.certificate)}
    nodes: [pve1, pve2, pve3]
    datastore: local-lvm
    imageDatastore: local
    bridge: vmbr0
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1, vip: 192.0.2.210 }
nodes:
  controlPlanes: { count: 3, from: 192.0.2.211 }
  workers: { count: 2, from: 192.0.2.214 }
talos: { version: ${talos} }
kubernetes: { version: ${kubernetes} }
registry: ${registry.host}/fortress
loadBalancer: { pool: 192.0.2.230-192.0.2.239 }
ingress: { tls: { acme: letsencrypt, email: operator@example.org } }
monitoring: { prometheus: true }
gitops: { repository: https://git.example.org/cluster.git, path: clusters/fortress }
sites:
  - { name: blog, host: blog.example.org, source: blog, image: ${registry.host}/fortress/blog }
`,
  );
  await execa`chown -R ${NOBODY}:${NOBODY} ${home}`;
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-laptop-"));
  home = join(folder, "home");
  await execa`chmod 755 ${folder}`;
  [mirror, proxmox, registry] = await Promise.all([UpstreamMirror.start(), TestLab.start(), openRegistry()]);
  await installPackage(folder);
  await cp(process.execPath, join(folder, "bin/node"));
  await symlink((await execa`sh -c ${"command -v git"}`).stdout, join(folder, "bin/git"));
  await mirrorParts(mirror, ["talosctl", "kubectl", "hugo", "terraform-provider-proxmox", ...MANIFESTS]);
  await mirrorLayout(mirror, `${OFFICIAL_BASE}:stable-alpine-slim`, await partsStore.resolve("nginx-base"));
  const tofu = await readFile(join(await installCondaPackage("opentofu"), "tofu"));
  await mirror.addProgram("tofu", versions.openTofu, tofu);
  await writeHome();
  for (const name of ["cluster.git", "blog.git"]) await git("init", "--bare", "-b", "main", name);
});

afterAll(async () => {
  mirror.close();
  await Promise.all([proxmox.remove(), registry.close()]);
  await rm(folder, { recursive: true });
});

describe("the installed package, for an ordinary user with only Node and git", () => {
  test("downloads nothing until OpenTofu is allowed", async () => {
    expect(await readdir(join(folder, "bin"))).toEqual(["castle", "git", "node"]);
    const { stderr } = await castle(1, "up");
    expect(stderr).toContain("--install-tools");
    expect(stderr).not.toMatch(/\bgo\b|apt/);
    expect(mirror.requests.filter(({ path }) => !/\.mod$|sha256sum/i.test(path))).toEqual([]);
  });

  test("plans a Proxmox cluster with its platform, although the Image Factory is unreachable", async () => {
    const { stdout, stderr } = await castle(3, "plan", "--install-tools");
    expect(stdout.match(/fortress-(cp|worker)-\d.* would be created/g)).toHaveLength(5);
    expect(stdout).not.toContain("✗");
    // The hosts download their image from the factory, so the mirror cannot answer for it.
    expect(mirror.tunnels.splice(0)).toEqual(["factory.talos.dev:443"]);
    expect(stderr).toContain("unreachable from this machine; the hosts will request it");
  });

  test("renders it, with the same manifests as Go gets", async () => {
    await castle(0, "render", "--to", "out");
    const files = (await readdir(join(home, "out"), { recursive: true })).join("\n");
    for (const name of [
      "main.tf.json",
      "fortress-worker-2.yaml",
      "flux",
      "traefik",
      "cert-manager",
      "blog",
    ]) {
      expect(files).toContain(name);
    }
    const objects = await readdir(join(home, ".cache/castle/parts/objects"));
    for (const name of MANIFESTS)
      expect(objects).toContain(await partsStore.objects.digest(await partsStore.key(name)));
  });

  test("pins the official nginx, and publishes a site with the downloaded Hugo", async () => {
    // There is no cluster, so the publication ends with its commit.
    const spec = await readFile(join(home, "castle.yaml"), "utf8");
    await writeFile(join(home, "site.yaml"), spec.slice(spec.indexOf("gitops:")));
    await castle(0, "publish", "--lock", "-f", "site.yaml");
    expect(await readFile(join(home, "blog/castle.lock"), "utf8")).toMatch(/nginx-unprivileged[^]*sha256:/);
    await git("-C", "blog", "init", "-b", "main");
    await git("-C", "blog", "add", ".");
    await git("-C", "blog", "commit", "-m", "Add the blog");
    await git("-C", "blog", "remote", "add", "origin", "../blog.git");
    await git("-C", "blog", "push", "-u", "origin", "main");
    const manifest = join(home, "out/gitops/clusters/fortress/castle/sites/site-blog.yaml");
    await writeFile(
      manifest,
      (await readFile(manifest, "utf8")).replace("/placeholder:v1", "/blog:blog-0000000"),
    );
    await git("-C", "out/gitops", "init", "-b", "main");
    await git("-C", "out/gitops", "add", ".");
    await git("-C", "out/gitops", "commit", "-m", "Add the platform");
    await git("-C", "out/gitops", "push", "../../cluster.git", "main");
    await castle(0, "publish", "-f", "site.yaml");
    const { stdout } = await runAsUser("git", "-C", "cluster.git", "show", "main");
    const [, digest = ""] = /^\+.*(sha256:[0-9a-f]{64})/m.exec(stdout) ?? [];
    expect(await registry.client.digest("fortress/blog", digest)).toBe(digest);
  });

  test("has downloaded only from the mirror, and lacks only kubectl", async () => {
    expect((await castle(0, "parts", "pull")).stdout).toContain("Pulled kubectl.");
    expect(mirror.tunnels).toEqual([]);
  });
});
