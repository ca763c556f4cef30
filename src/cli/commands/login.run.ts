import { login } from "../../features/access/login.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";

export const runLogin = createClusterCommand(async (context) => {
  const { name } = context.castle;
  const result = await login(context);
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
