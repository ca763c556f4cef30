import { listApps } from "../../cluster/platform/apps/list-apps.ts";
import { openLocalUrls } from "./local-urls.ts";
import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import type { App } from "../../cluster/platform/apps/app.ts";

/** @throws CastleError lifecycle/not-raised, kubernetes/… */
export async function readApps(context: CastleContext): Promise<readonly App[]> {
  const { castle, signal } = context;
  if (castle.gitops === undefined) return [];
  return withKubernetesApi(context, openSecretStore(context), (api) => listApps(api, castle, signal));
}

/** The user's applications, each with the URLs that a browser on this machine opens. */
export async function readLinkedApps(
  context: CastleContext,
): Promise<readonly (App & { readonly links: Readonly<Record<string, string>> })[]> {
  const apps = (await readApps(context)).filter(({ platform }) => !platform);
  if (apps.length === 0) return [];
  const urls = await openLocalUrls(context.castle, await requireInfrastructure(context), apps);
  return apps.map((app) =>
    Object.assign(app, {
      links: Object.fromEntries([...urls].filter(([url]) => app.addresses.includes(url))),
    }),
  );
}
