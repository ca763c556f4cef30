import { stringify } from "yaml";
import type { Castle } from "../../spec/castle.ts";
import { labels } from "../labels.ts";
import type { Manifest } from "../manifest.ts";
import { COMPONENT, metadataOf, namespace, port } from "./names.ts";
import { buildReceivers, CREDENTIALS_FOLDER, DEFAULT_RECEIVER } from "./receivers.ts";
import { workload } from "./workload.ts";

const NAME = "alertmanager";

/** The Secret with the receivers' credentials: castle puts it into the cluster, Git never sees it. */
export const WEBHOOK_SECRET = "alertmanager-webhook";

export function alertmanager(castle: Castle, image: string): Manifest[] {
  const { receivers, routes } = buildReceivers(castle);
  const route = {
    receiver: DEFAULT_RECEIVER,
    group_by: ["alertname"],
    group_wait: "5s",
    group_interval: "1m",
    repeat_interval: "4h",
    ...(routes.length > 0 && { routes }),
  };
  const config = stringify({ route, receivers }, { lineWidth: 0 });
  return [
    { apiVersion: "v1", kind: "ConfigMap", metadata: metadataOf(NAME), data: { "alertmanager.yml": config } },
    ...workload({
      name: NAME,
      image,
      args: [
        "--config.file=/etc/alertmanager/alertmanager.yml",
        "--storage.path=/alertmanager",
        `--web.listen-address=:${port.alertmanager}`,
        // A single replica has no peers to gossip with.
        "--cluster.listen-address=",
        // `castle alerts test` reads the result of each receiver from the metrics.
        ...(receivers.length > 1 ? ["--enable-feature=receiver-name-in-metrics"] : []),
      ],
      port: port.alertmanager,
      ready: "/-/ready",
      memory: { request: "32Mi", limit: "256Mi" },
      restartsOn: config,
      volumes: {
        "/etc/alertmanager": { configMap: { name: NAME } },
        // The pod starts without the Secret. Its files are read for every message, so they take effect without a restart.
        [CREDENTIALS_FOLDER]: { secret: { optional: true, secretName: WEBHOOK_SECRET } },
        "/alertmanager": { emptyDir: {} },
      },
    }),
  ];
}

/** Applied directly by castle; never part of the GitOps repository. */
export function webhookSecret(files: Readonly<Record<string, string>>): Manifest {
  return {
    apiVersion: "v1",
    kind: "Secret",
    metadata: {
      name: WEBHOOK_SECRET,
      namespace,
      labels: { ...labels(COMPONENT, NAME), "app.kubernetes.io/managed-by": "castle" },
    },
    data: Object.fromEntries(
      Object.entries(files).map(([key, text]) => [key, Buffer.from(text).toString("base64")]),
    ),
    type: "Opaque",
  };
}
