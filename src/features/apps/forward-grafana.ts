import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { z } from "zod";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { isReady } from "../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { openPodPort } from "../../clients/kubernetes/pod-port.ts";
import { selector } from "../../manifests/platform/labels.ts";
import { COMPONENT, namespace, port } from "../../manifests/platform/monitoring/names.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { Report } from "../../support/journal/step.ts";

const LABELS = Object.entries(selector(COMPONENT, "grafana")).map((label) => label.join("="));

/**
 * Forwards a free port on 127.0.0.1 to Grafana until the signal fires. Each connection finds the pod anew, so it outlasts
 * a restart of Grafana.
 * @param onUrl gets the address of the cluster's dashboard
 * @throws CastleError kubernetes/unreachable if Grafana does not run
 */
export async function forwardGrafana(
  { report, signal }: { readonly report: Report; readonly signal: AbortSignal },
  api: KubernetesApi,
  onUrl: (url: string) => void,
): Promise<void> {
  const connect = async () => {
    const pod = (await list(api, Pods, { namespace, labelSelector: LABELS.join(), signal })).find(isReady);
    if (pod !== undefined)
      return openPodPort(api, { namespace, pod: pod.metadata.name, port: port.grafana }, signal);
    throw new CastleError("kubernetes/unreachable", {
      message: "Grafana is not running",
      hint: `castle up installs it; castle kubectl -- -n ${namespace} describe pod -l ${LABELS.join()} shows why it does not start`,
    });
  };
  const forward = async (socket: Socket) => {
    const pod = await connect();
    await pipeline(socket, pod, socket, { signal }).finally(() => pod.destroy());
  };
  (await connect()).destroy();
  const server = createServer((socket) => {
    // A browser may reset a connection at any time.
    socket.on("error", () => undefined);
    forward(socket).catch((error: unknown) => {
      socket.destroy();
      if (isFailure(error)) report({ type: "warning", message: error.message });
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onUrl(`http://127.0.0.1:${z.object({ port: z.number() }).parse(server.address()).port}/d/castle-castle`);
  if (!signal.aborted) await once(signal, "abort");
  server.close();
}
