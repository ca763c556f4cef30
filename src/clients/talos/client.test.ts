import { type ServerUnaryCall, type sendUnaryData, status } from "@grpc/grpc-js";
import { afterEach, describe, expect, it } from "vitest";
import { startHangingServer } from "../../../test/fixtures/hanging-server.ts";
import { type CastleName, type FakeNode, credentials, fakeNode } from "../../../test/fixtures/talos/node.ts";
import { TalosClient } from "./client.ts";
import { bootstrap, getVersion } from "./machine.ts";

type Unary = (call: ServerUnaryCall<object, object>, reply: sendUnaryData<object>) => void;

const stops: (() => void)[] = [];
afterEach(() => {
  for (const stop of stops.splice(0)) stop();
});

async function node(...args: Parameters<typeof fakeNode>): Promise<FakeNode> {
  const started = await fakeNode(...args);
  stops.push(() => started.stop());
  return started;
}

function client(port: number, castle?: CastleName): TalosClient {
  const made = new TalosClient({
    endpoint: { host: "127.0.0.1", port },
    name: "fortress-cp-1",
    ...(castle === undefined ? {} : { credentials: credentials(castle) }),
  });
  stops.push(() => made.close());
  return made;
}

const OURS = "fortress";

const Version: Unary = (call, reply) => {
  const node = call.metadata.get("node").join();
  reply(null, {
    messages: [{ version: { tag: "v1.11.5", arch: "amd64" }, platform: { name: node || "container" } }],
  });
};

const refuse =
  (code: status, details: string): Unary =>
  (_call, reply) =>
    reply({ code, details });

describe("calls", () => {
  it("are answered over mTLS", async () => {
    const { port } = await node({ machine: { Version } });
    expect(await getVersion(client(port, OURS))).toEqual({
      talos: "v1.11.5",
      architecture: "amd64",
      platform: "container",
    });
  });

  it("reach another node through the connected one", async () => {
    const { port } = await node({ machine: { Version } });
    const answer = await getVersion(client(port, OURS), { node: "192.168.1.214" });
    expect(answer.platform).toBe("192.168.1.214");
  });

  it("treat a node that has etcd data as already bootstrapped", async () => {
    const { port } = await node({
      machine: { Bootstrap: refuse(status.ALREADY_EXISTS, "etcd data directory is not empty") },
    });
    expect(await bootstrap(client(port, OURS))).toBe("already-bootstrapped");
  });

  it("report the error in the response of a proxied node", async () => {
    const messages = [{ metadata: { hostname: "fortress-w-1", error: "connection refused" } }];
    const { port } = await node({
      machine: { Version: (_call: object, reply: sendUnaryData<object>) => reply(null, { messages }) },
    });
    await expect(getVersion(client(port, OURS))).rejects.toMatchObject({
      code: "talos/call-failed",
      message: "fortress-w-1 responded to Version with: connection refused",
    });
  });

  it("succeed once a node that was down comes up", async () => {
    const early = await fakeNode({});
    const { port } = early;
    early.stop();
    const calling = client(port, OURS);
    await expect(getVersion(calling)).rejects.toMatchObject({
      code: "talos/unreachable",
      message: `fortress-cp-1 does not respond to Version: connect ECONNREFUSED 127.0.0.1:${port}`,
    });
    await node({ machine: { Version } }, { port });
    await expect
      .poll(async () => await getVersion(calling).catch(() => undefined), { timeout: 10_000 })
      .toBeDefined();
  });

  it("use a new connection after a timeout", async () => {
    const { port, connections } = await startHangingServer();
    const calling = client(port, OURS);
    await expect(getVersion(calling, { deadline: 500 })).rejects.toMatchObject({
      code: "talos/unreachable",
      message: "fortress-cp-1 did not respond to Version within 500 ms",
    });
    await expect(getVersion(calling, { deadline: 500 })).rejects.toMatchObject({ code: "talos/unreachable" });
    await expect.poll(() => connections.length).toBe(2);
  });

  it("are interrupted when their signal is aborted", async () => {
    const { port } = await node({ machine: { Version: () => undefined } });
    const abort = new AbortController();
    const call = getVersion(client(port, OURS), { signal: abort.signal });
    abort.abort();
    await expect(call).rejects.toMatchObject({ code: "command/interrupted", exitCode: 130 });
    await expect(getVersion(client(port, OURS), { signal: abort.signal })).rejects.toMatchObject({
      code: "command/interrupted",
    });
  });
});

describe("errors", () => {
  it.each([
    [status.FAILED_PRECONDITION, "bootstrap is not available yet", "talos/not-ready"],
    [status.FAILED_PRECONDITION, "method is not supported in container mode", "talos/unsupported"],
    [status.UNIMPLEMENTED, "kubeconfig is only available on control plane nodes", "talos/unsupported"],
    [status.PERMISSION_DENIED, "not authorized", "talos/refused"],
    [status.NOT_FOUND, "no such thing", "talos/not-found"],
    [status.UNAVAILABLE, "etcd is not running", "talos/unreachable"],
    [status.UNKNOWN, "disk on fire", "talos/call-failed"],
  ])("with gRPC code %i are translated to castle's error codes", async (code, details, expected) => {
    const { port } = await node({ machine: { Bootstrap: refuse(code, details) } });
    const failure = bootstrap(client(port, OURS));
    await expect(failure).rejects.toMatchObject({ code: expected });
    await expect(failure).rejects.toThrow("fortress-cp-1");
  });

  it("have the code talos/refused if the node uses another cluster's CA", async () => {
    const { port } = await node({ machine: { Version } }, { castle: "stranger" });
    await expect(getVersion(client(port, OURS))).rejects.toMatchObject({
      code: "talos/refused",
      exitCode: 1,
    });
  });

  it("have the code talos/not-in-maintenance for a configured node without credentials", async () => {
    const { port } = await node({ machine: { Version } });
    await expect(getVersion(client(port))).rejects.toMatchObject({ code: "talos/not-in-maintenance" });
  });
});
