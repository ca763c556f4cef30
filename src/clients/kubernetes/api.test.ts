import { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, expect, it } from "vitest";
import { refusal, StubApi, type StubResponse } from "../../../test/fixtures/stub-api.ts";

let server: StubApi | undefined;

afterEach(() => server?.close());

/** What comes of one call where the answers to it come so, one after the other. @returns also how often was asked */
async function callApi(...answers: readonly AsyncIterable<string>[]) {
  let requests = 0;
  server = await StubApi.open(() => {
    requests += 1;
    return { body: Readable.from(answers[requests - 1] ?? []) };
  });
  const { body } = await server.api.call({ path: "/" });
  return { body, requests };
}

/** @param pause milliseconds before each part but the first */
async function* parts(pause: number, ...texts: readonly string[]): AsyncGenerator<string> {
  for (const [index, text] of texts.entries()) {
    if (index > 0) await delay(pause);
    yield text;
  }
}

it("a slow response that keeps sending data is requested only once", async () => {
  expect(await callApi(parts(1_000, '"a', "b", "c", '"'))).toEqual({ body: "abc", requests: 1 });
});

it("a response that stalls midway is requested again", async () => {
  const answers = [parts(9_000, '"a', '"'), parts(0, '"b"')];
  expect(await callApi(...answers)).toEqual({ body: "b", requests: 2 });
});

it("a request on a new connection is not repeated when the server is slow to start responding", async () => {
  expect(await callApi(parts(3_000, "", '"a"'))).toEqual({ body: "a", requests: 1 });
});

/** What comes of one call where a server answers so, time after time, and how often it was asked. */
async function callBusyApi(timeout: number, ...answers: readonly StubResponse[]) {
  let requests = 0;
  server = await StubApi.open(() => {
    requests += 1;
    return answers[requests - 1];
  });
  const { status } = await server.api.call({ method: "POST", path: "/", timeout });
  return { status, requests };
}

const initializing = { ...refusal(429, "storage is (re)initializing"), headers: { "retry-after": "1" } };

it("a 429 response with Retry-After is retried", async () => {
  expect(await callBusyApi(5_000, initializing, { body: "" })).toEqual({ status: 200, requests: 2 });
});

it("a 429 response is not retried if Retry-After is missing or exceeds the timeout", async () => {
  expect(await callBusyApi(900, initializing)).toEqual({ status: 429, requests: 1 });
  server?.close();
  expect(await callBusyApi(5_000, refusal(429, "a disruption budget"))).toEqual({ status: 429, requests: 1 });
});

it("a stream sends its bytes as they are, because masking them slows down a restore", async () => {
  server = await StubApi.open(() => undefined);
  let received = "";
  server.onUpgrade((_url, _socket, connection) =>
    connection.prependListener("data", (chunk: Buffer) => (received += chunk.toString("latin1"))),
  );
  const socket = await server.api.upgrade({
    path: "/",
    protocol: "test",
    signal: new AbortController().signal,
  });
  socket.send("content");
  await expect.poll(() => received).not.toBe("");
  socket.terminate();
  expect(received).toContain("content");
});
