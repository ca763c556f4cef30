import { loadCastle } from "../../cluster/context/spec-file.ts";
import { findUrl } from "../../features/apps/find-url.ts";
import { createResult } from "../create-result.ts";
import { openBrowser } from "../open-browser.ts";
import { createCommand } from "../output.ts";
import type { OpenFlags } from "./open.ts";

export const openSite = createCommand(async (context, { file, browser }: OpenFlags, name?: string) => {
  const data = await findUrl(await loadCastle(context, file), name);
  if (browser) await openBrowser(data.url, context.signal);
  return createResult({ kind: "SiteOpened", data, text: data.url });
});
