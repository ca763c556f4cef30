import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { documents } from "../../../src/cli/documents.ts";
import { EVENTUALLY } from "../../e2e/castle-command.ts";
import { Applications } from "../../e2e/data/applications.ts";
import { SETUP_TIMEOUT_MS } from "../../e2e/data/clusters.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { POSTGRES_IMAGE } from "../../fixtures/postgres-image.ts";
import { useCluster } from "../scenario.ts";
import { backUp, data, NAMES } from "./cluster.ts";

const LONG = { timeout: SETUP_TIMEOUT_MS };
const [LEDGER, CONTROL] = ["StatefulSet ledger/db", "/data/pg/global/pg_control"];
const START = "test -e /data/pg/PG_VERSION || initdb -D /data/pg; exec postgres -D /data/pg -k /tmp";

/** A PostgreSQL that is copied as files, and has no readiness probe. It reads its control file only when it starts. */
const OBJECTS = [
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "ledger" } },
  {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "db", namespace: "ledger" },
    spec: {
      selector: { matchLabels: { app: "db" } },
      template: {
        metadata: { labels: { app: "db" } },
        spec: {
          terminationGracePeriodSeconds: 1,
          securityContext: { runAsUser: 999 },
          containers: [
            {
              name: "db",
              image: POSTGRES_IMAGE,
              command: ["bash", "-ec", START],
              volumeMounts: [{ name: "data", mountPath: "/data" }],
            },
          ],
        },
      },
      volumeClaimTemplates: [
        {
          metadata: { name: "data" },
          spec: {
            accessModes: ["ReadWriteOnce"],
            storageClassName: "local-path",
            resources: { requests: { storage: "1Gi" } },
          },
        },
      ],
    },
  },
];

describe.skipIf(!canRunLab)("a drill", () => {
  const castle = useCluster(data);
  const apps = new Applications(castle, NAMES);
  const inLedger = (script: string) =>
    castle.kubectl("-n", "ledger", "exec", "db-0", "--", "sh", "-ec", script);
  // Its own location, so that the other scenarios find neither its backups nor a failed drill.
  const place = join(castle.folder, "drills");

  /** The cluster is stopped, which leaves this machine's memory to the twin. */
  async function drill() {
    await castle.run("stop", "--yes");
    const { exitCode, stdout } = await castle.try(
      "backup",
      "verify",
      "--apps",
      "--from",
      place,
      "--timeout=180",
      "-o=json",
    );
    await castle.run("start");
    expect(await castle.findLeftovers({ name: `${castle.name}-twin` })).toEqual([]);
    expect(await readdir(castle.home)).not.toContain("twin");
    const { proof } = documents.CastleBackup.parse(JSON.parse(stdout));
    const outcomes = Object.fromEntries(
      proof?.applications?.map(({ name, outcome }) => [name, outcome]) ?? [],
    );
    return { exitCode, level: proof?.level, outcomes };
  }

  it("starts the databases with their data, and a file comes back by itself", LONG, async () => {
    await castle.kubectl(
      "apply",
      "-f",
      await castle.file("ledger.json", { apiVersion: "v1", kind: "List", items: OBJECTS }),
    );
    await castle.kubectl(
      "-n",
      "ledger",
      "rollout",
      "status",
      "statefulset/db",
      `--timeout=${EVENTUALLY.timeout}ms`,
    );
    await inLedger("until psql -c checkpoint; do sleep 1; done");
    const { saved } = await backUp(castle, "--to", place);
    // The applications with files also mount a folder of their node, which no backup has.
    expect(await drill()).toMatchObject({
      exitCode: 0,
      level: "apps",
      outcomes: { "Cluster db/pg": "started", [LEDGER]: "started", "Deployment apps/photos": "empty" },
    });
    await apps.expectData(saved);
    await castle.run("backup", "extract", "photos", "files/Grüße 城.txt", castle.folder, "--from", place);
    expect(await readFile(join(castle.folder, "Grüße 城.txt"), "utf8")).toBe("one\n");
  });

  it("fails for a backup whose files are intact, but whose database cannot start", LONG, async () => {
    // Its background processes are paused, because a checkpoint would write the file again.
    await inLedger(`for id in $(cut -d' ' -f1,2 /proc/[0-9]*/stat | sed -n 's/ (postgres)//p'); do kill -STOP $id; done
      head -c 8192 /dev/urandom >${CONTROL}`);
    const { saved } = await backUp(castle, "--to", place);
    await castle.kubectl("delete", "namespace", "ledger");
    expect(await drill()).toMatchObject({
      exitCode: 3,
      level: "cluster",
      outcomes: { "Cluster db/pg": "started", [LEDGER]: "failed" },
    });
    expect(await castle.run("backup", "list", "--from", place)).toMatch(
      /\(drill failed\).*\(applications\)/s,
    );
    await apps.expectData(saved);
  });
});
