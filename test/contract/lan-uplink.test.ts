import { once } from "node:events";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { blobFile } from "../../src/clients/registry/layout-image.ts";
import { removeLan } from "../../src/lab/lan/lan.ts";
import { listenOnLoopback } from "../../src/lab/lan/loopback.ts";
import { seedRegistry } from "../../src/lab/lan/registry-seed.ts";
import { lanNamespace } from "../../src/lab/namespaces.ts";
import { pushImage } from "../../src/clients/registry/image-push.ts";
import { writeLayout } from "../fixtures/oci-layout.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { REGISTRY_LOGIN } from "../fixtures/registry.ts";
import { Upstreams } from "../fixtures/upstreams.ts";
import { assertNothingLeft, lanOptions, node } from "./lan/plugged-lan.ts";

let folder: string;
let upstreams: Upstreams;
const closers: (() => unknown)[] = [];

/** In a process of its own, because Node reads NODE_EXTRA_CA_CERTS when it starts. */
async function openLan(internet: boolean | "images", rules = "") {
  const lab = `uplink-${internet}`;
  const { env } = upstreams;
  const options = lanOptions(lab, join(folder, lab));
  const uplink = {
    internet,
    upstreams: `${rules},${env.CASTLE_LAB_UPSTREAMS}`,
    cache: env.CASTLE_IMAGE_CACHE,
    loaded: join(folder, "loaded"),
    env: {},
  };
  const [program, ...args] = node("lan-daemon");
  const daemon = execa(program, [...args, JSON.stringify({ ...options, uplink })], { env, reject: false });
  closers.push(async () => {
    daemon.kill("SIGKILL");
    await daemon;
    await removeLan(options);
  });
  expect(String(await Promise.race([once(daemon.stdout, "data"), daemon.then(({ stderr }) => stderr)]))).toBe(
    "open\n",
  );
  const enter = [`--net=/run/netns/${lanNamespace(lab)}`, "unshare", "--mount", "sh", "-c"];
  const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
  const exec = async (...command: string[]) =>
    (
      await execa("nsenter", [...enter, script, join(folder, "resolv.conf"), ...command], {
        env: { no_proxy: "*", GIT_SSL_CAINFO: env.NODE_EXTRA_CA_CERTS },
        stdin: "ignore",
        all: true,
        reject: false,
      })
    ).all;
  const curl = (...more: string[]) => exec("curl", "-sSL", "--cacert", env.NODE_EXTRA_CA_CERTS, ...more);
  const pull = (path: string, ...more: string[]) =>
    curl(
      "-H",
      "Accept: application/vnd.oci.image.manifest.v1+json",
      ...more,
      `http://192.168.1.1:5000/v2/${path}${path.includes("?") ? "" : "?ns=docker.io"}`,
    );
  return { options, exec, curl, pull };
}

async function publish(repository: string, content: string) {
  const layout = await mkdtemp(join(folder, "layout-"));
  const { manifest, blobs } = await writeLayout(layout, { layers: [content] });
  await pushImage(upstreams.registry.client, layout, { repository, tag: "1" });
  return { manifest, layer: blobs[1] ?? "" };
}

let full: Awaited<ReturnType<typeof openLan>>;
let twin: typeof full;

