import dns from "node:dns";
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { serveOnLoopback } from "../../test/fixtures/loopback-server.ts";
import { downloadText } from "./download.ts";
import { createLimiter } from "./limiter.ts";

const LOOPBACK = [{ address: "127.0.0.1", family: 4 }];

afterEach(() => vi.restoreAllMocks());

function answerLookups(answer: () => Promise<typeof LOOPBACK>) {
  type Respond = (error: unknown, found?: typeof LOOPBACK) => void;
  const resolver: { lookup(host: string, options: { all: true }, respond: Respond): void } = dns;
  const lookup = vi.fn((_host: string) => answer());
  vi.spyOn(resolver, "lookup").mockImplementation((host, _, respond) => {
    lookup(host).then((found) => respond(null, found), respond);
  });
  return lookup;
}

async function serve(host: string): Promise<string> {
  const { url } = await serveOnLoopback((_, response) => response.end("here"));
  return url.replace("127.0.0.1", host);
}

test("a request succeeds although the resolver first waits for a name server that is down", async () => {
  const url = await serve("slow.test");
  // Node.js runs only two lookups at a time.
  const limit = createLimiter(2);
  answerLookups(() => limit(() => delay(6_500, LOOPBACK)));
  const texts = await Promise.all(Array.from({ length: 16 }, () => downloadText(url, { env: {} })));
  expect(texts).toEqual(Array.from({ length: 16 }, () => "here"));
}, 20_000);

test("a failed lookup is reported, and repeated by the next request", async () => {
  const url = await serve("flaky.test");
  answerLookups(() => Promise.resolve(LOOPBACK)).mockRejectedValueOnce(
    Object.assign(new Error("lookup"), { code: "EAI_AGAIN" }),
  );
  await expect(downloadText(url, { env: {} })).rejects.toThrow("EAI_AGAIN");
  expect(await downloadText(url, { env: {} })).toBe("here");
});

test("an interruption ends the wait for a name server", async () => {
  const interrupt = new AbortController();
  answerLookups(() => new Promise(() => interrupt.abort()));
  await expect(
    downloadText("http://silent.test", { env: {}, signal: interrupt.signal }),
  ).rejects.toMatchObject({
    code: "command/interrupted",
  });
}, 5_000);

test("behind a proxy, only the proxy's name is looked up", async () => {
  const env = { HTTP_PROXY: await serve("proxy.test") };
  const lookup = answerLookups(() => Promise.resolve(LOOPBACK));
  expect(await downloadText("http://public.test/file", { env })).toBe("here");
  expect(lookup.mock.calls.map(([host]) => host)).toEqual(["proxy.test"]);
});
