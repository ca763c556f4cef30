import { createServer } from "node:http";
import { afterEach, describe, expect, it } from "vitest";
import { serveOnLoopback } from "../../../test/fixtures/loopback-server.ts";
import { downloadSchematic, listFactoryReleases, registerSchematic, waitForImage } from "./image-factory.ts";
import { schematic, schematicId } from "./schematic.ts";

const GUEST_AGENT = "siderolabs/qemu-guest-agent";

const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

async function factory(
  answer: (body: string, method: string) => { status: number; body: string },
): Promise<string> {
  const server = createServer((request, response) => {
    let body = "";
    request.on("data", (chunk: Buffer) => (body += chunk.toString()));
    request.on("end", () => {
      const { status, body: text } = answer(body, request.method ?? "");
      response.writeHead(status, { "content-type": "application/json" }).end(text);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  closers.push(() => server.close());
  const address = server.address();
  return `http://127.0.0.1:${typeof address === "object" ? address?.port : address}`;
}

it("downloads a schematic, and does without one that the factory lacks or cannot serve", async () => {
  let status = 200;
  const options = { factory: await factory(() => ({ status, body: schematic([]) })), env: {} };
  expect(await downloadSchematic("1", options)).toBe(schematic([]));
  status = 404;
  expect(await downloadSchematic("1", options)).toBeUndefined();
  status = 200;
  closers.pop()?.();
  expect(await downloadSchematic("1", options)).toBeUndefined();
});

it.each([
  [200, '["v1.13.7","v1.13.9"]', ["v1.13.7", "v1.13.9"]],
  [200, "<html>Sign in to the proxy</html>", undefined],
  [200, "[]", undefined],
  [503, '["v1.13.9"]', undefined],
])("takes the answer %i %s for the releases %j", async (status, body, releases) => {
  const options = { factory: await factory(() => ({ status, body })), env: {} };
  expect(await listFactoryReleases(options)).toEqual(releases);
});

describe("registerSchematic", () => {
  it("sends the schematic text from which the ID is computed", async () => {
    let seen = "";
    const url = await factory((body) => {
      seen = body;
      return { status: 201, body: JSON.stringify({ id: schematicId([GUEST_AGENT]) }) };
    });
    await registerSchematic({ extensions: [GUEST_AGENT], kernelArgs: [] }, { factory: url });
    expect(seen).toBe(schematic([GUEST_AGENT]));
  });

  it("names the extensions that the factory refuses", async () => {
    const url = await factory(() => ({ status: 400, body: "unknown extension" }));
    await expect(
      registerSchematic({ extensions: ["siderolabs/nonsense"], kernelArgs: [] }, { factory: url }),
    ).rejects.toThrow(/rejected the schematic of siderolabs\/nonsense: 400 unknown extension/);
  });

  it("fails if the factory returns a different ID", async () => {
    const url = await factory(() => ({ status: 200, body: JSON.stringify({ id: "00" }) }));
    await expect(
      registerSchematic({ extensions: [GUEST_AGENT], kernelArgs: [] }, { factory: url }),
    ).rejects.toMatchObject({
      code: "infra/image-factory",
    });
  });

  it("sends no request for the empty schematic", async () => {
    await expect(
      registerSchematic({ extensions: [], kernelArgs: [] }, { factory: "http://127.0.0.1:1" }),
    ).resolves.toBeUndefined();
  });
});

describe("waitForImage", () => {
  const { signal } = new AbortController();

  it("polls until the image is built, and reports its progress", async () => {
    const statuses = [504, 429, 200];
    const methods: string[] = [];
    const url = await factory((_body, method) => {
      methods.push(method);
      return { status: statuses.shift() ?? 500, body: "" };
    });
    const progress: string[] = [];
    const wait = { signal, interval: 1, onProgress: (message: string) => progress.push(message) };
    expect(await waitForImage(`${url}/image`, wait)).toBe(true);
    expect(methods).toEqual(["HEAD", "HEAD", "HEAD"]);
    expect(progress.join("; ")).toMatch(/building the image.*504.*429/);
  });

  it("fails immediately if the image does not exist", async () => {
    let requestCount = 0;
    const url = await factory(() => ({ status: (requestCount += 1) > 0 ? 404 : 200, body: "" }));
    await expect(
      waitForImage(url, { signal, interval: 1, onProgress: () => undefined }),
    ).rejects.toMatchObject({
      code: "infra/image-factory",
      message: expect.stringContaining("no such Talos image: 404"),
    });
    expect(requestCount).toBe(1);
  });

  it("fails after the timeout", async () => {
    const url = await factory(() => ({ status: 503, body: "" }));
    const wait = { signal, interval: 1, timeout: 20, onProgress: () => undefined };
    await expect(waitForImage(url, wait)).rejects.toMatchObject({ code: "infra/image-factory" });
  });

  it("returns false if the factory is unreachable from this host", async () => {
    const url = await factory(() => ({ status: 200, body: "" }));
    for (const close of closers.splice(0)) close();
    expect(await waitForImage(url, { signal, onProgress: () => undefined })).toBe(false);
  });
});

it("the factory is reached through the proxy", async () => {
  const requests: string[] = [];
  const { url } = await serveOnLoopback(({ method, url: target }, response) => {
    requests.push(`${method} ${target}`);
    response.end(JSON.stringify({ id: schematicId([GUEST_AGENT]) }));
  });
  const options = { env: { HTTP_PROXY: url }, signal: new AbortController().signal };
  await registerSchematic(
    { extensions: [GUEST_AGENT], kernelArgs: [] },
    { ...options, factory: "http://factory.test" },
  );
  expect(await waitForImage("http://factory.test/image", { ...options, onProgress: () => undefined })).toBe(
    true,
  );
  expect(requests).toEqual(["POST http://factory.test/schematics", "HEAD http://factory.test/image"]);
});
