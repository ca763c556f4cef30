// Updates src/parts/debian-pins.json from Debian's signed package lists. Needs Debian's keyring, gpgv, xz and dpkg.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { env } from "node:process";
import * as bases from "../src/parts/debian-base.ts";
import { downloadFile, downloadText } from "../src/support/download.ts";
import { run } from "../src/support/run.ts";
import { openScratch } from "../src/support/scratch-folder.ts";

const RELEASE = "bookworm";
const KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg";
const MIRROR = env["CASTLE_DEBIAN_MIRROR"]?.replace(/\/+$/, "") ?? "http://deb.debian.org/debian";
/** NAME is a package of RELEASE. NAME/SUITE is one for virtual machines, which are amd64. */
const names = [...new Set(Object.values(bases).flatMap(({ packages }) => packages))].sort();

const readField = (text: string, name: string) => new RegExp(`^${name}: (.*)`, "m").exec(text)?.[1] ?? "";

/** The paragraphs of a verified package list. */
async function readPackages(suite: string, architecture: string): Promise<string[]> {
  const folder = `${MIRROR}${suite.endsWith("-security") ? "-security" : ""}/dists/${suite}`;
  const input = await downloadText(`${folder}/InRelease`, { env });
  const { stdout: signed } = await run("gpgv", ["--keyring", KEYRING, "--output", "-"], { input });
  const list = `main/binary-${architecture}/Packages.xz`;
  const sha256 = new RegExp(`^ ([0-9a-f]{64}) +\\d+ ${list}$`, "m").exec(signed)?.[1];
  const isExpired = Date.parse(readField(signed, "Valid-Until")) < Date.now();
  if (sha256 === undefined || isExpired || readField(signed, "Codename") !== suite) {
    throw new Error(`the mirror has no current ${list} of ${suite}`);
  }
  const scratch = await openScratch("debian-pins");
  try {
    const file = join(scratch.path, "Packages.xz");
    await downloadFile(`${folder}/${list}`, { file, sha256, env });
    return (await run("xz", ["-dc", file])).stdout.split("\n\n");
  } finally {
    await scratch.remove();
  }
}

async function findNewest(name: string, paragraphs: readonly string[]): Promise<string> {
  let newest = "";
  for (const paragraph of paragraphs.filter((text) => text.startsWith(`Package: ${name}\n`))) {
    const comparison = [readField(paragraph, "Version"), "gt", readField(newest, "Version")];
    const { exitCode } = await run("dpkg", ["--compare-versions", ...comparison], { accept: [1] });
    if (exitCode === 0) newest = paragraph;
  }
  if (newest === "") throw new Error(`Debian has no package ${name}`);
  return newest;
}

/** For each package, checksums by path: the security update if there is one, then the point release's version. */
async function pinPackages(architecture: string) {
  const lists = new Map<string, string[]>();
  const read = async (suite: string) => {
    lists.set(suite, lists.get(suite) ?? (await readPackages(suite, architecture)));
    return lists.get(suite) ?? [];
  };
  const pins: Record<string, Record<string, string>> = {};
  for (const entry of names) {
    const [name = "", suite = RELEASE] = entry.split("/");
    if (suite !== RELEASE && architecture !== "amd64") continue;
    const released = await findNewest(name, await read(suite));
    const security = suite.endsWith("-backports") ? [] : await read(`${suite}-security`);
    const versions = [await findNewest(name, [released, ...security]), released];
    pins[entry] = Object.fromEntries(
      versions.map((text) => [readField(text, "Filename"), readField(text, "SHA256")]),
    );
  }
  return pins;
}

const snapshot = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, "");
const pins = { snapshot, amd64: await pinPackages("amd64"), arm64: await pinPackages("arm64") };
await writeFile(
  new URL("../src/parts/debian-pins.json", import.meta.url),
  `${JSON.stringify(pins, null, 2)}\n`,
);
