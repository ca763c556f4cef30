import { mkdtemp, readFile, rm, stat } from "node:fs/promises";
import { type Server, type Socket, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { StepEvent } from "../../support/journal/step.ts";
import { type Agent, runAgent } from "./agent.ts";
import { dialLan, probeLan } from "./dial.ts";
import { Forwards } from "./forwards.ts";
import { freePort } from "../../../test/fixtures/free-ports.ts";

let folder: string;
let agent: Agent;
let socket: string;
const closers: (() => Promise<unknown> | void)[] = [];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-lan-"));
  socket = join(folder, "run", "agent.sock");
  agent = await runAgent({ socket, dialTimeout: 2_000 });
});

afterEach(async () => {
  for (const close of closers.splice(0).toReversed()) await close();
  await agent.close();
  await rm(folder, { recursive: true });
});

/** A machine on the loopback. */
async function machine(serve: (socket: Socket) => void): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    // Tests end with connections open.
    socket.on("error", () => {});
    serve(socket);
  });
  const port = await listen(server);
  closers.push(() => void server.close());
  return port;
}

function listen(server: Server, port = 0): Promise<number> {
  return new Promise((resolve) => {
    server.listen(port, "127.0.0.1", () => {
      const bound = server.address();
      resolve(typeof bound === "object" ? (bound?.port ?? 0) : 0);
    });
  });
}

const sendOnConnect = (what: string) => (socket: Socket) => void socket.resume().end(what);
/** Returns what it received, but only after the other side has closed its direction. */
const echoAtEnd = (socket: Socket) => {
  const chunks: Buffer[] = [];
  socket.on("data", (chunk: Buffer) => chunks.push(chunk));
  socket.on("end", () => socket.end(Buffer.concat(chunks)));
};

async function open(
  more: { report?: (event: StepEvent) => void; attemptDelay?: number } = {},
): Promise<Forwards> {
  const forwards = await Forwards.open({ socket, file: join(folder, "forwards.json"), ...more });
  closers.push(() => forwards.close());
  return forwards;
}

const get = (port: number) => text(connect({ host: "127.0.0.1", port, allowHalfOpen: false }));

describe("the agent", () => {
  it("connects, forwards a half-close, and delivers a large response intact", async () => {
    const port = await machine(echoAtEnd);
    const connection = await dialLan(socket, "127.0.0.1", port);
    const sent = "0123456789".repeat(400_000);
    connection.end(sent);
    expect((await text(connection)) === sent).toBe(true);
  });

  it("has a socket that only its owner can access", async () => {
    expect((await stat(socket)).mode & 0o777).toBe(0o600);
  });

  it("reports the error code of a failed connection", async () => {
    await expect(dialLan(socket, "127.0.0.1", await freePort())).rejects.toMatchObject({
      code: "lan/unreachable",
      details: { code: "ECONNREFUSED" },
    });
  });

  it("causes a timeout error if it does not respond", async () => {
    const unreachable = createServer({ pauseOnConnect: true });
    const path = join(folder, "silent.sock");
    await new Promise<void>((resolve) => unreachable.listen(path, resolve));
    closers.push(() => void unreachable.close());
    await expect(dialLan(path, "127.0.0.1", 1, { timeout: 50 })).rejects.toMatchObject({
      code: "lan/unreachable",
      details: { code: "ETIMEDOUT" },
    });
  });

  it("has its own error code when it is unreachable", async () => {
    await expect(dialLan(join(folder, "none.sock"), "127.0.0.1", 1)).rejects.toMatchObject({
      code: "lan/agent-unreachable",
    });
  });

  it.each(["nonsense\n", '{"address":"example.org","port":1}\n', `${"x".repeat(5_000)}\n`])(
    "rejects %j and keeps serving",
    async (line) => {
      const client = connect({ path: socket, allowHalfOpen: true });
      client.write(line);
      expect(JSON.parse(await text(client))).toMatchObject({ ok: false });
      client.destroy();
      const port = await machine(sendOnConnect("still here"));
      expect(await text(await dialLan(socket, "127.0.0.1", port))).toBe("still here");
    },
  );

  it("finds its own address by a probe", async () => {
    expect(await probeLan(socket, "127.0.0.1")).toMatchObject({ present: true });
  });
});

