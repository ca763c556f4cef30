import { mapValues } from "es-toolkit";
import { stringify } from "yaml";
import { z } from "zod";
import type { Castle } from "../../../spec/castle.ts";
import { readYamlDocuments } from "../../../spec/yaml-documents.ts";
import { labels } from "../labels.ts";
import type { Manifest } from "../manifest.ts";
import { COMPONENT, metadataOf, namespace, port } from "./names.ts";
import { buildReceivers, CREDENTIALS_FOLDER, DEFAULT_RECEIVER, HEARTBEAT } from "./receivers.ts";
import { workload } from "./workload.ts";

const NAME = "alertmanager";
export const ALERTMANAGER_FILE = `${NAME}.yaml`;
export const WEBHOOK_SETTING = "monitoring.webhook";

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

const configMapShape = z.object({ data: z.object({ "alertmanager.yml": z.string() }) });
const configShape = z.object({ receivers: z.array(z.looseObject({ name: z.string() })) });

/** The keys of castle.yaml from which the receivers in a rendered `ALERTMANAGER_FILE` come. */
export function listAlertKeys(text: string): readonly string[] {
  return selectDocuments(text, configMapShape)
    .flatMap(({ data }) => selectDocuments(data["alertmanager.yml"], configShape))
    .flatMap(({ receivers }) => receivers)
    .flatMap(({ name, ...configs }) => {
      if (name === DEFAULT_RECEIVER) return Object.keys(configs).length > 0 ? WEBHOOK_SETTING : [];
      return name === HEARTBEAT.receiver ? "monitoring.heartbeat" : `monitoring.receivers.${name}`;
    });
}

/** A text that cannot be parsed was edited manually, which has its own check. */
function selectDocuments<T>(text: string, shape: z.ZodType<T>): readonly T[] {
  const read = readYamlDocuments(text, "kubernetes");
  return "documents" in read ? read.documents.flatMap(({ value }) => shape.safeParse(value).data ?? []) : [];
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
    data: mapValues(files, (text) => Buffer.from(text).toString("base64")),
    type: "Opaque",
  };
}
