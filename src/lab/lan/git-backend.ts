import type { IncomingMessage, ServerResponse } from "node:http";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";

/** The server uses only these settings, and ignores the user and system Git configuration. */
const SETTINGS: readonly (readonly [string, string])[] = [
  ["http.receivepack", "true"],
  ["http.getanyfile", "false"],
  // gc would keep running after the response, and outlive the lab.
  ["gc.auto", "0"],
  ["receive.autogc", "false"],
  ["receive.advertisePushOptions", "false"],
  ["safe.directory", "*"],
];

const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const MAX_HEADER_BYTES = 64 * 1024;

interface Backend {
  readonly url: URL;
  readonly folder: string;
  readonly path: string;
  readonly user: string;
}

/** The environment that CGI (RFC 3875) and `git http-backend` expect for a request. */
export function backendEnvironment(
  request: IncomingMessage,
  { url, folder, path, user }: Backend,
): Record<string, string | undefined> {
  const { headers } = request;
  const settings = SETTINGS.flatMap(([key, value], index) => [
    [`GIT_CONFIG_KEY_${index}`, key],
    [`GIT_CONFIG_VALUE_${index}`, value],
  ]);
  return {
    PATH,
    LC_ALL: "C",
    HOME: folder,
    GATEWAY_INTERFACE: "CGI/1.1",
    GIT_CONFIG_COUNT: String(SETTINGS.length),
    ...Object.fromEntries(settings),
    GIT_CONFIG_GLOBAL: "/dev/null",
    GIT_CONFIG_NOSYSTEM: "1",
    GIT_HTTP_EXPORT_ALL: "1",
    GIT_PROJECT_ROOT: folder,
    PATH_INFO: `/${path}`,
    QUERY_STRING: url.search.slice(1),
    REMOTE_USER: user,
    REQUEST_METHOD: request.method ?? "GET",
    SERVER_PROTOCOL: `HTTP/${request.httpVersion}`,
    // Absent for a chunked body: then Git reads to the end. `spawn` omits what is undefined.
    CONTENT_LENGTH: headers["content-length"],
    CONTENT_TYPE: headers["content-type"],
    HTTP_CONTENT_ENCODING: headers["content-encoding"],
    GIT_PROTOCOL: headers["git-protocol"]?.toString(),
    REMOTE_ADDR: request.socket.remoteAddress,
  };
}

/**
 * Streams the output of a CGI program as an HTTP response.
 * @throws Error if it ends within its header
 */
export async function forwardResponse(output: Readable, response: ServerResponse): Promise<void> {
  let received = Buffer.alloc(0);
  const chunks: AsyncIterator<Buffer> = output[Symbol.asyncIterator]();
  let end: { readonly at: number; readonly length: number } | undefined;
  while (end === undefined) {
    const { done, value } = await chunks.next();
    if (done === true) throw new Error("git http-backend exited without a response");
    received = Buffer.concat([received, value]);
    end = endOfHeader(received);
    if (end === undefined && received.length > MAX_HEADER_BYTES)
      throw new Error("the headers from git http-backend are too long");
  }
  const { status, headers } = parseHeader(received.toString("latin1", 0, end.at));
  response.writeHead(status, headers);
  const first = received.subarray(end.at + end.length);
  await pipeline(async function* () {
    if (first.length > 0) yield first;
    for (let next = await chunks.next(); next.done !== true; next = await chunks.next()) yield next.value;
  }, response);
}

function endOfHeader(received: Buffer): { at: number; length: number } | undefined {
  const ends = ["\r\n\r\n", "\n\n"].map((mark) => ({ at: received.indexOf(mark), length: mark.length }));
  return ends.filter(({ at }) => at !== -1).toSorted((left, right) => left.at - right.at)[0];
}

function parseHeader(text: string): { status: number; headers: Record<string, string> } {
  const fields = text.split(/\r?\n/).map((line) => {
    const colon = line.indexOf(":");
    return [line.slice(0, colon).trim().toLowerCase(), line.slice(colon + 1).trim()] as const;
  });
  const status = Number.parseInt(fields.find(([name]) => name === "status")?.[1] ?? "200", 10);
  return { status, headers: Object.fromEntries(fields.filter(([name]) => name !== "status")) };
}
