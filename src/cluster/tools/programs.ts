import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { locateTerraform, type TerraformProgram } from "../../clients/machines/terraform-program.ts";
import type { CastleHome } from "../../formats/home/paths.ts";
import type { Castle } from "../../spec/castle.ts";
import { minorOf } from "../../spec/versions.ts";
import { run } from "../../support/run.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { isOlder, parseVersion } from "../../support/version.ts";
import type { CastleContext, HostContext } from "../context/context.ts";
import { needsProviderPart, openCastleParts, openParts, provideProgram } from "./parts.ts";

/** The talosctl for the cluster's Talos version, from PATH or from the parts. @throws CastleError parts/missing */
export async function findTalosctl(context: HostContext, castle: Castle): Promise<string> {
  if (await hasTalosctl(context, castle)) return "talosctl";
  return provideProgram(context, "talosctl", openCastleParts(context, castle));
}

/** The same at its first use, so that a command that runs no talosctl works without one. */
export function deferTalosctl(context: HostContext, castle: Castle): () => Promise<string> {
  let found: Promise<string> | undefined;
  return () => (found ??= findTalosctl(context, castle));
}

/** The same without a download; undefined if this machine has none. */
export async function findInstalledTalosctl(
  context: HostContext,
  castle: Castle,
): Promise<string | undefined> {
  if (await hasTalosctl(context, castle)) return "talosctl";
  return openCastleParts(context, castle).resolve("talosctl").catch(ignoreFailure);
}

export async function hasTalosctl({ signal }: HostContext, { talos }: Castle): Promise<boolean> {
  const found = await run("talosctl", ["version", "--client", "--short"], { signal }).catch(ignoreFailure);
  return found?.stdout.split(/\s+/).includes(talos.version) === true;
}

/** Helm 4, as in Flux, from PATH or from the parts. @throws CastleError parts/missing */
export async function findHelm(context: HostContext): Promise<string> {
  return (await hasHelm(context)) ? "helm" : provideProgram(context, "helm");
}

export async function hasHelm({ signal }: HostContext): Promise<boolean> {
  const found = await run("helm", ["version", "--short"], { signal }).catch(ignoreFailure);
  return found?.stdout.startsWith("v4.") === true;
}

/** restic 0.18 or later, from PATH or from the parts. @throws CastleError parts/missing */
export async function findRestic(context: HostContext): Promise<string> {
  const found = await run("restic", ["version"], { signal: context.signal }).catch(ignoreFailure);
  return isOlder(found?.stdout ?? "", "0.18") ? provideProgram(context, "restic") : "restic";
}

/** A kubectl within one minor version of the API server. Another one on PATH is the last resort. */
export async function findKubectl(context: HostContext, castle: Castle): Promise<string> {
  const { signal } = context;
  const onPath = await run("kubectl", ["version", "--client"], { signal }).catch(ignoreFailure);
  const minor = parseVersion(onPath?.stdout ?? "")?.minor ?? 0;
  if (Math.abs(minor - minorOf(castle.kubernetes.version)) <= 1) return "kubectl";
  return provideProgram(context, "kubectl", openCastleParts(context, castle)).catch((error: unknown) => {
    if (onPath === undefined || !isFailure(error)) throw error;
    return "kubectl";
  });
}

export function needsTerraform({ hypervisor }: Pick<Castle, "hypervisor">): boolean {
  return hypervisor.kind !== "none";
}

/** Terraform or OpenTofu from PATH, or the OpenTofu that castle has downloaded. @throws CastleError infra/terraform-missing */
export async function findTerraform(context: HostContext): Promise<TerraformProgram> {
  try {
    return await locateTerraform(context.signal);
  } catch (error) {
    if (!(error instanceof CastleError) || error.code !== "infra/terraform-missing") throw error;
    const store = openParts(context);
    if ((await store.origin("tofu")) === undefined) throw error;
    return { command: await store.resolve("tofu"), version: store.part("tofu").version.slice(1) };
  }
}

/** A Terraform CLI configuration that takes the provider from the parts. Undefined: Terraform uses its registry. */
export async function writeTerraformConfig(
  context: CastleContext,
  home: CastleHome,
): Promise<string | undefined> {
  const { castle } = context;
  if (!needsProviderPart(context, castle)) return undefined;
  const mirror = await provideProgram(context, "proxmox-provider-mirror", openCastleParts(context, castle));
  const file = home.terraformConfig;
  const quoted = JSON.stringify(mirror);
  await writeFileAtomic(
    file,
    `provider_installation {\n  filesystem_mirror {\n    path = ${quoted}\n  }\n}\n`,
  );
  return file;
}
