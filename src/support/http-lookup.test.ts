import { promises as dns } from "node:dns";
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { serveOnLoopback } from "../../test/fixtures/loopback-server.ts";
import { downloadText } from "./download.ts";

const LOOPBACK = [{ address: "127.0.0.1", family: 4 }];

afterEach(() => vi.restoreAllMocks());

function answerLookups(answer: () => Promise<typeof LOOPBACK>) {
  const resolver: { lookup: (host: string, options: { all: true }) => Promise<unknown> } = dns;
  return vi.spyOn(resolver, "lookup").mockImplementation(answer);
}

async function serve(host: string): Promise<string> {
  const { url } = await serveOnLoopback((_, response) => response.end("here"));
  return url.replace("127.0.0.1", host);
}

test("requests share one lookup, which may take longer than a connection", async () => {
  const url = await serve("slow.test");
  const lookup = answerLookups(() => delay(1_500, LOOPBACK));
  const texts = await Promise.all([1, 2, 3].map(() => downloadText(url, { env: {}, connectTimeout: 200 })));
  expect(texts).toEqual(["here", "here", "here"]);
  expect(lookup).toHaveBeenCalledOnce();
});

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
});

test("behind a proxy, only the proxy's name is looked up", async () => {
  const env = { HTTP_PROXY: await serve("proxy.test") };
  const lookup = answerLookups(() => Promise.resolve(LOOPBACK));
  expect(await downloadText("http://public.test/file", { env })).toBe("here");
  expect(lookup.mock.calls.map(([host]) => host)).toEqual(["proxy.test"]);
});
