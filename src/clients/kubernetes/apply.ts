import pMap from "p-map";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { KubernetesApi } from "./api.ts";
import { waitForCondition } from "./conditions.ts";
import { type KubernetesObject, objectName } from "./object.ts";
import { Resources } from "./resources.ts";
import { unreachableError } from "./unreachable-error.ts";
import { deadWebhookError } from "./webhook-error.ts";

/** castle's name among the field managers of an object. */
const FIELD_MANAGER = "castle";

export interface ApplyOptions {
  /** A server-side dry run, which does not wait for CRDs. */
  readonly dryRun?: boolean;
  /** Takes over conflicting fields from other managers instead of failing. Use only for objects that castle owns. */
  readonly force?: boolean;
  /** Defaults to castle. For other managers, unknown fields are dropped instead of rejected. */
  readonly fieldManager?: string;
  readonly signal?: AbortSignal | undefined;
}

export interface Applied {
  readonly object: KubernetesObject;
  readonly warnings: readonly string[];
}

const DEFINITION_TIMEOUT_MS = 20_000;
/** Each parallel call needs its own connection, and the handshake costs more than most calls. */
export const PARALLEL_CALLS = 4;
/** Compiling a CRD's schemas and rules occupies one API server CPU. */
const PARALLEL_DEFINITIONS = 2;

const statusShape = z.object({ message: z.string(), reason: z.string().optional() });

/**
 * Applies objects in dependency order. Removes fields that castle no longer sets, and preserves those of other
 * managers.
 * @throws CastleError kubernetes/conflict, kubernetes/rejected, kubernetes/unknown-kind, kubernetes/unreachable
 */
export async function applyObjects(
  api: KubernetesApi,
  objects: readonly KubernetesObject[],
  options: ApplyOptions = {},
): Promise<readonly Applied[]> {
  const resources = new Resources(api);
  const wait = { condition: "Established", timeout: DEFINITION_TIMEOUT_MS, signal: options.signal };
  const applied: Applied[] = [];
  for (const wave of waves(objects)) {
    const definitions = wave.filter(isDefinition);
    const limit = definitions.length > 0 ? PARALLEL_DEFINITIONS : PARALLEL_CALLS;
    applied.push(
      ...(await pMap(wave, (object) => applyObject(api, resources, { object, options }), {
        concurrency: limit,
      })),
    );
    if (options.dryRun === true) continue;
    // The API server establishes CRDs sequentially.
    for (const definition of definitions) await waitForCondition(api, definition, wait, resources);
  }
  return applied;
}

function isDefinition({ kind }: KubernetesObject): boolean {
  return kind === "CustomResourceDefinition";
}

/** Each wave needs the ones before it: definitions, namespaces, accounts and roles, and the rest. */
function waves(objects: readonly KubernetesObject[]): readonly (readonly KubernetesObject[])[] {
  const rank = ({ kind }: KubernetesObject) => ORDER[kind] ?? LAST;
  return Array.from({ length: LAST + 1 }, (_, wave) => objects.filter((object) => rank(object) === wave));
}

const ORDER: Readonly<Record<string, number>> = {
  CustomResourceDefinition: 0,
  Namespace: 0,
  // A role must exist before it is bound, and an account before it is used.
  ClusterRole: 1,
  Role: 1,
  ServiceAccount: 1,
  Secret: 1,
  ConfigMap: 1,
};
const LAST = 2;

interface ApplyRequest {
  readonly object: KubernetesObject;
  readonly options: ApplyOptions;
}

/** Applies one object whose kind and namespace already exist. @throws as `applyObjects` */
export async function applyObject(
  api: KubernetesApi,
  resources: Resources,
  { object, options: { dryRun, force, fieldManager, signal } }: ApplyRequest,
): Promise<Applied> {
  const query = new URLSearchParams({
    fieldManager: fieldManager ?? FIELD_MANAGER,
    fieldValidation: fieldManager === undefined ? "Strict" : "Warn",
    force: String(force ?? false),
    ...(dryRun === true ? { dryRun: "All" } : {}),
  });
  const answer = await api.call({
    method: "PATCH",
    path: `${await resources.path(object, signal)}?${query.toString()}`,
    body: object,
    contentType: "application/apply-patch+yaml",
    ...(isDefinition(object) ? { isCostly: true, timeout: DEFINITION_TIMEOUT_MS } : {}),
    signal,
  });
  if (answer.status < 300) return { object, warnings: answer.warnings };
  const reason = statusShape.safeParse(answer.body).data?.message ?? `status ${answer.status}`;
  if (answer.status === 409) {
    throw new CastleError("kubernetes/conflict", {
      message: `${objectName(object)} has fields that another client manages: ${reason}`,
      hint: "change objects that Flux manages in Git",
      details: { object: objectName(object) },
    });
  }
  if (answer.status === 404 && typeof answer.body === "string") {
    // The body is not a Status, so this server does not serve the path, although discovery listed it.
    throw new CastleError("kubernetes/unknown-kind", {
      message: `${objectName(object)}: the API server does not serve ${object.kind} in ${object.apiVersion}`,
      hint: "install its CustomResourceDefinition first",
    });
  }
  const blocked = deadWebhookError(objectName(object), reason);
  if (blocked !== undefined) throw blocked;
  if (answer.status === 429 || answer.status >= 500)
    throw unreachableError(`The Kubernetes API cannot accept ${objectName(object)} now: ${reason}`);
  throw new CastleError("kubernetes/rejected", {
    message: `The Kubernetes API rejected ${objectName(object)}: ${reason}`,
    details: { object: objectName(object), status: answer.status },
  });
}
