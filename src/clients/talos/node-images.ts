import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { callNode } from "./single-response.ts";

export interface PullOptions extends CallSettings {
  /** SYSTEM has the kubelet and what Talos itself runs, CRI everything that the kubelet runs. */
  readonly namespace: "SYSTEM" | "CRI";
}

/** Milliseconds for an image over a slow line. */
const PULL_TIMEOUT_MS = 600_000;

/** Makes a node pull an image that it will need later. @throws CastleError talos/… */
export async function pullNodeImage(
  client: TalosClient,
  reference: string,
  { namespace, ...settings }: PullOptions,
): Promise<void> {
  const request = { namespace: `NS_${namespace}` as const, reference };
  await callNode(client, calls.imagePull, request, { deadline: PULL_TIMEOUT_MS, ...settings });
}
