import { platform } from "node:process";
import { run } from "../support/run.ts";

/** @throws CastleError command/… */
export async function openBrowser(url: string, signal: AbortSignal): Promise<void> {
  await run(platform === "darwin" ? "/usr/bin/open" : "xdg-open", [url], { signal });
}
