import { init, type ProxmoxOptions } from "../../features/init/init.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { createResult } from "../create-result.ts";
import { createCommand } from "../output.ts";
import { parseEndpoint, parseGateway, readTrust } from "./init-flags.ts";
import type { InitFlags } from "./init.ts";

/** @throws CastleError spec/exists, spec/invalid, command/usage, infra/… */
export const writeSpec = createCommand(async (context, flags: InitFlags) => {
  const { file, endpoint } = flags;
  const readProxmox = () => readProxmoxOptions(context.cwd, flags);
  const { path, summary } = await init(context, { ...flags, readProxmox });
  return createResult({
    kind: "SpecWritten",
    data: { file: path },
    text: [
      ...summary,
      `Wrote ${file}. Next: castle ${endpoint === undefined ? "validate" : "plan"}, castle up`,
    ].join("\n"),
  });
});

async function readProxmoxOptions(cwd: string, flags: InitFlags): Promise<ProxmoxOptions | undefined> {
  const { endpoint, bridge } = flags;
  if (endpoint === undefined && [flags.ca, flags.insecure, flags.bridge, flags.gateway].some(Boolean)) {
    throw new CastleError("command/usage", {
      message: "--ca, --insecure, --bridge and --gateway need --endpoint",
      hint: "add --endpoint with the address of a Proxmox host",
    });
  }
  if (endpoint === undefined) return undefined;
  const gateway = flags.gateway === undefined ? undefined : parseGateway(flags.gateway);
  return { endpoint: parseEndpoint(endpoint), trust: await readTrust(cwd, flags), bridge, gateway };
}
