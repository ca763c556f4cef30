import pMap from "p-map";
import { isFailure } from "../../../support/errors/failure.ts";
import { ConfigMaps, Secrets } from "../../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { type Crash, listCrashes } from "../crashes.ts";
import type { DoctorInput } from "../rule.ts";
import { listBlockedPods } from "../rules/missing-config.ts";
import type { PodDetails } from "../../../manifests/read/objects/cluster-objects.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import {
  type Reference,
  listReferences,
  listVariables,
} from "../../../manifests/read/objects/pod-references.ts";
import { SECRET_NAME, quoteLog } from "../../../support/quote.ts";

/** The total timeout, so that an unresponsive kubelet does not delay the diagnosis. */
const TIMEOUT_MS = 5_000;
const PARALLEL_CALLS = 6;
const LOG_LINES = 10;
const LOG_BYTES = 32_768;

interface Content {
  readonly status: number;
  readonly data: Readonly<Record<string, string>>;
}

/** Reads details of failing pods, skipping requests that fail or time out. */
export async function readPodDetails(
  api: Api,
  input: Pick<DoctorInput, "at" | "manifests">,
  outer: AbortSignal,
): Promise<PodDetails> {
  const signal = abortAfter(outer, TIMEOUT_MS);
  const get = (path: string) =>
    api.call({ path, signal }).catch((error: unknown) => {
      if (!outer.aborted && (signal.aborted || isFailure(error))) return { status: 0, body: undefined };
      throw error;
    });
  const crashes = listCrashes(input);
  const references = [
    ...listBlockedPods(input).flatMap(({ manifest }) => listReferences(manifest)),
    ...crashes.flatMap(listSecrets),
  ];
  const contents = new Map<string, Content>();
  const keys = new Map<string, readonly string[] | "absent">();
  const unique = [...new Map(references.map((one) => [objectName(one), one]))];
  await pMap(
    unique,
    async ([object, { kind, namespace, name }]) => {
      const { status, body } = await get(
        objectPath(kind === "Secret" ? Secrets : ConfigMaps, { namespace, name: encodeURIComponent(name) }),
      );
      const { data = {}, binaryData } = ConfigMaps.shape.safeParse(body).data ?? {};
      contents.set(object, { status, data });
      if (status === 404) keys.set(object, "absent");
      if (status === 200) keys.set(object, Object.keys({ ...data, ...binaryData }));
    },
    { concurrency: PARALLEL_CALLS },
  );
  const logs = new Map<string, readonly string[]>();
  await pMap(
    crashes,
    async (crash) => {
      const secrets = collectSecrets(crash, contents);
      if (secrets === undefined) return;
      const { status, body } = await get(buildLogPath(crash));
      if (status !== 200) return;
      const text = typeof body === "string" ? body : JSON.stringify(body);
      // The limit may have cut a secret in two.
      const whole = Buffer.byteLength(text) < LOG_BYTES ? text : text.slice(0, text.lastIndexOf("\n") + 1);
      logs.set(crash.key, quoteLog(whole, secrets).slice(-LOG_LINES));
    },
    { concurrency: PARALLEL_CALLS },
  );
  return { keys, logs };
}

function listSecrets({ pod }: Crash): readonly Reference[] {
  return listReferences(pod.manifest).filter(({ kind }) => kind === "Secret");
}

/** The values to mask in a log; undefined if a Secret could not be read. */
function collectSecrets(crash: Crash, contents: ReadonlyMap<string, Content>): readonly string[] | undefined {
  const secrets = listSecrets(crash).flatMap((one) => contents.get(objectName(one)) ?? []);
  if (secrets.some(({ status }) => status !== 200 && status !== 404)) return undefined;
  return [
    ...secrets
      .flatMap(({ data }) => Object.values(data))
      .flatMap((value) => [value, Buffer.from(value, "base64").toString()]),
    ...listVariables(crash.pod.manifest).flatMap(({ name, value }) => (SECRET_NAME.test(name) ? value : [])),
  ];
}

function buildLogPath({ pod: { manifest }, container }: Crash): string {
  const query = new URLSearchParams({
    container: container.name,
    // For a waiting container, the kubelet returns the previous log by default.
    previous: String(container.state.running !== undefined),
    tailLines: String(LOG_LINES),
    limitBytes: String(LOG_BYTES),
  });
  return `${objectPath(Pods, manifest)}/log?${query.toString()}`;
}
