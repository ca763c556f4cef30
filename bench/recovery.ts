import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { documents } from "../src/cli/documents.ts";
import { castlePlace } from "./alternating.ts";
import { BENCH_SPEC, type CastlePlace, castle, PLATFORM_SPEC, removeCastle } from "./create-castle.ts";
import { withCleanup } from "./ending.ts";
import type { Bench, Measurement, Section } from "./section.ts";

const TIMEOUT_MS = 1_800_000;

/** How long a verification and a restore take, each against the `castle up` that created their cluster. */
export const recoverySection: Section = {
  name: "recovery",
  title: "Verify and restore a backup",
  measure: async (bench) => [
    { what: "backup verify", wanted: "aim: 0.5", ...(await compareWithUp(bench, BENCH_SPEC, verify)) },
    {
      what: "restore with the platform",
      wanted: "aim: 1.3",
      ...(await compareWithUp(bench, PLATFORM_SPEC, restore)),
    },
  ],
};

async function compareWithUp(
  bench: Bench,
  spec: string,
  measure: (place: CastlePlace) => Promise<number>,
): Promise<Omit<Measurement, "what">> {
  const place = castlePlace(bench);
  const [values, created] = [new Array<number>(), new Array<number>()];
  const runOnce = async () => {
    await mkdir(place.folder, { recursive: true, mode: 0o700 });
    await writeFile(join(place.folder, "castle.yaml"), spec);
    created.push((await time(place, "up", "--yes")).seconds);
    await time(place, "backup");
    // Like the creation, the measured command has the processors to itself.
    await time(place, "down", "--yes");
    values.push(await measure(place));
  };
  while (values.length < bench.runs) {
    await withCleanup(runOnce, async () => void (await removeCastle(place)));
    bench.tell(
      `${values.length} of ${bench.runs}: ${values.at(-1)?.toFixed(1)} s; castle up ${created.at(-1)?.toFixed(1)} s`,
    );
  }
  return { unit: "s", values, against: { commit: "castle up", values: created } };
}

async function verify(place: CastlePlace): Promise<number> {
  const { seconds, stdout } = await time(place, "backup", "verify", "-o", "json");
  const { proof } = documents.CastleBackup.parse(JSON.parse(stdout));
  if (proof?.level !== "cluster") throw new Error(`The verification started no cluster: ${proof?.reason}`);
  return seconds;
}

async function restore(place: CastlePlace): Promise<number> {
  return (await time(place, "restore", "newest", "--yes")).seconds;
}

async function time(place: CastlePlace, ...args: readonly string[]) {
  const begin = performance.now();
  const { stdout } = await castle(place, args, TIMEOUT_MS);
  return { stdout, seconds: (performance.now() - begin) / 1000 };
}
