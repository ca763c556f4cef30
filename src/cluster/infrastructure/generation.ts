import { FORMER_PREFIX, isSecretName } from "../../formats/secrets/names.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { hashShort } from "../../formats/secrets/store-file.ts";
import { parseJson } from "../../support/json.ts";
import { Secret } from "../../support/secret.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import type { CastleRun } from "./castle-run.ts";
import { getShare, type MachineSources } from "./providers.ts";
import { rotationNoteShape } from "../../formats/proxmox/rotation-note.ts";

type GenerationRun = MachineSources & Pick<CastleRun, "store" | "now">;
type Store = Pick<SecretStore, "get">;

export async function readGeneration(store: Store): Promise<number> {
  return Number((await store.get("generation"))?.reveal() ?? 0);
}

async function openNote(run: MachineSources) {
  const { provider, run: own } = await getShare(run);
  return provider.createNote?.(own);
}

function hashCluster(bundle: Secret): string {
  return hashShort(clusterIdentity(bundle).id);
}

export interface LastRotation {
  readonly generation: number;
  /** The last generation that may have changed a CA. */
  readonly authority: number;
  /** Without "castle". */
  readonly command: string;
  readonly at: string;
  /** Hashes of the cluster's current and former IDs. */
  readonly clusters: readonly string[];
}

/** The last rotation of the store's cluster. */
export async function readLastRotation(
  run: MachineSources & { readonly store: Store },
): Promise<LastRotation | undefined> {
  const { data } = rotationNoteShape.safeParse(parseJson((await (await openNote(run))?.read()) ?? ""));
  const bundle = data && (await run.store.get("talos-secrets"));
  return bundle !== undefined && data?.clusters.includes(hashCluster(bundle)) === true ? data : undefined;
}

/** The cluster's current and former Talos secrets. */
export async function readBundles(store: Pick<SecretStore, "get" | "list">): Promise<readonly Secret[]> {
  const names = (await store.list()).map(({ name }) => name).filter(isSecretName);
  const wanted = names.filter((name) => name === "talos-secrets" || name.startsWith(FORMER_PREFIX));
  return (await Promise.all(wanted.map((name) => store.get(name)))).filter((one) => one !== undefined);
}

/** Updates the hypervisor if it is behind the store. */
export async function publishGeneration(run: GenerationRun, command = "rotate"): Promise<void> {
  const generation = await readGeneration(run.store);
  if (generation === 0) return;
  const last = await readLastRotation(run);
  if (generation <= (last?.generation ?? 0)) return;
  const authority = /-ca$|^rebuild|^rotate$/.test(command) ? generation : (last?.authority ?? 0);
  const clusters = [...new Set((await readBundles(run.store)).map(hashCluster))];
  const record = { generation, authority, command, at: run.now().toISOString(), clusters };
  await (await openNote(run))?.write(JSON.stringify(record));
}

/** For a store that has just got its secrets from the running nodes. */
export async function adoptGeneration(run: GenerationRun): Promise<void> {
  const last = await readLastRotation(run);
  if (last !== undefined) await run.store.put({ generation: new Secret(String(last.generation)) });
}
