import { once } from "node:events";
import { openWatchers, startDashboard } from "../../features/dashboard/dashboard.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { createResult } from "../create-result.ts";
import { fileFlag } from "../flags.ts";
import { openBrowser } from "../open-browser.ts";
import { createCommand } from "../output.ts";
import type { DashboardFlags } from "./dashboard.ts";

export const showDashboard = createCommand(
  async (context, { file, output, port, open }: DashboardFlags, ...specs: readonly string[]) => {
    const { process, signal } = context;
    const watchers = await openWatchers(context, specs.length === 0 ? [file] : specs, fileFlag.file.default);
    if (output === "json") {
      const documents = await Promise.all(watchers.map((watcher) => watcher.look(signal)));
      return createResult({ kind: "Dashboard", data: { castles: documents }, text: "" });
    }
    let shallOpen = open;
    const onAddress = (address: string) => {
      process.stdout.write(`${address}\n`);
      if (shallOpen) openBrowser(address, signal).catch(ignoreFailure);
      shallOpen = false;
    };
    const server = await startDashboard({ port, watchers, onAddress }, signal);
    process.stderr.write(
      "Press Ctrl-C to stop. Each URL works once; after you use it, a new one is printed.\n",
    );
    if (!signal.aborted) await once(signal, "abort");
    await server.close();
    return { kind: "Passed" };
  },
);
