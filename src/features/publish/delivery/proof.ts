import { createHash } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { isApiServerError, unexpectedResponseError } from "../../../clients/kubernetes/read-resource.ts";
import { parseJson } from "../../../support/json.ts";
import { poll } from "../../../support/poll.ts";
import type { ReleaseFile } from "../release.ts";
import { queryCluster } from "./cluster-poll.ts";
import type { Delivery, DeliveryCluster } from "./delivery.ts";
import type { ReleaseFacts } from "./release-facts.ts";
import type { RolledOutWorkload } from "./rollout.ts";
import { findHomePage, sampleFiles, toUrlPath } from "./sample.ts";
import type { HttpRequester, HttpResponse, SiteEndpoint } from "./site-endpoint.ts";
import { findContainer } from "./workload.ts";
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
  const port =
    container?.ports.find((one) => one.name === "http")?.containerPort ?? container?.ports[0]?.containerPort;
  const request = createPodRequester(
    api,
    `${objectPath(Pods, pod.metadata)}${port === undefined ? "" : `:${port}`}/proxy`,
  );
  const files = sampleFiles(facts.files);
  await queryCluster(async () => {
    await checkReleaseHeader(request, facts, subject, signal);
    // In sequence on one connection: opening one for each file would take longer.
    for (const file of files) await proveThroughApi(request, file, subject, signal);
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
  return poll(
    async () => {
      try {
        return await proveFirst(endpoints, facts, signal);
      } catch (error) {
        if (!isFailure(error)) throw error;
        // The ingress gets new pods a moment after they are ready.
        lastError = error;
        return undefined;
      }
    },
    {
      interval: POLL_INTERVAL_MS,
      timeout: PROOF_TIMEOUT_MS,
      signal,
      onTimeout: () => lastError ?? new Error("no request was sent"),
    },
  );
}

/** The first URL that answers must serve the release. Others may only redirect to one that did not answer. */
async function proveFirst(
  endpoints: readonly SiteEndpoint[],
  facts: ReleaseFacts,
  signal: AbortSignal,
): Promise<PublicProof> {
  const failures: CastleError[] = [];
  for (const endpoint of endpoints) {
    try {
      return await proveEndpoint(endpoint, facts, signal);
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

async function proveEndpoint(
  { url, request }: SiteEndpoint,
  facts: ReleaseFacts,
  signal: AbortSignal,
): Promise<PublicProof> {
  const files = sampleFiles(facts.files);
  await checkReleaseHeader(request, facts, url, signal);
  await Promise.all(files.map((file) => proveBytes(request, file, url, signal)));
  return { url, files: files.length };
}

async function checkReleaseHeader(
  request: HttpRequester,
  facts: ReleaseFacts,
  subject: string,
  signal: AbortSignal,
): Promise<void> {
  const home = toUrlPath(findHomePage(facts.files)?.path ?? "");
  const response = await request(home, signal);
  if (response.status !== 200)
    throw wrongBytesError(`${subject} returned ${response.status} for ${home}`, subject);
  if (!facts.isNamed) return;
  const found = response.header(RELEASE_HEADER);
  if (found !== facts.tag)
    throw wrongBytesError(`${subject} reports ${found ?? "no release"}, not ${facts.tag}`, subject);
}

/** The API server's proxy changes links in HTML, but not in compressed pages, so those are compared. */
async function proveThroughApi(
  request: HttpRequester,
  file: ReleaseFile,
  subject: string,
  signal: AbortSignal,
): Promise<void> {
  if (!/\.html?$/.test(file.path)) return proveBytes(request, file, subject, signal);
  const response = await request(`/${file.path.split("/").map(encodeURIComponent).join("/")}.gz`, signal);
  // Small pages have no compressed copy, so castle can only check that they exist.
  if (response.status === 404) return provePresence(request, file, subject, signal);
  if (response.status !== 200)
    throw wrongBytesError(`${subject} returned ${response.status} for ${file.path}.gz`, subject);
  compareHash(gunzip(response, subject, file), file, subject);
}

async function provePresence(
  request: HttpRequester,
  file: ReleaseFile,
  subject: string,
  signal: AbortSignal,
): Promise<void> {
  const { status } = await request(toUrlPath(file.path), signal);
  if (status !== 200) throw wrongBytesError(`${subject} returned ${status} for /${file.path}`, subject);
}

async function proveBytes(
  request: HttpRequester,
  file: ReleaseFile,
  subject: string,
  signal: AbortSignal,
): Promise<void> {
  const response = await request(toUrlPath(file.path), signal);
  if (response.status !== 200)
    throw wrongBytesError(`${subject} returned ${response.status} for ${toUrlPath(file.path)}`, subject);
  compareHash(response.bytes, file, subject);
}

function compareHash(bytes: Uint8Array, { path, sha256 }: ReleaseFile, subject: string): void {
  const found = createHash("sha256").update(bytes).digest("hex");
  if (found === sha256) return;
  throw wrongBytesError(
    `${subject} serves unexpected content for /${path}: ${found.slice(0, 12)}…, expected ${sha256.slice(0, 12)}…`,
    subject,
  );
}

function gunzip({ bytes }: HttpResponse, subject: string, { path }: ReleaseFile): Uint8Array {
  try {
    return gunzipSync(bytes);
  } catch {
    throw wrongBytesError(`${subject} serves ${path}.gz, which is not gzip`, subject);
  }
}

function createPodRequester(api: KubernetesApi, root: string): HttpRequester {
  return async (path, signal) => {
    const { status, headers, bytes } = await api.fetch({ path: `${root}${path}`, signal });
    const body = status < 400 ? undefined : parseJson(bytes.toString("utf8"));
    // The response is an error of the API server, not of the pod.
    if (isApiServerError({ status, body })) throw unexpectedResponseError(root, { status, body });
    return {
      status,
      bytes,
      header: (name) => {
        const value = headers[name];
        return Array.isArray(value) ? value[0] : value;
      },
    };
  };
}

function wrongBytesError(message: string, subject: string): CastleError {
  return new CastleError("publish/wrong-bytes", {
    message,
    hint: "check for a cache, a mounted volume or another ingress, then run: castle publish --resume",
    details: { at: subject },
  });
}
