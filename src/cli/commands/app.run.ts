import type { AddedApp } from "../../features/apps/add-app.ts";
import {
  addApplication,
  type AddOptions,
  type AppOptions,
  removeApplication,
} from "../../features/apps/app-commands.ts";
import type { AppRun } from "../../features/apps/app-run.ts";
import { describeRemoval } from "../../features/apps/plan-removal.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { formatElapsed } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import type { OutputFlags, RegistryFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

export const add = createCommand(
  async (context, flags: AddOptions & OutputFlags & RegistryFlags, name: string) => {
    const start = performance.now();
    const { dryRun } = flags;
    const { castle, folder, added } = await addApplication(context, name, flags);
    const milliseconds = Math.round(performance.now() - start);
    return createResult({
      kind: "AppAdded",
      data: { castle: castle.name, name, folder, dryRun, ...added, milliseconds },
      text: dryRun
        ? formatFiles(folder, added.files)
        : formatAdded({ castle, name, folder }, added, formatElapsed(milliseconds)),
      omitsPlan: true,
    });
  },
);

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
  { castle, name, folder }: Pick<AppRun, "castle" | "name" | "folder">,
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

export const remove = createCommand(async (context, flags: AppOptions & OutputFlags, name: string) => {
  const start = performance.now();
  const { dryRun } = flags;
  const { castle, folder, removed } = await removeApplication(context, name, flags);
  const milliseconds = Math.round(performance.now() - start);
  const volumes = removed.volumes.map(
    (one) => `\n  Volume ${one.namespace}/${one.name} (${one.size}): ${one.kept ? "retained" : "deleted"}`,
  );
  if (listStorageNodes(castle).length > 0 && removed.volumes.some(({ kept }) => kept))
    volumes.push(
      "\n  Data on the data disks is reused if you add the application again. To delete it: castle volumes delete NAME",
    );
  return createResult({
    kind: "AppRemoved",
    data: { castle: castle.name, name, folder, dryRun, ...removed, milliseconds },
    text: dryRun
      ? `This would ${describeRemoval(folder, removed)}`
      : `${name} was removed in ${formatElapsed(milliseconds)}${volumes.join("")}`,
  });
});