describe.skipIf(!canRunLab)("a LAN's internet access", () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "castle-uplink-"));
    await writeFile(join(folder, "resolv.conf"), "nameserver 192.168.1.1\n");
    upstreams = await Upstreams.start(folder);
    const ssh = createServer((socket) => socket.end("SSH-2.0-test"));
    closers.push(
      () => ssh.close(),
      () => upstreams.close(),
    );
    const target = `127.0.0.1:${await listenOnLoopback(ssh, 0)}`;
    full = await openLan(true, `ssh.example.com=${target},nas.lan:5000=${target}`);
    twin = await openLan("images");
  });

  beforeEach(() => {
    upstreams.intercept = undefined;
    upstreams.requests.length = 0;
  });

  afterAll(async () => {
    for (const close of closers) await close();
    await assertNothingLeft(folder, "uplink-true");
    await rm(folder, { recursive: true });
  });

  it("follows a moving tag, and serves it to another lab while the registry is down", async () => {
    const first = await publish("library/web", "one");
    expect(await full.pull("library/web/manifests/1", "-I")).toContain(first.manifest);
    const { manifest, layer } = await publish("library/web", "two");
    expect(await full.pull("library/web/manifests/1", "-I")).toContain(manifest);
    expect(await full.pull(`library/web/blobs/${layer}`)).toBe("two");
    upstreams.intercept = ({ socket }) => socket.destroy().destroyed;
    expect(await twin.pull("library/web/manifests/1", "-I")).toContain(manifest);
    expect(await twin.pull(`library/web/blobs/${layer}`)).toBe("two");
    expect(await twin.pull("library/web/manifests/2", "-I")).toMatch(
      /502 .*registry-1.docker.io does not respond/,
    );
  });

  it("lets two labs pull one layer at once, also after the cache was deleted", async () => {
    const content = "large".repeat(1 << 20);
    const { layer } = await publish("large", content);
    await rm(upstreams.env.CASTLE_IMAGE_CACHE, { recursive: true, force: true });
    const pulled = await Promise.all([full, twin, full].map(({ pull }) => pull(`large/blobs/${layer}`)));
    expect(pulled.map((text) => text === content)).toEqual([true, true, true]);
    expect(await readdir(join(upstreams.env.CASTLE_IMAGE_CACHE, "blobs/sha256"))).toEqual([layer.slice(7)]);
  });

  it("neither serves nor keeps content with the wrong digest", async () => {
    const { layer } = await publish("damaged", "right");
    const path = `damaged/blobs/${layer}`;
    upstreams.intercept = (_, response) => response.end("wrong").writableEnded;
    expect(await full.pull(path, "-i")).toContain("502 Bad Gateway");
    upstreams.intercept = undefined;
    expect(await full.pull(path)).toBe("right");
    await writeFile(blobFile(upstreams.env.CASTLE_IMAGE_CACHE, layer), "wrong");
    expect(await full.pull(path, "-i")).toContain("502 Bad Gateway");
    expect(await full.pull(path)).toBe("right");
  });

  it("never asks upstream for the lab's own images", async () => {
    await publish("own", "theirs");
    const layout = join(folder, "own");
    const { manifest, blobs } = await writeLayout(layout, { layers: ["ours"] });
    await seedRegistry(join(full.options.state, "registry"), [{ repository: "own", tag: "1", layout }]);
    expect(await full.pull("own/manifests/1", "-I")).toContain(manifest);
    expect(await full.pull(`own/blobs/${blobs[1]}`)).toBe("ours");
    expect(await full.pull("own/manifests/2?ns=registry.lan", "-I")).toContain("404 Not Found");
    expect(await full.pull("own/blobs/uploads/", "-iXPOST")).toContain(
      "location: http://192.168.1.1:5000/v2/own/",
    );
    expect(upstreams.requests).toEqual([]);
  });

  it("passes a pod's login on, and asks for it on every pull", async () => {
    const { manifest, layer } = await publish("private/web", "secret");
    const login = `-u${REGISTRY_LOGIN.username}:${REGISTRY_LOGIN.password}`;
    expect(await twin.pull("private/web/manifests/1", "-I", login)).toContain(manifest);
    expect(await twin.pull(`private/web/blobs/${layer}`, login)).toBe("secret");
    expect(await twin.pull(`private/web/manifests/${manifest}`, "-I")).toContain("www-authenticate: Basic");
    expect(await twin.pull("private/web/manifests/1", "-I", "-ua:b")).toMatch(
      /401 .*incorrect username or password/,
    );
  });

  it.each([
    ["absent/manifests/1", /404 Not Found/],
    ["limited/web/manifests/1", /429 Too Many Requests .*pull rate limit/],
    ["web/manifests/1?ns=other.example.com", /CASTLE_LAB_UPSTREAMS denies other.example.com/],
  ])("gives the reason for %s in the status line", async (path, reason) => {
    expect(await full.pull(path, "-I")).toMatch(reason);
  });

  it("does not follow a redirect to the host's loopback", async () => {
    await publish("moved", "moved");
    const { endpoint } = upstreams.registry;
    upstreams.intercept = ({ url }, response) =>
      response.writeHead(307, { location: endpoint + url }).end().writableEnded;
    expect(await full.pull("moved/manifests/1", "-I")).toContain("127.0.0.1 is not a public host");
  });

  it("reaches chart repositories and Git hosts by name", async () => {
    const chart = join(folder, "chart");
    await mkdir(chart);
    await writeFile(join(chart, "Chart.yaml"), "apiVersion: v2\nname: web\n");
    await upstreams.pushChart(chart, "1.2.3", "helm");
    await upstreams.pushChart(chart, "1.2.4", "oci");
    expect(await full.curl("https://charts.example.com/index.yaml")).toContain("web-1.2.3.tgz");
    expect(
      await full.curl("--oauth2-bearer", "anonymous", "https://registry.example.com/v2/charts/web/tags/list"),
    ).toContain("1.2.4");
    expect(await full.exec("git", "clone", "https://git.example.com/a.git", join(folder, "clone"))).toContain(
      "empty repository",
    );
    expect(await full.curl("https://other.example.com")).toContain("Could not resolve host");
  });

  it.each(["ssh.example.com/22", "nas.lan/5000"])(
    "reaches %s, where the server speaks first",
    async (target) => {
      expect(await full.exec("bash", "-c", `cat </dev/tcp/${target}`)).toBe("SSH-2.0-test");
    },
  );

  it("resolves no public name with images only, and pulls nothing when it is switched off", async () => {
    const off = await openLan(false);
    for (const { curl } of [twin, off])
      expect(await curl("https://charts.example.com")).toContain("Could not resolve host");
    expect(await off.pull("library/web/manifests/1", "-I")).toContain("hypervisor.lab.internet is false");
    expect(upstreams.requests).toEqual([]);
  });
});
