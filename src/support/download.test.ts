import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { inspect } from "node:util";
import { beforeEach, describe, expect, it } from "vitest";
import { sendRange, serveOnLoopback } from "../../test/fixtures/loopback-server.ts";
import { downloadFile, downloadText } from "./download.ts";
import { sha256 } from "./sha256.ts";

const content = Buffer.from("0123456789abcdefghij");
const wanted = { file: "", sha256: sha256(content), env: {} };
const serve = (limit?: number) => serveOnLoopback((_, response) => sendRange(response, content, limit));

beforeEach(async () => {
  const folder = await mkdtemp(join(tmpdir(), "castle-download-"));
  wanted.file = join(folder, "file");
  return () => rm(folder, { recursive: true });
});

describe("downloadFile", () => {
  it("replaces a wrong file, with one request for concurrent and later callers", async () => {
    const { url, requests } = await serve();
    await writeFile(wanted.file, "old");
    await Promise.all([downloadFile(url, wanted), downloadFile(url, wanted)]);
    await downloadFile(url, wanted);
    expect(await readFile(wanted.file)).toEqual(content);
    expect(await readdir(dirname(wanted.file))).toEqual(["file"]);
    expect(requests).toHaveLength(1);
  });

  it("resumes after an interruption and after a broken connection", async () => {
    const { url, requests, server } = await serve(8);
    const stop = new AbortController();
    const first = downloadFile(url, { ...wanted, signal: stop.signal, onProgress: () => stop.abort() });
    await expect(first).rejects.toMatchObject({ code: "command/interrupted" });
    const progress: string[] = [];
    const onProgress = (bytes: number, total: number | undefined) => {
      progress.push(`${bytes}/${total}`);
      server.closeAllConnections();
    };
    await downloadFile(url, { ...wanted, onProgress });
    expect(requests.map(({ headers }) => headers.range)).toEqual([undefined, "bytes=8-", "bytes=16-"]);
    expect(progress).toEqual(["16/20", "20/20"]);
    expect(await readFile(wanted.file)).toEqual(content);
  });

  it.each(["wrong", "longer than the whole of the file"])(
    "starts over if the partial file is %s",
    async (text) => {
      await writeFile(`${wanted.file}.partial`, text);
      await downloadFile((await serve()).url, wanted);
      expect(await readFile(wanted.file)).toEqual(content);
    },
  );

  it("accepts a server that ignores ranges", async () => {
    const { url, requests } = await serveOnLoopback((_, response) => response.end(content));
    await writeFile(`${wanted.file}.partial`, "0123");
    await downloadFile(url, wanted);
    expect(await readFile(wanted.file)).toEqual(content);
    expect(requests).toHaveLength(1);
  });

  it("keeps nothing of a file with the wrong checksum", async () => {
    const download = downloadFile((await serve()).url, { ...wanted, sha256: sha256("other") });
    await expect(download).rejects.toMatchObject({ code: "download/checksum-mismatch" });
    expect(await readdir(dirname(wanted.file))).toEqual([]);
  });

  it("stops at the size limit", async () => {
    const download = downloadFile((await serve()).url, { ...wanted, maxBytes: 19 });
    await expect(download).rejects.toMatchObject({ code: "download/too-large" });
  });
});

describe("downloadText", () => {
  it("sends credentials only to the host that they are for", async () => {
    const storage = await serve();
    const front = await serveOnLoopback((_, response) =>
      response.writeHead(302, { location: storage.url }).end(),
    );
    expect(await downloadText(`http://me:p%40ss@${front.host}/`, wanted)).toBe(content.toString());
    expect(front.requests[0]?.headers.authorization).toBe(`Basic ${btoa("me:p@ss")}`);
    expect(storage.requests[0]?.headers.authorization).toBeUndefined();
  });

  it.each([
    [403, "download/not-found"],
    [404, "download/not-found"],
    [410, "download/not-found"],
    [302, "download/unreachable"],
    [503, "download/unreachable"],
  ])("reports HTTP %i as %s, without the password", async (status, code) => {
    const { host } = await serveOnLoopback((_, response) =>
      response.writeHead(status, { location: "/" }).end(),
    );
    const error = await downloadText(`http://me:hunter2@${host}/`, wanted).catch((caught: unknown) => caught);
    expect(error).toMatchObject({ code });
    expect(inspect(error)).not.toContain("hunter2");
  });

  it("reports a closed port", async () => {
    const { url, server } = await serve();
    server.close();
    await expect(downloadText(url, wanted)).rejects.toThrow("ECONNREFUSED");
  });

  it("gives up on a handshake that gets no answer", { timeout: 30_000 }, async () => {
    const { host, server } = await serve();
    server.on("clientError", () => undefined);
    await expect(downloadText(`https://${host}`, wanted)).rejects.toThrow("Connect Timeout");
  });
});

describe("proxies", () => {
  it.each(["http_proxy", "HTTP_PROXY"])("uses %s with its credentials", async (name) => {
    const { host, requests } = await serve();
    await downloadText("http://files.invalid/a", { env: { [name]: `me:secret@${host}` } });
    expect(requests).toMatchObject([
      { url: "http://files.invalid/a", headers: { "proxy-authorization": `Basic ${btoa("me:secret")}` } },
    ]);
  });

  it("asks HTTPS_PROXY for a tunnel, once if the proxy hangs up", async () => {
    const { url, server } = await serve();
    const tunnels: unknown[] = [];
    server.on("connect", (request, socket) => {
      tunnels.push(request.url);
      socket.end();
    });
    const download = downloadText("https://files.invalid/a", { env: { HTTPS_PROXY: url } });
    await expect(download).rejects.toThrow("the proxy did not open a tunnel");
    expect(tunnels).toEqual(["files.invalid:443"]);
  });

  it("connects directly to loopback and to hosts in NO_PROXY", async () => {
    const [proxy, direct] = await Promise.all([serve(), serve()]);
    // Reaches the same server without counting as loopback.
    const alias = direct.url.replace("127.0.0.1", "0.0.0.0");
    await downloadText(direct.url, { env: { HTTP_PROXY: proxy.url } });
    await downloadText(alias, { env: { HTTP_PROXY: proxy.url, NO_PROXY: "example.org, 0.0.0.0" } });
    expect(proxy.requests).toEqual([]);
    await downloadText(alias, { env: { HTTP_PROXY: proxy.url } });
    expect(proxy.requests).toHaveLength(1);
  });
});
