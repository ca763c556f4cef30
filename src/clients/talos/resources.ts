import { parse, parseAllDocuments } from "yaml";
import type { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreCode } from "../../support/errors/failure.ts";
import { type ResourceKind, type WireResource, calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";

/** A kind of Talos resource and the part of its spec that castle reads. */
export interface Kind<Spec> extends ResourceKind {
  readonly spec: z.ZodType<Spec>;
}

export interface Resource<Spec> {
  readonly id: string;
  readonly version: string;
  readonly phase: string;
  /** By the node's clock, to the second. */
  readonly created: Date | undefined;
  readonly spec: Spec;
}

/** One resource by its id; undefined: the node has none. @throws CastleError talos/malformed, talos/… */
export async function getResource<Spec>(
  client: TalosClient,
  kind: Kind<Spec>,
  id: string,
  settings: CallSettings = {},
): Promise<Resource<Spec> | undefined> {
  const { namespace, type } = kind;
  const request = { namespace, type, id, options: {} };
  const response = await client
    .call(calls.getResource, request, settings)
    .catch(ignoreCode("talos/not-found"));
  return response && decode(client, kind, response.resource);
}

/** All resources of a kind, as the node orders them. @throws CastleError talos/malformed, talos/… */
export async function listResources<Spec>(
  client: TalosClient,
  kind: Kind<Spec>,
  settings: CallSettings = {},
): Promise<Resource<Spec>[]> {
  const { namespace, type } = kind;
  const request = { namespace, type, options: {} };
  const found: Resource<Spec>[] = [];
  for await (const { resource } of client.stream(calls.listResources, request, {
    deadline: 10_000,
    ...settings,
  })) {
    found.push(decode(client, kind, resource));
  }
  return found;
}

function decode<Spec>(client: TalosClient, kind: Kind<Spec>, resource: WireResource | null): Resource<Spec> {
  const metadata = resource?.metadata;
  const text = resource?.spec?.yamlSpec ?? "";
  // Before 1.12, Talos sends the documents of a machine configuration as they are, not as one string.
  const isSeveral = text.includes("\n---") && parseAllDocuments(text).length > 1;
  const spec = kind.spec.safeParse(isSeveral ? text : (parse(text) as unknown));
  if (metadata === null || metadata === undefined || !spec.success) {
    throw new CastleError("talos/malformed", {
      message: `${client.name} sent a ${kind.type} that does not match the Talos v1.11 format: ${spec.error?.message ?? "no metadata"}`,
    });
  }
  const { id, version, phase, created } = metadata;
  return {
    id,
    version,
    phase,
    created: created == null ? undefined : new Date(Number(created.seconds) * 1000),
    spec: spec.data,
  };
}
