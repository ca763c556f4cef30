import { loadCastle } from "../../cluster/context/spec-file.ts";
import { login } from "../../features/access/login.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";

export const runLogin = createCommand(async (context, { file }: FileFlags & OutputFlags) => {
  const castleContext = await loadCastle(context, file);
  const { name } = castleContext.castle;
  const result = await login(castleContext);
  const { store, kubeconfig, talosconfig, answers } = result;
  const summary = answers
    ? `Logged in to cluster ${name} with the credentials from ${store}`
    : `Wrote the credentials from ${store}. They are untested, because cluster ${name} does not respond`;
  return createResult({
    kind: "CastleLogin",
    data: { castle: name, ...result },
    text: `${summary}\n  export KUBECONFIG=${kubeconfig}\n  export TALOSCONFIG=${talosconfig}`,
  });
});
