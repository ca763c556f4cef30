import { init } from "../../features/init/init.ts";
import { createResult } from "../create-result.ts";
import { createCommand } from "../output.ts";
import { readProxmoxOptions } from "./init-flags.ts";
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
      flags.proxmox && endpoint === undefined
        ? `Wrote ${file}. Its endpoint, node and addresses are only examples.\nNext: replace them with your own, then castle validate, castle plan\nTo read them from Proxmox instead, delete the file and run castle init --endpoint HOST`
        : `Wrote ${file}. Next: castle ${endpoint === undefined ? "validate" : "plan"}, castle up`,
    ].join("\n"),
  });
});
