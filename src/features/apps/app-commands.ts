import { resolve } from "node:path";
import { mapValues } from "es-toolkit";
import type { HostContext } from "../../cluster/context/context.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { RESERVED_FOLDERS } from "../../manifests/platform/app-names.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { addApp, type AddedApp } from "./add-app.ts";
import { changeApp, readImagePort } from "./change-app.ts";
import { parseChartReference } from "./chart-reference.ts";
import { type Image, parseImage } from "./image.ts";
import type { ChartSettings, PodSecurityLevel } from "./manifests.ts";
import { assertValidName } from "./ownership.ts";
import { removeApp } from "./remove-app.ts";
import { maskSecrets, readValues } from "./values.ts";
import { parseVolumes } from "./volumes.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Removal } from "./plan-removal.ts";

export interface AppOptions {
  readonly file: string;
  readonly dryRun: boolean;
  readonly yes: boolean;
  /** Milliseconds. */
  readonly timeout: number;
}

export interface AddOptions extends AppOptions {
  readonly image?: string;
  readonly chart?: string;
  readonly host?: string;
  readonly port?: number;
  readonly values?: string;
  readonly volume?: readonly string[];
  readonly podSecurity?: PodSecurityLevel;
  readonly allowPlainSecrets: boolean;
}

export interface AddedApplication {
  readonly castle: Castle;
  readonly folder: string;
  readonly added: AddedApp;
}

/**
 * Checks the options, and adds an application from an image or a chart. Secret values in `files` are masked.
 * @throws CastleError command/usage, app/…
 */
export async function addApplication(
  host: HostContext,
  name: string,
  options: AddOptions,
): Promise<AddedApplication> {
  assertValidName(name);
  const source = await readSource(host, options);
  const volumes = parseVolumes(options.volume ?? []);
  const context = await loadCastle(host, options.file);
  return changeApp(context, { ...options, verb: "app add", name }, async (run) => {
    const added = await addApp(run, {
      host: options.host,
      port: options.port,
      ...("chart" in source
        ? source
        : { image: source.text, volumes, findPort: () => readImagePort(context, run, source) }),
    });
    const files = mapValues(added.files, (text) => maskSecrets(text));
    return { castle: run.castle, folder: run.folder, added: { ...added, files } };
  });
}

export interface RemovedApplication {
  readonly castle: Castle;
  readonly folder: string;
  readonly removed: Pick<Removal, "namespaces" | "volumes"> & { readonly commit?: string | undefined };
}

/** @throws CastleError app/… */
export async function removeApplication(
  host: HostContext,
  name: string,
  options: AppOptions,
): Promise<RemovedApplication> {
  // A folder that was pushed by hand may have a name that `castle app add` refuses.
  if (!/^[\p{L}\w][-\p{L}\w. ]{0,254}$/u.test(name) || RESERVED_FOLDERS.includes(name)) assertValidName(name);
  const context = await loadCastle(host, options.file);
  return changeApp(context, { ...options, verb: "app remove", name }, async (run) => {
    const { deployers: _, ...removed } = await removeApp(run);
    return { castle: run.castle, folder: run.folder, removed };
  });
}

async function readSource(
  context: HostContext,
  { image, chart, values, volume = [], podSecurity, allowPlainSecrets }: AddOptions,
): Promise<Image | ChartSettings> {
  if (image !== undefined && chart === undefined && (values ?? podSecurity) === undefined)
    return parseImage(image);
  if (image !== undefined || chart === undefined) {
    throw new CastleError("command/usage", {
      message:
        image !== undefined && chart === undefined
          ? `${values === undefined ? "--pod-security" : "--values"} needs --chart`
          : "Specify either --image or --chart",
      hint: "castle app add --help",
    });
  }
  if (volume.length > 0) {
    throw new CastleError("command/usage", {
      message: "--volume needs --image",
      hint: "a chart creates its own claims: enable its persistence with --values FILE",
    });
  }
  const reference = parseChartReference(chart);
  return {
    chart: reference,
    podSecurity,
    values:
      values === undefined ? undefined : await readValues(resolve(context.cwd, values), allowPlainSecrets),
    insecure: context.insecureRegistries?.includes(reference.url.split("/")[2] ?? "") ?? false,
  };
}
