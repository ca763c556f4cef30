import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { hideValues } from "../../../clients/kubernetes/helm.ts";
import { decodeSecret, Secrets } from "../../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import type { Check, Checks } from "./checks.ts";

interface LogSource {
  readonly api: Pick<KubernetesApi, "call" | "fetch">;
  readonly signal: AbortSignal;
  /** Grows with each call, because a pod may still have the value of an earlier stage. */
  readonly secrets: Set<string>;
}

const LOG_LINES = 10;
const MAX_LOG_LENGTH = 2_000;

/** Adds the last lines of each failing container, and hides the values of all Secrets in every log. */
export async function addLogs({ api, secrets, signal }: LogSource, checks: Checks): Promise<Checks> {
  for (const secret of await list(api, Secrets, { fieldSelector: "type!=helm.sh/release.v1", signal }))
    for (const value of Object.values(decodeSecret(secret)).flatMap(listForms)) secrets.add(value);
  // One value may contain another.
  const values = [...secrets].toSorted((left, right) => right.length - left.length);
  const result = new Map<string, Check>();
  for (const [name, { container, ...check }] of checks) {
    const path =
      container &&
      `${objectPath(Pods, container.pod)}/log?container=${container.name}&tailLines=${LOG_LINES}`;
    const response = path === undefined ? undefined : await api.fetch({ path, signal }).catch(ignoreFailure);
    const log = response?.status === 200 ? response.bytes.toString() : check.log;
    result.set(name, {
      ...check,
      log: log ? hideValues(log, values).trim().slice(-MAX_LOG_LENGTH) : undefined,
    });
  }
  return result;
}

/** A value can be a file of settings or a URL, of which a program prints only a part. */
function listForms(value: string): readonly string[] {
  const parts = [/[:=][ \t]*["']?([^\s"',]{8,})/g, /:\/\/[^\s:/]*:([^\s@/]+)@/g].flatMap((pattern) =>
    [...value.matchAll(pattern)].map(([, part = ""]) => part),
  );
  // Each form becomes a regular expression, whose size is limited.
  return [value, ...parts]
    .flatMap((one) => one.match(/.{1,1000}/gu) ?? [])
    .flatMap((one) => [one, encodeURIComponent(one), JSON.stringify(one).slice(1, -1)]);
}
