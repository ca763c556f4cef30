import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { enterNamespace } from "../../src/lab/lan/namespace.ts";
import { lanNamespace } from "../../src/lab/namespaces.ts";
import { talosComponents, versions } from "../../src/support/versions.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { CastleCommand } from "./castle-command.ts";
import { bootsOf, type Node, nodesOf } from "./cluster.ts";
import { killUp } from "./killed-up.ts";
import { stopAfterFailure } from "./one-castle.ts";

const PASSWORD = "open-sesame-7";
const PRIVATE = "registry.lan:5443";
/** The lab's registry behind a login. */
const PRIVATE_REGISTRY = `const http = require("http");
http.createServer((request, response) => {
  const { method, headers, url } = request;
  if (headers.authorization !== "Basic " + btoa("nodes:" + process.env.PASSWORD))
    return response.writeHead(401, { "www-authenticate": 'Basic realm="lab"' }).end();
  http.request(process.env.REGISTRY + url, { method, headers }, (answer) =>
    answer.pipe(response.writeHead(answer.statusCode, answer.headers))).on("error", () => response.destroy()).end();
}).listen(5443);`;

// Nodes start with the usual images. Under these names etcd needs the name server, and the VIP's warden a login.
const etcd = { cluster: { etcd: { image: `public.lan/etcd:${talosComponents[versions.talos].etcd.tag}` } } };
const planePatches = Object.fromEntries([1, 2, 3].map((number) => [`t-change-cp-${number}`, [etcd]]));
const vipWarden = `private.lan/vip-warden:${versions.vipWarden}`;
const mirrors = {
  "public.lan": { endpoints: ["http://registry.lan:5000"], skipFallback: true },
  "private.lan": { endpoints: [`http://${PRIVATE}`], skipFallback: true },
};
const login = {
  machine: { registries: { config: { [PRIVATE]: { auth: { username: "nodes", password: PASSWORD } } } } },
};

describe.skipIf(!canRunLab)("a cluster whose spec is edited", () => {
  let castle: CastleCommand;
  let nodes: readonly Node[];
  const ended = new AbortController();

  const edit = (patches: readonly object[], { network = {}, workers = {} } = {}) =>
    castle.spec(`network: ${JSON.stringify({ vipWarden, ...network })}
nodes: ${JSON.stringify({ workers: { count: 1, ...workers }, patches: planePatches })}
talos:
  patches:
${[{ machine: { registries: { mirrors } } }, ...patches].map((patch) => `    - ${JSON.stringify(patch)}\n`).join("")}`);
  const listWardens = () =>
    castle.kubectl(
      "-n",
      "kube-system",
      "get",
      "pods",
      "-l",
      "app.kubernetes.io/name=vip-warden",
      "--no-headers",
    );

  beforeAll(async () => {
    castle = await CastleCommand.prepare("t-change");
  });
  afterAll(async () => {
    ended.abort();
    await castle.remove();
  });
  stopAfterFailure();

  it("fails with a wrong name server, and starts when that is corrected", async () => {
    await edit([], { network: { dns: ["192.168.1.53"] } });
    nodes = await nodesOf(castle);
    const failed = await castle.try("up", "--timeout", "30");
    expect(failed.stderr).toContain("etcd did not have 3 voters");

    const { lan } = (await castle.lab()).descriptor;
    const [enter, ...inside] = enterNamespace(lanNamespace(castle.name));
    const options = { env: { PASSWORD, REGISTRY: lan.registry }, cancelSignal: ended.signal, reject: false };
    void execa(enter, [...inside, process.execPath, "-e", PRIVATE_REGISTRY], options);

    await edit([]);
    expect((await castle.try("plan")).stdout).toMatch(/192\.168\.1\.53 → 192\.168\.1\.1\b/);
    // The last step would wait for the wardens.
    const { lines } = await killUp(castle, { after: /^… Health checks/, delay: 0, signal: "SIGINT" });
    expect(lines.join("\n")).toContain("✓ All nodes Ready");
  });

  it("gets a missing registry login although no control plane is healthy without it", async () => {
    expect(await listWardens()).not.toContain("Running");
    const boots = await bootsOf(castle, nodes);
    await edit([login]);
    expect((await castle.try("plan")).stdout).toContain("(hidden)");
    await castle.run("up");
    expect((await listWardens()).match(/Running/g)).toHaveLength(3);
    expect(await bootsOf(castle, nodes)).toEqual(boots);
    expect(castle.outputs.join("\n")).not.toContain(PASSWORD);
  });

  it("changes nothing for a patch that Talos refuses, and points at its line", async () => {
    await edit([login, { cluster: { etcd: { extraArgs: { "log-level": "warn" } } } }], {
      workers: { count: 2 },
    });
    for (const command of ["validate", "plan", "up"]) {
      const { exitCode, stdout, stderr } = await castle.try(command);
      expect({ exitCode, output: stdout + stderr }).toEqual({
        exitCode: 2,
        output: expect.stringContaining("castle.yaml:9:"),
      });
    }
    await edit([login]);
    await castle.run("plan");
  });

  it("gives a harmful setting to one node only, and repairs it when the spec is reverted", async () => {
    await edit([login, { cluster: { apiServer: { extraArgs: { "event-ttl": "soon" } } } }]);
    const failed = await castle.try("up", "--timeout", "30");
    expect(failed.stderr).toMatch(/within \d+ s/);
    await edit([login]);
    expect((await castle.try("plan")).stdout.match(/event-ttl/g)).toHaveLength(1);
    await castle.run("up");
    await castle.run("plan");
  });
});
