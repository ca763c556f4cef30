// Serves the outcome of scheduled backups to Prometheus.
import { createServer } from "node:http";
import { formatMetrics, METRICS_PORT, readScheduleStatus } from "../../../cluster/backup/schedule/status.ts";
import { openClusterApi } from "./cluster-api.ts";

const TIMEOUT_MS = 8_000;

const api = await openClusterApi();
const server = createServer((_request, response) => {
  response.setHeader("content-type", "text/plain; version=0.0.4");
  readScheduleStatus(api, AbortSignal.timeout(TIMEOUT_MS)).then(
    (status) => response.end(formatMetrics(status)),
    (error: unknown) => response.writeHead(503).end(`${String(error)}\n`),
  );
}).listen(METRICS_PORT);
process.once("SIGTERM", () => {
  server.close();
  api.close();
});
