import { gunzipSync } from "node:zlib";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { isApiServerError, unexpectedResponseError } from "../../../clients/kubernetes/read-resource.ts";
import { SITE_PORT } from "../../../clients/registry/base-image.ts";
import { parseJson } from "../../../support/json.ts";
import { poll } from "../../../support/poll.ts";
import { sha256 } from "../../../support/sha256.ts";
import { tryCall } from "../../../support/try-call.ts";
import type { ReleaseFile } from "../release.ts";
import { queryCluster } from "./cluster-poll.ts";
import type { Delivery, DeliveryCluster } from "./delivery.ts";
import type { ReleaseFacts } from "./release-facts.ts";
import type { RolledOutWorkload } from "./rollout.ts";
import { findHomePage, sampleFiles, toUrlPath } from "./sample.ts";
import type { HttpRequester, HttpResponse, SiteEndpoint } from "./site-endpoint.ts";
import { findContainer, selectWebPort } from "./workload.ts";
import type { PodProof, PublicProof } from "../documents.ts";

const RELEASE_HEADER = "castle-release";
/** Milliseconds between two requests, and until the ingress must serve the new release. */
const POLL_INTERVAL_MS = 100;
const PROOF_TIMEOUT_MS = 15_000;

/**
 * Checks through the API server that every pod runs the image and serves its files.
 * @throws CastleError publish/wrong-bytes naming the pod, publish/unverified
 */
export async function provePods(
  delivery: Pick<Delivery, "site" | "signal">,
  cluster: DeliveryCluster,
  workloads: readonly RolledOutWorkload[],
  facts: ReleaseFacts,
): Promise<readonly PodProof[]> {
  const pods = workloads.flatMap(({ pods }) => pods);
  return Promise.all(pods.map((pod) => provePod(delivery, cluster, pod, facts)));
}

async function provePod(
  { site, signal }: Pick<Delivery, "site" | "signal">,
  { api }: DeliveryCluster,
  pod: Pod,
  facts: ReleaseFacts,
): Promise<PodProof> {
  const { namespace, name } = pod.metadata;
  const subject = `Pod ${namespace}/${name}`;
  const container = findContainer(pod.spec, site.image);
  const status = pod.status.containerStatuses.find((one) => one.name === container?.name);
  const imageId = status?.imageID ?? "";
  if (!facts.imageIds.some((digest) => imageId.endsWith(digest))) {
    throw wrongBytesError(
      `${subject} runs ${imageId === "" ? "an unknown image" : imageId}, not ${facts.digest}`,
      subject,
    );
  }
  const port = selectWebPort(container?.ports ?? []) ?? (facts.isNamed ? SITE_PORT : 80);
  const request = createPodRequester(api, `${objectPath(Pods, pod.metadata)}:${port}/proxy`);
  const server = { subject, request, signal };
  const files = sampleFiles(facts.files);
  await queryCluster(async () => {
    await checkReleaseHeader(server, facts);
    // In sequence on one connection: opening one for each file would take longer.
    for (const file of files) await proveThroughApi(server, file);
  }, signal);
  return { namespace, pod: name, node: pod.spec.nodeName, imageId, files: files.length };
}

/**
 * Checks the site's public URL, with everything between visitors and pods.
 * @throws CastleError publish/wrong-bytes naming the address, publish/no-answer
 */
export async function provePublic(
  { endpoints, signal }: Pick<Delivery, "endpoints" | "signal">,
  facts: ReleaseFacts,
): Promise<PublicProof | undefined> {
  if (endpoints.length === 0) return undefined;
  let lastError: CastleError | undefined;
  const attempt = () =>
    proveFirst(endpoints, facts, signal).catch((error: unknown) => {
      if (!isFailure(error)) throw error;
      // The ingress gets new pods a moment after they are ready.
      lastError = error;
      return undefined;
    });
  const onTimeout = () => lastError ?? new Error("no request was sent");
  return poll(attempt, { interval: POLL_INTERVAL_MS, timeout: PROOF_TIMEOUT_MS, signal, onTimeout });
}

