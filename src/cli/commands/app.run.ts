import { resolve } from "node:path";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { addApp, type AddedApp } from "../../features/apps/add-app.ts";
import type { AppRun } from "../../features/apps/app-run.ts";
import { parseChartReference } from "../../features/apps/chart-reference.ts";
import { type Image, parseImage } from "../../features/apps/image.ts";
import type { ChartSettings, PodSecurityLevel } from "../../features/apps/manifests.ts";
import { assertValidName } from "../../features/apps/ownership.ts";
import { describeRemoval } from "../../features/apps/plan-removal.ts";
import { removeApp } from "../../features/apps/remove-app.ts";
import { maskSecrets, readValues } from "../../features/apps/values.ts";
import { parseVolumes } from "../../features/apps/volumes.ts";
import { changeApp, readImagePort } from "../../features/apps/change-app.ts";
import { RESERVED_FOLDERS } from "../../manifests/platform/app-names.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { formatElapsed } from "../../support/format.ts";
import type { Context } from "../context.ts";
import type { FileFlags, OutputFlags, RegistryFlags, YesFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

interface ChangeFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
  /** Milliseconds. */
  readonly timeout: number;
}

interface AddFlags extends ChangeFlags, RegistryFlags {
  readonly image?: string;
  readonly chart?: string;
  readonly host?: string;
  readonly port?: number;
  readonly values?: string;
  readonly volume?: readonly string[];
  readonly podSecurity?: PodSecurityLevel;
  readonly allowPlainSecrets: boolean;
}

export const add = createCommand(async (context, flags: AddFlags, name: string) => {
  const start = performance.now();
  assertValidName(name);
  const source = await readSource(context, flags);
  const volumes = parseVolumes(flags.volume ?? []);
  const castleContext = await loadCastle(context, flags.file);
  return changeApp(castleContext, { ...flags, verb: "app add", name }, async (run) => {
    const { castle, folder, dryRun } = run;
    const added = await addApp(run, {
      host: flags.host,
      port: flags.port,
      ...("chart" in source
        ? source
        : { image: source.text, volumes, findPort: () => readImagePort(castleContext, run, source) }),
    });
    const files = Object.fromEntries(
      Object.entries(added.files).map(([file, text]) => [file, maskSecrets(text)]),
    );
    const milliseconds = Math.round(performance.now() - start);
    return {
      kind: "AppAdded",
      data: { castle: castle.name, name, folder, dryRun, ...added, files, milliseconds },
      text: dryRun ? formatFiles(folder, files) : formatAdded(run, added, formatElapsed(milliseconds)),
      omitsPlan: true,
    } as const;
  });
});

async function readSource(
  context: Context,
  { image, chart, values, volume = [], podSecurity, allowPlainSecrets }: AddFlags,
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

function formatFiles(folder: string, files: AddedApp["files"]): string {
  const documents = Object.entries(files).map(([file, text]) => `--- # ${folder}/${file}\n${text}`);
  if (documents.length === 0) return `# ${folder} already has these files.`;
  const later =
    "release.yaml" in files
      ? " Once the chart is installed, its version is pinned and its web Service gets an Ingress."
      : "";
  return `${documents.join("")}# Nothing was committed.${later}`;
}

function formatAdded(
  { castle, name, folder }: AppRun,
  { url, localUrl, services = [] }: AddedApp,
  time: string,
): string {
  const isLab = hasLabServices(castle);
  const lines =
    url === undefined
      ? [
          `${name} is ready after ${time}. It has no web Service to publish, so it has no Ingress`,
          ...services.map((service) => `  In the cluster: ${service}`),
        ]
      : [
          `${name} is available at ${url} after ${time}`,
          isLab ? `  In your browser: ${localUrl}` : `  Point its DNS record to ${ingressAddress(castle)}`,
        ];
  const clone = isLab ? "; to clone it: castle lab manifests FOLDER" : "";
  return [...lines, `  Manifests: ${folder} in the GitOps repository${clone}`].join("\n");
}

export const remove = createCommand(async (context, flags: ChangeFlags, name: string) => {
  const start = performance.now();
  // A folder that was pushed by hand may have a name that `add` refuses.
  if (!/^[\p{L}\w][-\p{L}\w. ]{0,254}$/u.test(name) || RESERVED_FOLDERS.includes(name)) assertValidName(name);
  const castleContext = await loadCastle(context, flags.file);
  return changeApp(castleContext, { ...flags, verb: "app remove", name }, async (run) => {
    const { castle, folder, dryRun } = run;
    const { deployers: _, ...removed } = await removeApp(run);
    const milliseconds = Math.round(performance.now() - start);
    const volumes = removed.volumes.map(
      (one) => `\n  Volume ${one.namespace}/${one.name} (${one.size}): ${one.kept ? "retained" : "deleted"}`,
    );
    if (listStorageNodes(castle).length > 0 && removed.volumes.some(({ kept }) => kept))
      volumes.push(
        "\n  Data on the data disks is reused if you add the application again. To delete it: castle volumes delete NAME",
      );
    return {
      kind: "AppRemoved",
      data: { castle: castle.name, name, folder, dryRun, ...removed, milliseconds },
      text: dryRun
        ? `This would ${describeRemoval(folder, removed)}`
        : `${name} was removed in ${formatElapsed(milliseconds)}${volumes.join("")}`,
    } as const;
  });
});