describe("forwards", () => {
  it("lead to the first target that accepts", async () => {
    const dead = await freePort();
    const second = await machine(sendOnConnect("second"));
    const third = await machine(sendOnConnect("third"));
    const forwards = await open();
    const targets = [dead, second, third].map((port) => ({ address: "127.0.0.1", port }));
    const { port } = await forwards.forward("api", targets);
    expect(await get(port)).toBe("second");
  });

  it("break the connection when no target accepts", async () => {
    const forwards = await open();
    const { port } = await forwards.forward("api", [{ address: "127.0.0.1", port: await freePort() }]);
    await expect(get(port)).rejects.toMatchObject({ code: "ECONNRESET" });
  });

  it("keep the port when their targets change", async () => {
    const first = await machine(sendOnConnect("first"));
    const second = await machine(sendOnConnect("second"));
    const forwards = await open();
    const before = await forwards.forward("api", [{ address: "127.0.0.1", port: first }]);
    const after = await forwards.forward("api", [{ address: "127.0.0.1", port: second }]);
    expect(after.port).toBe(before.port);
    expect(await get(after.port)).toBe("second");
  });

  it("come back on the same port after a restart", async () => {
    const target = await machine(sendOnConnect("hello"));
    const before = await open();
    const { port } = await before.forward("api", [{ address: "127.0.0.1", port: target }]);
    await before.close();
    await expect(get(port)).rejects.toMatchObject({ code: "ECONNREFUSED" });
    const after = await open();
    expect(after.list()).toEqual([
      { name: "api", host: "127.0.0.1", port, targets: [{ address: "127.0.0.1", port: target }] },
    ]);
    expect(await get(port)).toBe("hello");
  });

  it("move to another port with a warning when theirs was taken", async () => {
    const target = await machine(sendOnConnect("hello"));
    const before = await open();
    const { port } = await before.forward("api", [{ address: "127.0.0.1", port: target }]);
    await before.close();
    const thief = createServer();
    await listen(thief, port);
    closers.push(() => void thief.close());
    const events: StepEvent[] = [];
    const after = await open({ report: (event) => void events.push(event) });
    const moved = after.list()[0]?.port ?? 0;
    expect(moved).not.toBe(port);
    expect(events).toMatchObject([{ type: "warning", message: expect.stringContaining(String(port)) }]);
    expect(await get(moved)).toBe("hello");
    expect(await readFile(join(folder, "forwards.json"), "utf8")).toContain(String(moved));
  });

  it("close the client's connection when the machine resets it", async () => {
    const target = await machine((socket) => {
      socket.write("half");
      socket.once("data", () => socket.resetAndDestroy());
    });
    const forwards = await open();
    const { port } = await forwards.forward("api", [{ address: "127.0.0.1", port: target }]);
    const client = connect({ host: "127.0.0.1", port });
    const closed = new Promise((resolve) => client.on("close", resolve));
    client.on("error", () => {});
    client.once("data", () => client.write("go on"));
    await closed;
    expect(client.destroyed).toBe(true);
  });

  it("can be closed while connections are open", async () => {
    const target = await machine(() => {});
    const forwards = await open();
    const { port } = await forwards.forward("api", [{ address: "127.0.0.1", port: target }]);
    const client = connect({ host: "127.0.0.1", port });
    client.on("error", () => {});
    const closed = new Promise((resolve) => client.on("close", resolve));
    await new Promise((resolve) => client.once("connect", resolve));
    await forwards.close();
    await closed;
    expect(forwards.list()).toEqual([]);
  });
});
