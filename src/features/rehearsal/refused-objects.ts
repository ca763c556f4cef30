import pMap from "p-map";
import type { Finding } from "../../manifests/read/finding.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { applyObject } from "../../clients/kubernetes/apply.ts";
import { Resources } from "../../clients/kubernetes/resources.ts";
import { findDeadWebhook } from "../../clients/kubernetes/webhook-error.ts";
import type { ClusterContent } from "./cluster-objects.ts";

const PARALLEL_CALLS = 4;
/** Status codes with which the API server rejects an object that it could parse. */
const REFUSALS: ReadonlySet<string> = new Set([
  "kubernetes/rejected",
  "kubernetes/conflict",
  "kubernetes/unknown-kind",
]);

/**
 * Applies every object as a dry run, as Flux would at its next reconciliation.
 * @param before the result before the upgrade; a webhook that responded then has to respond again
 * @returns the reasons of the API server, by the names of the objects that it rejects
 */
export async function findRefused(
  api: KubernetesApi,
  { objects }: ClusterContent,
  signal: AbortSignal,
  before?: ReadonlyMap<string, string>,
): Promise<ReadonlyMap<string, string>> {
  const resources = new Resources(api);
  const dead = before === undefined ? undefined : listDeadWebhooks(before);
  const options = { dryRun: true, force: true, fieldManager: "castle-rehearsal", signal };
  const answers = await pMap(
    [...objects],
    async ([name, object]) => {
      try {
        await applyObject(api, resources, { object, options });
        return [];
      } catch (error) {
        if (!(error instanceof CastleError)) throw error;
        if (REFUSALS.has(error.code)) return [[name, error.message] as const];
        const webhook = nameDeadWebhook(error.message);
        if (webhook !== undefined && dead === undefined) return [[name, error.message] as const];
        if (webhook !== undefined && (before?.has(name) === true || dead?.includes(webhook) === true))
          return [];
        throw error;
      }
    },
    { concurrency: PARALLEL_CALLS },
  );
  return new Map(answers.flat());
}

/** The webhooks that did not respond for these objects. */
export function listDeadWebhooks(refused: ReadonlyMap<string, string>): readonly string[] {
  return [...new Set([...refused.values()].flatMap((message) => nameDeadWebhook(message) ?? []))];
}

function nameDeadWebhook(message: string): string | undefined {
  const admission = findDeadWebhook(message);
  return admission === undefined
    ? /conversion webhook for [^/]+/.exec(message)?.[0]
    : `webhook "${admission}"`;
}

/** Objects whose manifests use an API version that is no longer served: Flux cannot apply them again. */
export async function findUnservedVersions(
  api: KubernetesApi,
  { objects, writtenAs }: ClusterContent,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const resources = new Resources(api);
  const answers = await pMap(
    [...objects],
    async ([name, { kind, metadata }]) => {
      const gone: string[] = [];
      for (const apiVersion of writtenAs.get(name) ?? []) {
        try {
          await resources.path({ apiVersion, kind, metadata }, signal);
        } catch (error) {
          if (!(error instanceof CastleError) || error.code !== "kubernetes/unknown-kind") throw error;
          gone.push(apiVersion);
        }
      }
      return gone.map(
        (apiVersion): Finding => ({
          severity: "critical",
          object: name,
          message: `its manifest uses ${apiVersion}, which the new Kubernetes version no longer serves`,
          fix: "update the manifest to the API version that kubectl explain shows",
        }),
      );
    },
    { concurrency: PARALLEL_CALLS },
  );
  return answers.flat();
}
