// Updates src/parts/upstream-hashes.json from the makers' servers. Run it after changing a version, and review the diff.
import { writeFile } from "node:fs/promises";
import { env } from "node:process";
import { partsCatalogue } from "../src/parts/catalogue.ts";
import { nameUpstream, readPublishedHash } from "../src/parts/published-hash.ts";
import { findUpstream } from "../src/parts/upstream.ts";
import pinned from "../src/parts/upstream-hashes.json" with { type: "json" };

const hosts = (["linux", "darwin"] as const).flatMap((os) =>
  (["amd64", "arm64"] as const).map((architecture) => ({ os, architecture })),
);
const known: Readonly<Record<string, string>> = pinned;
const hashes: Record<string, string> = {};
for (const upstream of partsCatalogue.flatMap((part) => hosts.map((host) => findUpstream(part, host)))) {
  if (upstream?.kind !== "file" && upstream?.kind !== "image") continue;
  const name = nameUpstream(upstream);
  // A hash that is already pinned is never replaced: a release that changes is what the pins are to detect.
  try {
    hashes[name] ??=
      known[name] ?? (await readPublishedHash(upstream, { env, signal: AbortSignal.timeout(60_000) }));
  } catch (error) {
    console.error(`not pinned: ${name}: ${String(error)}`);
    process.exitCode = 1;
  }
}
const sorted = Object.fromEntries(Object.entries(hashes).sort(([one], [other]) => one.localeCompare(other)));
await writeFile(
  new URL("../src/parts/upstream-hashes.json", import.meta.url),
  `${JSON.stringify(sorted, undefined, 2)}\n`,
);
