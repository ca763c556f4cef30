import { once } from "node:events";
import { createServer } from "node:http";
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { env, execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type GitServer, serveGit } from "../../../src/lab/lan/git-server.ts";
import { PartsStore } from "../../../src/parts/store.ts";
import { GitRemote } from "../../fixtures/git-remote.ts";
import { canRunLab, partsStore } from "../../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { mirrorOfficialBase, writeFakeBase } from "../../fixtures/site-base.ts";
import { SiteSource } from "../../fixtures/site-source.ts";
import { ClusterWorld, SOURCE } from "./cluster-world.ts";
import { MANIFEST, manifest } from "./world.ts";

const EXECUTABLE = fileURLToPath(new URL("../../../bin/castle.js", import.meta.url));

/** The command as a job of CI runs it: a file with sites alone, no castle, no terminal, only git on PATH. */
describe.skipIf(!canRunLab)("castle publish without a cluster spec", () => {
  let registry: TestRegistry;
  let remote: GitRemote;
  let server: GitServer;
  let site: SiteSource;
  let folder: string;
  let image: string;

  const castle = (...args: string[]) => castleWith({}, ...args);
  const castleWith = (more: Readonly<Record<string, string>>, ...args: string[]) => {
    const { KUBECONFIG: _, ...rest } = env;
    const options = {
      cwd: folder,
      env: {
        ...rest,
        PATH: join(folder, "bin"),
        XDG_CONFIG_HOME: folder,
        CASTLE_MIRROR: registry.endpoint,
        ...more,
      },
      extendEnv: false,
      reject: false,
      stdin: "ignore",
    } as const;
    return execa(execPath, [EXECUTABLE, ...args, "-f", "site.yaml"], options);
  };

  beforeAll(async () => {
    registry = await openRegistry();
    remote = await GitRemote.create();
    image = `${new URL(registry.endpoint).host}/tazlab/alone`;
    await remote.commit({ [MANIFEST]: manifest(`${image}:blog-0000000`) });
    site = await SiteSource.create({
      "index.html": "<h1>Alone</h1>\n",
      "about/index.html": "<h1>About</h1>\n",
      // What other builders need lies there and is no page.
      Dockerfile: "FROM scratch\n",
    });
    folder = await mkdtemp(join(tmpdir(), "castle-alone-"));
    await mkdir(join(folder, "bin"));
    await symlink((await execa("sh", ["-c", "command -v git"])).stdout, join(folder, "bin/git"));
    await mirrorOfficialBase(registry.client, folder);
    const [login, known] = [join(folder, "login"), join(folder, "known")];
    await writeFile(login, "ci:token\nauthor:other\n");
    server = await serveGit({ host: "127.0.0.1", port: 0, login, repositories: remote.folder });
    // Git's own way to a login, as a job has one.
    await mkdir(join(folder, "git"));
    await writeFile(join(folder, "git/config"), `[credential]\n\thelper = store --file='${known}'\n`);
    await writeFile(known, `http://ci:token@127.0.0.1%3a${server.port}\n`, { mode: 0o600 });
    await writeFile(
      join(folder, "site.yaml"),
      `gitops: { repository: "http://127.0.0.1:${server.port}/remote.git", branch: main, path: clusters/fortress }
sites:
  - { name: blog, host: blog.tazlab.net, source: "${site.folder}", image: "${image}" }
`,
    );
  });
  afterAll(async () => {
    await registry?.close();
    await server?.close();
    await remote?.remove();
    await site?.remove();
    await rm(folder, { recursive: true, force: true });
  });

  it("reports a missing lock, with the command that creates it", async () => {
    const { exitCode, stderr } = await castle("publish");
    expect(exitCode).toBe(10);
    expect(stderr).toContain("castle publish -f site.yaml --lock");
  });

  it("stops after the push without a kubeconfig, says so, and prints the receipt", async () => {
    const unasked = await castle("publish", "--lock");
    expect(unasked).toMatchObject({ exitCode: 10, stderr: expect.stringContaining("--lock --pages FOLDER") });
    expect((await castle("publish", "--lock", "--pages", "../elsewhere")).exitCode).toBe(2);
    expect((await castle("publish", "--lock", "--pages", ".")).exitCode).toBe(0);
    await site.commit({});
    await site.git("push", "-q");
    const { exitCode, stdout } = await castle("publish", "--auto-rollback", "-o", "json");
    expect(exitCode).toBe(0);
    const receipt: unknown = JSON.parse(stdout);
    expect(receipt).toMatchObject({
      kind: "Released",
      outcome: "committed",
      pods: [],
      manifests: { pushed: true },
      phases: expect.arrayContaining([
        expect.objectContaining({
          phase: "rollout",
          outcome: "skipped",
          detail: expect.stringContaining("kubeconfig"),
        }),
      ]),
    });
    expect(await remote.git("show", `main:${MANIFEST}`)).toMatch(
      new RegExp(` image: ${image}:blog-[0-9a-f]{12}@sha256:[0-9a-f]{64} #`),
    );
    const again = await castle("publish");
    expect(again.stdout).toMatch(/is committed \([0-9a-f]{12}\), not verified: there is no kubeconfig/);
    expect(again.stdout).toContain("castle publish -f site.yaml --resume");
  });

  it("builds the same image of a commit on a machine whose own base differs", async () => {
    const { catalogue, modules, architecture } = partsStore;
    const root = join(folder, "machine", "parts");
    const parts = new PartsStore({ root, catalogue, modules, architecture });
    const [staged, key] = [await parts.objects.stage(), await parts.key("nginx-base")];
    const theirs = await writeFakeBase(staged);
    await parts.objects.put(staged, { name: "nginx-base", version: "bookworm", key, origin: "built" });
    const plan = await castleWith(
      { CASTLE_PARTS: root, CASTLE_MIRROR: `${registry.endpoint}/empty` },
      "publish",
      "--dry-run",
      "-o",
      "json",
    );
    expect(plan.exitCode).toBe(0);
    const { digest, same }: { digest?: string; same?: boolean } = JSON.parse(plan.stdout);
    const live = await remote.git("show", `main:${MANIFEST}`);
    expect({ same, isLive: live.includes(`@${digest}`) }).toEqual({ same: true, isLive: true });
    expect(await readFile(join(site.folder, "castle.lock"), "utf8")).not.toContain(theirs);
  });

  it("exits with code 30 if a credential helper is missing, and says that nothing was changed", async () => {
    const closed = createServer((_request, response) => {
      response.writeHead(401, { "www-authenticate": 'Basic realm="x"' }).end();
    }).listen(0, "127.0.0.1");
    await once(closed, "listening");
    const address = closed.address();
    if (address === null || typeof address === "string") throw new Error("no port");
    const host = `127.0.0.1:${address.port}`;
    const login = join(folder, "auth.json");
    await writeFile(login, JSON.stringify({ credHelpers: { [host]: "gone" } }));
    const spec = await readFile(join(folder, "site.yaml"), "utf8");
    try {
      await writeFile(join(folder, "site.yaml"), spec.replace(image, `${host}/tazlab/alone`));
      const { exitCode, stderr } = await castleWith({ REGISTRY_AUTH_FILE: login }, "publish");
      expect(exitCode).toBe(30);
      expect(stderr).toMatch(/docker-credential-gone .* is not installed[\s\S]*nothing was changed/);
    } finally {
      await writeFile(join(folder, "site.yaml"), spec);
      closed.close();
    }
  });

  it("takes an empty KUBECONFIG for none, and names one without a context", async () => {
    const KUBECONFIG = join(folder, "unset-secret");
    await writeFile(KUBECONFIG, "\n");
    expect(await castleWith({ KUBECONFIG }, "publish")).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining("which is empty"),
      stdout: expect.stringContaining("not verified"),
    });
    await writeFile(KUBECONFIG, "kind: Config\n");
    expect((await castleWith({ KUBECONFIG }, "publish")).stderr).toMatch(
      /no current context[^]*unset KUBECONFIG/,
    );
  });

  it("prints the sortable tag with --push-only, and warns that no line is marked for Flux", async () => {
    const { stdout, stderr } = await castle("publish", "--push-only");
    expect(stdout).toMatch(new RegExp(`^Pushed ${image}:blog-\\d{10}-[0-9a-f]{12};`));
    expect(stderr).toContain("Flux will not deploy this image");
    expect((await castle("publish", "--push-only", "-o", "json")).stdout).toContain('"outcome": "pushed"');
    expect((await castle("publish", "--push-only", "--auto-rollback")).exitCode).toBe(2);
  });

  it("exits with code 50 for --resume without a kubeconfig", async () => {
    const { exitCode, stderr } = await castle("publish", "--resume");
    expect(exitCode).toBe(50);
    expect(stderr).toMatch(/There is no kubeconfig[\s\S]*is committed .*not verified/);
  });

  it("checks the cluster's Flux sources before it changes anything, if there is a kubeconfig", async () => {
    const cluster = await ClusterWorld.open();
    try {
      await site.commit({ "index.html": "<h1>Not alone</h1>\n" });
      await site.git("push", "-q");
      const kubeconfig = join(folder, "kubeconfig");
      await writeFile(kubeconfig, cluster.server.kubeconfig.reveal(), { mode: 0o600 });
      const before = await remote.git("rev-parse", "main");
      const strange = await castleWith({ KUBECONFIG: kubeconfig }, "publish");
      expect(strange.exitCode).toBe(10);
      expect(strange.stderr).toMatch(
        /No GitRepository in the cluster follows http:.*; there are GitRepository flux-system\/flux-system https:\/\/git\.lan\/k8s\.git/,
      );
      // The same Flux, once it follows the repository that the file names; it is suspended, so that the command does
      // not wait for it.
      const url = `http://127.0.0.1:${server.port}/remote.git`;
      await cluster.patch(SOURCE, { spec: { url, suspend: true } });
      const suspended = await castleWith({ KUBECONFIG: kubeconfig }, "publish");
      expect(suspended.exitCode).toBe(10);
      expect(suspended.stderr).toMatch(/flux-system\/flux-system is suspended[\s\S]*nothing was changed/);
      expect(await remote.git("rev-parse", "main")).toBe(before);
    } finally {
      await cluster.close();
    }
  });

  it("writes a Dockerfile, but does not overwrite one that castle did not generate", async () => {
    const refused = await castle("publish", "--dockerfile");
    expect(refused.exitCode).toBe(20);
    expect(refused.stderr).toMatch(/Dockerfile was not generated by castle/);
    expect(await site.git("status", "--porcelain")).toBe("");
    await rm(join(site.folder, "Dockerfile"));
    expect((await castle("publish", "--dockerfile")).exitCode).toBe(0);
    expect(await site.git("status", "--porcelain")).toContain("?? .dockerignore");
    expect((await castle("publish", "--dockerfile", "-o", "json")).stdout).not.toContain('"changed": true');
  });

  it("has a site file that castle validate accepts", async () => {
    const { exitCode, stdout } = await castle("validate", "-o", "json");
    expect(exitCode).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({ sites: [{ name: "blog", image }], faults: [] });
  });
});
