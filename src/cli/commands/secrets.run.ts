import type { KeptSecret } from "../../clients/secrets/store.ts";
import { listSecrets, syncSecrets } from "../../features/secrets/secrets.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { formatTable } from "../table.ts";

export const showSecrets = createClusterCommand(async (context) => {
  const { store, secrets, recipient, own, inCluster, unreachable } = await listSecrets(context);
  const rows = inCluster.map(({ namespace, name, created }) => [namespace, name, created]);
  return createResult({
    kind: "CastleSecrets",
    data: {
      castle: context.castle.name,
      store,
      secrets,
      ...(recipient === undefined ? {} : { sopsRecipient: recipient }),
      ...(own.length === 0 ? {} : { ownSopsRecipients: own }),
      cluster: inCluster,
      ...(unreachable === undefined ? {} : { silent: unreachable }),
    },
    text: [
      `Secret store: ${store}`,
      secrets.length === 0 ? "No secrets yet" : formatTable([["SECRET", "STORED"], ...secrets.map(toRow)]),
      ...(recipient === undefined
        ? []
        : ["", `To encrypt your own secrets for Git: sops encrypt --age ${recipient}`]),
      ...own.map((key) => `Flux also decrypts with your key for ${key}`),
      "",
      unreachable === undefined ? "Secrets in the cluster:" : `The cluster was not queried: ${unreachable}`,
      ...(rows.length === 0 ? [] : [formatTable([["NAMESPACE", "SECRET", "CREATED"], ...rows])]),
    ].join("\n"),
    exit: secrets.some(({ pending }) => pending) ? 3 : 0,
  });
});

function toRow({ name, kept, pending }: KeptSecret): string[] {
  return [name, pending ? `pending since ${kept}: castle secrets sync` : kept];
}

type SyncFlags = FileFlags & OutputFlags & { readonly drop?: string };

export const runSync = createClusterCommand(async (context, { drop }: SyncFlags) => {
  const { store, written } = await syncSecrets(context, drop);
  return createResult({
    kind: "SecretsSynced",
    data: { castle: context.castle.name, store, written },
    text: written.length === 0 ? `${store} is up to date` : `Written to ${store}: ${written.join(", ")}`,
  });
});
