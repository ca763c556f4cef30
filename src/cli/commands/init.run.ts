import { init } from "../../features/init/init.ts";
import type { Dialogue } from "../../features/init/prompt.ts";
import { canAsk } from "../confirm.ts";
import { createResult } from "../create-result.ts";
import { createCommand } from "../output.ts";
import { withPrompt } from "../prompt.ts";
import { readProxmoxOptions } from "./init-flags.ts";
import type { InitFlags } from "./init.ts";

/** @throws CastleError spec/exists, spec/invalid, command/usage, infra/… */
export const writeSpec = createCommand(async (context, flags: InitFlags) => {
  const { file, name, proxmox, endpoint, backupTo: place, notify: receiver } = flags;
  const readProxmox = () => readProxmoxOptions(context.cwd, flags);
  const asks = canAsk(context) && !flags.yes && flags.output === "text";
  const dialogue: Dialogue | undefined = asks ? (work) => withPrompt(context, work) : undefined;
  const options = { file, name, proxmox, place, receiver, readProxmox, dialogue };
  const { path, summary, protection } = await init(context, options);
  return createResult({
    kind: "SpecWritten",
    data: { file: path },
    text: [
      ...summary,
      ...protection,
      proxmox && endpoint === undefined
        ? `Wrote ${file}. Its endpoint, node and addresses are only examples.\nNext: replace them with your own, then castle validate, castle plan\nTo read them from Proxmox instead, delete the file and run castle init --endpoint HOST`
        : `Wrote ${file}. Next: castle ${endpoint === undefined ? "validate" : "plan"}, castle up`,
    ].join("\n"),
  });
});
