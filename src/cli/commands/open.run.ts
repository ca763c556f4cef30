import { withKubernetesApi } from "../../cluster/secrets/access.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { findUrl } from "../../features/apps/find-url.ts";
import { forwardGrafana } from "../../features/apps/forward-grafana.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { createResult } from "../create-result.ts";
import { openBrowser } from "../open-browser.ts";
import { createClusterCommand } from "../cluster-command.ts";
import type { OpenFlags } from "./open.ts";

export const openSite = createClusterCommand(
  async (context, { output, browser }: OpenFlags, name?: string) => {
    const { process, signal } = context;
    const data = await findUrl(context, name);
    if (data !== "grafana") {
      if (browser) await openBrowser(data.url, signal);
      return createResult({ kind: "SiteOpened", data, text: data.url });
    }
    if (output === "json") {
      const message = "Grafana has an address only while this command runs, so there is no JSON result";
      throw new CastleError("command/usage", { message, hint: "castle open grafana" });
    }
    await withKubernetesApi(context, openSecretStore(context), (api) =>
      forwardGrafana(context, api, (url) => {
        process.stdout.write(`${url}\n`);
        process.stderr.write("Press Ctrl-C to stop.\n");
        if (browser) openBrowser(url, signal).catch(ignoreFailure);
      }),
    );
    return { kind: "Passed" };
  },
);
