// Runs castle health against a bucket of nightly backups, and prints the figures as JSON. Started by backups.ts.
import { writeFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { documents } from "../src/cli/documents.ts";
import { generateKey } from "../src/clients/secrets/age.ts";
import { serveNightlyBackups } from "../test/fixtures/nightly-bucket.ts";

const SPEC = `castle: home
hypervisor: none
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1 }
nodes: { controlPlanes: { count: 1, from: 192.0.2.11, workloads: true, metal: { disk: /dev/sda } } }
backup: { to: "s3://backups" }
`;
const CLAIMS = Array.from({ length: 20 }, (_, index) => `app${index}/data`);

const [folder = "", count, verified] = process.argv.slice(2);
const bucket = await serveNightlyBackups({
  castle: "home",
  count: Number(count),
  newest: new Date(),
  origin: () => ({ cluster: "1", hypervisor: "none" }),
  claims: () => CLAIMS,
  isVerified: () => verified === "all",
  // Each file that castle wants then takes a request.
  hasOpaqueTags: true,
  wait: () => delay(100),
});
await writeFile(`${folder}/castle.yaml`, SPEC);
const { stdout, durationMs } = await execa(
  process.execPath,
  [fileURLToPath(new URL("../bin/castle.js", import.meta.url)), "health", "-o", "json"],
  {
    cwd: folder,
    env: { ...bucket.env, HOME: folder, CASTLE_AGE_IDENTITY: (await generateKey()).reveal() },
    reject: false,
  },
);
bucket.stop();
const check = documents.CastleHealth.safeParse(JSON.parse(stdout)).data?.checks.find(
  ({ id }) => id === "backup-age",
);
if (check?.verdict !== (verified === "all" ? "healthy" : "findings"))
  throw new Error(`castle health misjudged ${count} backups: ${stdout}`);
const { requests, furtherPages } = bucket.seen;
process.stdout.write(JSON.stringify({ requests, furtherPages, seconds: durationMs / 1000 }));
