import pMap from "p-map";
import { ignoreUnreachableApi, isFailure } from "../../../support/errors/failure.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { type Service, Services } from "../../../clients/kubernetes/model/network.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import type { Pod } from "../../../clients/kubernetes/model/pod.ts";
import { hasLabels, isReady, strings } from "../../../clients/kubernetes/model/meta.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { isApiServerError } from "../../../clients/kubernetes/read-resource.ts";
import { parseJson } from "../../../support/json.ts";
import { type Check, type Checks, nameObject } from "./checks.ts";

const PARALLEL_SERVICES = 8;
const SelectingServices = {
  ...Services,
  shape: Services.shape.extend({ spec: Services.shape.shape.spec.unwrap().extend({ selector: strings }) }),
};

type Port = Service["spec"]["ports"][number];
type ProxyApi = Api & Pick<KubernetesApi, "fetch">;

/** Requests `/` from each TCP port of the pods' Services. A Service that does not speak HTTP gets no check. */
export async function checkServices(
  api: ProxyApi,
  { pods, base, signal }: { pods: readonly Pod[]; base: Checks | undefined; signal: AbortSignal },
): Promise<Checks> {
  // The endpoints of a Service without a selector are outside the twin.
  const services = (await list(api, SelectingServices, { signal })).filter(
    (service) =>
      Object.keys(service.spec.selector).length > 0 &&
      (base?.has(nameObject(service)) === true ||
        pods.some(
          (pod) =>
            isReady(pod) &&
            pod.metadata.namespace === service.metadata.namespace &&
            hasLabels(pod.metadata.labels, service.spec.selector),
        )),
  );
  const checks = await pMap(
    services,
    async (service) => {
      const ports = service.spec.ports.filter(({ protocol = "TCP" }) => protocol === "TCP");
      const answers = await Promise.all(
        ports.map(async (port) => ({ ...port, status: await requestStatus(api, service, port, signal) })),
      );
      const check = assessResponses(answers, base?.get(nameObject(service))?.responses);
      return check === undefined ? [] : [[nameObject(service), check] as const];
    },
    { concurrency: PARALLEL_SERVICES },
  );
  return new Map(checks.flat());
}

async function requestStatus(
  api: ProxyApi,
  { metadata }: Service,
  { port, name, appProtocol }: Port,
  signal: AbortSignal,
) {
  const scheme = /https|websecure|443$/.test(`${name} ${appProtocol} ${port}`) ? "https" : "http";
  const path = `${objectPath(Services, { ...metadata, name: `${scheme}:${metadata.name}:${port}` })}/proxy/`;
  const response = await api.fetch({ path, accept: "*/*", isCostly: true, signal }).catch((error: unknown) =>
    // The client takes an application's 401 for the API server's.
    isFailure(error) && error.code === "kubernetes/refused"
      ? { status: 401, bytes: "" }
      : ignoreUnreachableApi(error),
  );
  if (response === undefined) return undefined;
  const { status, bytes } = response;
  return isApiServerError({ status, body: parseJson(bytes.toString()) }) ? undefined : status;
}

/** @param base the statuses before the change. A login page or a missing start page is a response too. */
export function assessResponses(
  answers: readonly (Port & { status: number | undefined })[],
  base: Check["responses"] = {},
): Check | undefined {
  const responses: Record<number, number> = {};
  for (const { port, name, status } of answers) {
    const earlier = base[port];
    const suffix = earlier === undefined ? "" : `; before the change, it returned ${earlier}`;
    if (status === undefined) {
      if (earlier !== undefined || port === 80 || name === "http")
        return { state: "waiting", message: `port ${port} does not respond${suffix}` };
    } else if (status >= 500 || (status === 404 && earlier !== undefined && earlier < 400))
      return { state: "failing", message: `port ${port} returns HTTP ${status}${suffix}` };
    else responses[port] = status;
  }
  const message = Object.entries(responses)
    .map(([port, status]) => `port ${port} returns HTTP ${status}`)
    .join(", ");
  return message === "" ? undefined : { state: "ok", message, responses };
}
