import { z } from "zod";
import { isFetchingSource } from "../../../clients/flux/readiness.ts";
import { conditions, findCondition } from "../../../clients/kubernetes/model/meta.ts";
import { listComponents } from "../../../manifests/platform/components.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { endpointsOf } from "../../../manifests/read/objects/endpoints.ts";
import { selectString, selectStrings, selectValues } from "../../../manifests/read/objects/fields.ts";
import { fluxObjects, keepsFlux } from "../../../manifests/read/objects/flux-objects.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { services } from "../../../manifests/read/objects/services.ts";
import { quoteMessage } from "../../../support/quote.ts";
import { isPlatform, nameApplication } from "./application-name.ts";
import { critical, suggest, warning } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";

/** Milliseconds that an order may take. */
const ORDER_TIMEOUT_MS = 10 * 60_000;

/** Application workloads and load balancers are covered by other checks. */
export const applications: Rule = {
  id: "applications",
  title: "No application has a failed Flux object, certificate, webhook or API service",
  diagnose: onCluster(({ castle, objects, at }) => {
    if (objects.unreachable !== undefined) return { unknown: objects.unreachable };
    const all = objects.objects;
    const components = new Set(
      listComponents(castle, keepsFlux(all)).map((name) => `Kustomization ${FLUX_NAMESPACE}/${name}`),
    );
    const failed = [...fluxObjects(all, "Kustomization"), ...fluxObjects(all, "HelmRelease")]
      .filter(
        ({ object, suspended, verdict }) => verdict.kind === "false" && !suspended && !components.has(object),
      )
      .filter(({ manifest, verdict }) => !isFetchingSource(verdict, measureUnready(manifest, at)))
      .map(
        ({ manifest, object, verdict, releaseError }): FindingBody => ({
          severity: "critical",
          object,
          message: `it is not Ready: ${quoteMessage(releaseError ?? verdict.words)}`,
          ...suggest("castle doctor"),
          application: nameApplication(manifest, all),
        }),
      );
    const others = all.flatMap((one) => {
      if (isPlatform(one)) return [];
      const finding = checkCertificate(one, at) ?? checkApiService(one) ?? checkWebhooks(one, all);
      return finding === undefined ? [] : [{ ...finding, application: nameApplication(one, all) }];
    });
    return [...failed, ...others];
  }),
};

const statusShape = z.object({ status: z.object({ conditions }) });

function findFalseCondition({ body }: Manifest, type: string) {
  return findCondition(statusShape.safeParse(body).data, type, "False");
}

/** Milliseconds since the object stopped being Ready. */
function measureUnready(manifest: Manifest, at: Date): number {
  return at.getTime() - Date.parse(findFalseCondition(manifest, "Ready")?.lastTransitionTime ?? "") || 0;
}

function checkCertificate(manifest: Manifest, at: Date): FindingBody | undefined {
  const ready = manifest.kind === "Certificate" ? findFalseCondition(manifest, "Ready") : undefined;
  if (ready === undefined || measureUnready(manifest, at) < ORDER_TIMEOUT_MS) return undefined;
  const message = `it is not issued: ${quoteMessage(ready.message ?? "")}`;
  return warning(objectName(manifest), message, suggest("castle certs"));
}

function checkApiService(manifest: Manifest): FindingBody | undefined {
  const available = manifest.kind === "APIService" ? findFalseCondition(manifest, "Available") : undefined;
  if (available === undefined) return undefined;
  const message = `it is not available, so Kubernetes cannot finish deleting any namespace: ${quoteMessage(available.message ?? "")}`;
  const fix = `repair its pods, or remove the application and run: castle kubectl -- delete apiservice ${manifest.name}`;
  return critical(`APIService ${manifest.name}`, message, fix);
}

function checkWebhooks({ kind, name, body }: Manifest, all: readonly Manifest[]): FindingBody | undefined {
  for (const webhook of kind.endsWith("WebhookConfiguration") ? selectValues(body, "webhooks") : []) {
    const read = (path: string) => selectString(webhook, path) ?? "";
    const service = {
      namespace: read("clientConfig.service.namespace"),
      name: read("clientConfig.service.name"),
    };
    const resources = [...new Set(selectStrings(webhook, "rules.resources"))].join(", ");
    if (service.name === "" || read("failurePolicy") === "Ignore" || resources === "") continue;
    const wanted = objectName({ kind: "Service", ...service });
    const isServed = services(all.filter((one) => objectName(one) === wanted)).some(
      (service) => service.type === "ExternalName" || endpointsOf(service, all).some(({ ready }) => ready),
    );
    if (isServed) continue;
    const message = `${wanted} has no ready pod, so Kubernetes rejects every change that the webhook ${read("name")} checks (${resources})`;
    const fix = `repair its pods, or remove the application and run: castle kubectl -- delete ${kind.toLowerCase()} ${name}`;
    return critical(`${kind} ${name}`, message, fix);
  }
  return undefined;
}
