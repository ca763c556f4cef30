import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { expect, it, onTestFinished, vi } from "vitest";
import { parseDocument } from "yaml";
import { castle, fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { PROXMOX_SPEC } from "../../../test/fixtures/proxmox-spec.ts";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import { Secret } from "../../support/secret.ts";

const SPEC = `${PROXMOX_SPEC}monitoring: { prometheus: true, grafana: true }\n`;
const POD = { metadata: { name: "grafana-1" }, status: { conditions: [{ type: "Ready", status: "True" }] } };

/** A checkout whose connections to the Kubernetes API go to a stub. Its Grafana answers with the request's first line. */
async function createCheckout(pods: readonly object[], spec = SPEC) {
  const cwd = await mkdtemp(join(tmpdir(), "castle-open-"));
  const server = await StubApi.open((_, path) => ({ body: { items: path.includes("/pods") ? pods : [] } }));
  server.onUpgrade((_, socket) => {
    for (const channel of [0, 1]) socket.send(Buffer.of(channel, 0xb8, 0x0b));
    socket.on("message", (message: Buffer) => {
      const [line = ""] = message.subarray(1).toString().split("\r");
      socket.send(`\0HTTP/1.1 200 OK\r\ncontent-length: ${line.length}\r\n\r\n${line}`);
    });
  });
  const original: Socket["connect"] = Reflect.get(Socket.prototype, "connect");
  const spy = vi.spyOn(Socket.prototype, "connect").mockImplementation(function (this: Socket, ...args) {
    const [target]: unknown[] = args.flat();
    if (target instanceof Object && "port" in target && target.port === API_PORT)
      Object.assign(target, { host: "127.0.0.1", port: server.port });
    return original.apply(this, args);
  });
  onTestFinished(() => (spy.mockRestore(), server.close(), rm(cwd, { recursive: true })));
  await writeFile(join(cwd, "castle.yaml"), spec);
  const kubeconfig = parseDocument(server.kubeconfig.reveal());
  kubeconfig.setIn(["clusters", 0, "cluster", "tls-server-name"], "localhost");
  const context = await loadCastle(fakeTerminal({ cwd }).context, "castle.yaml");
  await openSecretStore(context).put({ kubeconfig: new Secret(kubeconfig.toString()) });
  return cwd;
}

it("castle open grafana serves the cluster's dashboard until Ctrl-C, and then succeeds", async () => {
  const [cwd, interrupt] = [await createCheckout([POD]), new AbortController()];
  const [{ context, stderr }, stdout] = [fakeTerminal({ cwd }), new PassThrough()];
  const process = { ...context.process, stdout };
  const done = castle({ cwd, process, signal: interrupt.signal }, "open", "grafana");
  const url = String(await Promise.race([once(stdout, "data"), done.then(stderr)]));
  expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/d\/castle-castle\n$/);
  expect(await (await fetch(url)).text()).toBe("GET /d/castle-castle HTTP/1.1");
  interrupt.abort();
  expect((await done).exit ?? 0).toBe(0);
  expect(stderr()).toBe("Press Ctrl-C to stop.\n");
  await expect(fetch(url)).rejects.toThrow("fetch failed");
});

it.each<[string, { pods?: object[]; spec?: string }, string[], string]>([
  ["does not run", { pods: [] }, [], "Grafana is not running"],
  [
    "is not in castle.yaml",
    { spec: SPEC.replace(", grafana: true", "") },
    [],
    "no site or application grafana",
  ],
  ["is asked for as JSON", {}, ["-o", "json"], "there is no JSON result"],
])(
  "castle open grafana prints no address if Grafana %s",
  async (_, { pods = [POD], spec = SPEC }, flags, message) => {
    const cwd = await createCheckout(pods, spec);
    const { stdout, stderr, exit } = await castle({ cwd }, "open", "grafana", ...flags);
    expect(stdout + stderr).toContain(message);
    expect(stdout).not.toContain("127.0.0.1");
    expect(exit).toBeGreaterThan(0);
  },
);
