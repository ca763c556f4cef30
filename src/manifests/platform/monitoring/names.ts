import { MONITORING_NAMESPACE } from "../../../spec/monitoring.ts";
import { labels } from "../labels.ts";
import type { ManifestMetadata } from "../manifest.ts";

export const COMPONENT = "monitoring";
export const namespace = MONITORING_NAMESPACE;

/** Of an object in the component's own namespace. */
export function metadataOf(name: string): ManifestMetadata {
  return { name, namespace, labels: labels(COMPONENT, name) };
}

/** The port of each component; its clients take the number from here. */
export const port = {
  prometheus: 9090,
  alertmanager: 9093,
  exporter: 8080,
  grafana: 3000,
  node: 9100,
} as const;