/** The first URL that answers must serve the release. Others may only redirect to one that did not answer. */
async function proveFirst(
  endpoints: readonly SiteEndpoint[],
  facts: ReleaseFacts,
  signal: AbortSignal,
): Promise<PublicProof> {
  const failures: CastleError[] = [];
  const files = sampleFiles(facts.files);
  for (const { url, request } of endpoints) {
    const server = { subject: url, request, signal };
    try {
      await checkReleaseHeader(server, facts);
      await Promise.all(files.map((file) => proveBytes(server, file)));
      return { url, files: files.length };
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (failures.length === 0 && error.code !== "publish/no-answer") throw error;
      failures.push(error);
    }
  }
  throw new CastleError("publish/no-answer", {
    message: failures.map(({ message }) => message).join("; "),
    ...(failures[0]?.hint === undefined ? {} : { hint: failures[0].hint }),
    cause: failures[0],
  });
}

/** A pod or a public URL. */
interface Server {
  /** Its name for people. */
  readonly subject: string;
  readonly request: HttpRequester;
  readonly signal: AbortSignal;
}

/** @throws CastleError publish/wrong-bytes unless the response is 200 or accepted */
async function fetchPath(
  { subject, request, signal }: Server,
  path: string,
  accepts: (response: HttpResponse) => boolean = () => false,
): Promise<HttpResponse> {
  const response = await request(path, signal);
  if (response.status === 200 || accepts(response)) return response;
  throw wrongBytesError(`${subject} returned ${response.status} for ${path}`, subject);
}

async function checkReleaseHeader(server: Server, { files, isNamed, tag }: ReleaseFacts): Promise<void> {
  const home = toUrlPath(findHomePage(files)?.path ?? "");
  // Another pipeline's image may redirect to a page such as /en/. A redirect to HTTPS shows nothing.
  const { header } = await fetchPath(
    server,
    home,
    ({ header }) => !isNamed && /^(?:https?:\/\/[^/]+)?\/[^/]/.test(header("location") ?? ""),
  );
  if (!isNamed || header(RELEASE_HEADER) === tag) return;
  throw wrongBytesError(
    `${server.subject} reports ${header(RELEASE_HEADER) ?? "no release"}, not ${tag}`,
    server.subject,
  );
}

/** The API server's proxy changes links in HTML, but not in compressed pages, so those are compared. */
async function proveThroughApi(server: Server, file: ReleaseFile): Promise<void> {
  if (!/\.html?$/.test(file.path)) return proveBytes(server, file);
  const { status, bytes } = await fetchPath(
    server,
    toUrlPath(`${file.path}.gz`),
    (one) => one.status === 404,
  );
  // Small pages have no compressed copy, so castle can only check that they exist.
  if (status === 404) await fetchPath(server, toUrlPath(file.path));
  else compareHash(server, file, tryCall(() => gunzipSync(bytes)) ?? bytes);
}

async function proveBytes(server: Server, file: ReleaseFile): Promise<void> {
  compareHash(server, file, (await fetchPath(server, toUrlPath(file.path))).bytes);
}

function compareHash({ subject }: Server, { path, sha256: expected }: ReleaseFile, bytes: Uint8Array): void {
  const found = sha256(bytes);
  if (found === expected) return;
  const hashes = `${found.slice(0, 12)}…, expected ${expected.slice(0, 12)}…`;
  throw wrongBytesError(`${subject} serves unexpected content for /${path}: ${hashes}`, subject);
}

function createPodRequester(api: KubernetesApi, root: string): HttpRequester {
  return async (path, signal) => {
    const { status, headers, bytes } = await api.fetch({ path: `${root}${path}`, signal });
    const body = status < 400 ? undefined : parseJson(bytes.toString("utf8"));
    // The response is an error of the API server, not of the pod.
    if (isApiServerError({ status, body })) throw unexpectedResponseError(root, { status, body });
    return { status, bytes, header: (name) => [headers[name]].flat()[0] };
  };
}

function wrongBytesError(message: string, subject: string): CastleError {
  return new CastleError("publish/wrong-bytes", {
    message,
    hint: "check for a cache, a mounted volume or another ingress, then run: castle publish --resume",
    details: { at: subject },
  });
}
