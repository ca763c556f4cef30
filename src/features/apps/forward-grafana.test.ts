import { expect, it, onTestFinished, vi } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import { forwardGrafana } from "./forward-grafana.ts";

const PAGE = "x".repeat(300_000);
const buildPod = (name: string, status: string) => ({
  metadata: { name },
  status: { conditions: [{ type: "Ready", status }] },
});

/** Each pod answers a request with its own path in the API, the request's first line, and a long page. */
async function start(items: object[]) {
  const server = await StubApi.open(() => ({ body: { items } }));
  const ended = new AbortController();
  onTestFinished(() => (ended.abort(), server.close()));
  const open = new Set<unknown>();
  server.onUpgrade(({ pathname, search }, socket) => {
    open.add(socket.on("close", () => open.delete(socket)));
    for (const channel of [0, 1]) socket.send(Buffer.of(channel, 0xb8, 0x0b));
    socket.on("message", (message: Buffer) => {
      const body = `${pathname}${search} ${message.subarray(1).toString().split("\r")[0]} ${PAGE}`;
      socket.send(`\0HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
    });
  });
  const [urls, events]: [string[], StepEvent[]] = [[], []];
  const run = { report: (event: StepEvent) => events.push(event), signal: ended.signal };
  return { urls, events, ended, open, done: forwardGrafana(run, server.api, (url) => urls.push(url)) };
}

const answer = (pod: string) =>
  `/api/v1/namespaces/monitoring/pods/${pod}/portforward?ports=3000 GET /d/castle-castle HTTP/1.1 ${PAGE}`;

it("forwards to the pod that is ready, also after a restart, until it is interrupted", async () => {
  const pods = [buildPod("old", "False"), buildPod("first", "True")];
  const { urls, events, ended, open, done } = await start(pods);
  const url = await vi.waitUntil(() => urls[0], 30_000);
  const read = async () => (await fetch(url)).text();
  expect(await read()).toBe(answer("first"));
  pods.pop();
  await expect(read()).rejects.toThrow("fetch failed");
  expect(events).toContainEqual({ type: "warning", message: "Grafana is not running" });
  pods.push(buildPod("second", "True"));
  expect(await read()).toBe(answer("second"));
  await expect.poll(() => open.size).toBe(0);
  ended.abort();
  await done;
  await expect(read()).rejects.toThrow("fetch failed");
});

it("prints no address if Grafana does not run", async () => {
  const { urls, done } = await start([buildPod("pending", "False")]);
  await expect(done).rejects.toMatchObject({ hint: expect.stringContaining("describe pod") });
  expect(urls).toEqual([]);
});
