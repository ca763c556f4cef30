import { z } from "zod";
import { CLUSTER_WIDE, defineKind } from "./model/kind.ts";
import { formatId, hasLabels, listOf, strings, struct, text } from "./model/meta.ts";
import type { Pod } from "./model/pod.ts";
import { type Api, tryList } from "./model/read.ts";

const Services = defineKind("v1", "Service", { spec: struct({ selector: strings }) });
const webhooks = listOf(
  z.object({
    name: text,
    clientConfig: z.object({ service: z.object({ namespace: text, name: text }).optional() }),
  }),
);
export const WEBHOOK_CONFIGURATIONS = ["ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"].map(
  (kind) => defineKind("admissionregistration.k8s.io/v1", kind, { webhooks }, CLUSTER_WIDE),
);

/** Those of the pods that are known to serve an admission webhook. */
export async function selectWebhooks(
  api: Api,
  pods: readonly Pod[],
  signal: AbortSignal,
): Promise<readonly Pod[]> {
  const [services = [], ...configurations] = await Promise.all([
    tryList(api, Services, { signal }),
    ...WEBHOOK_CONFIGURATIONS.map((kind) => tryList(api, kind, { signal })),
  ]);
  const called = new Set(
    configurations
      .flatMap((items = []) => items.flatMap((item) => item.webhooks))
      .map(({ clientConfig: { service } }) => service && formatId({ metadata: service })),
  );
  const backends = services.filter(
    (service) => called.has(formatId(service)) && Object.keys(service.spec.selector).length > 0,
  );
  return pods.filter(({ metadata: { namespace, labels } }) =>
    backends.some(
      ({ metadata, spec }) => metadata.namespace === namespace && hasLabels(labels, spec.selector),
    ),
  );
}
