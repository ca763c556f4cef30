import { once } from "node:events";
import { mkdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { delimiter, dirname, join } from "node:path";
import { z } from "zod";
import { resolvePaths } from "../src/cluster/context/context.ts";
import { authorEnvironment, CASTLE_AUTHOR } from "../src/clients/git/git.ts";
import { run } from "../src/support/run.ts";
import { installCondaPackage, installPythonPackage } from "../test/fixtures/conda.ts";
import { generateChart, generateRelease, generateRepository } from "./diff-repository.ts";
import { median } from "./median.ts";
import type { Bench, Measurement, Section } from "./section.ts";

const FLUX_LOCAL = "8.4.0";
const TIMEOUT_MS = 900_000;
/** Only the rendered chart joins the name and the tag. */
const NEW_IMAGE = "registry.example/app-0:1.0.1";

type Variables = Readonly<Record<string, string>>;

/** Both tools use the same Helm and kustomize, and download the chart from a local server in every run. */
export const diffSection: Section = {
  name: "diff",
  title: "castle diff: a new image in one release",
  measure: async (bench) => {
    const env = await installTools(bench);
    await using server = await serveChart(bench, env);
    const url = `http://127.0.0.1:${z.object({ port: z.number() }).parse(server.address()).port}`;
    const few = await measureRepository(bench, env, 10, url);
    const many = await measureRepository(bench, env, 100, url);
    const values = many.values.map((value) => (100 * value) / median(few.values));
    return [few, many, { what: "100 releases, relative to 10", unit: "%", values, wanted: "at most 200 %" }];
  },
};

async function installTools({ folder, store, installation }: Bench): Promise<Variables> {
  const path = [
    dirname(await store.resolve("helm")),
    await installCondaPackage("kustomize"),
    await installCondaPackage("flux"),
    await installPythonPackage("flux-local", FLUX_LOCAL),
    process.env["PATH"],
  ];
  // castle keeps its charts beside the parts, so a link gives it an empty cache.
  const { parts } = resolvePaths({ env: process.env, executable: join(installation, "bin/castle.js") });
  await symlink(parts, join(folder, "parts"));
  return {
    ...authorEnvironment(CASTLE_AUTHOR),
    PATH: path.join(delimiter),
    HOME: folder,
    KUBECONFIG: "",
    CASTLE_PARTS: join(folder, "parts"),
  };
}

async function serveChart({ folder, signal }: Bench, env: Variables) {
  const cwd = join(folder, "server");
  await writeFiles(join(cwd, "app"), generateChart());
  await mkdir(join(cwd, "app/charts"));
  for (const command of ["create app/charts/component", "package app", "repo index ."])
    await run("helm", command.split(" "), { cwd, env, signal });
  const index = await readFile(join(cwd, "index.yaml"));
  const chart = await readFile(join(cwd, "app-1.0.0.tgz"));
  const server = createServer(({ url }, response) => response.end(url === "/index.yaml" ? index : chart));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server;
}

async function measureRepository(
  bench: Bench,
  env: Variables,
  count: number,
  url: string,
): Promise<Measurement> {
  const { folder, installation, runs, signal, tell } = bench;
  const options = { cwd: join(folder, `releases-${count}`), env, signal, timeout: TIMEOUT_MS };
  await writeFiles(options.cwd, generateRepository(count, url));
  for (const command of ["init --initial-branch=main", "add --all", "commit -m Base"])
    await run("git", command.split(" "), options);
  await writeFiles(options.cwd, generateRelease("app-0", "1.0.1"));
  const time = async (program: string, args: readonly string[]) => {
    const begin = performance.now();
    const { stdout } = await run(program, args, options);
    const elapsed = performance.now() - begin;
    if (!stdout.includes(NEW_IMAGE) || /app-[1-9]\d*-web/.test(stdout))
      throw new Error(`${program} ${args.join(" ")} did not report exactly the change:\n${stdout}`);
    return elapsed;
  };
  const values: number[] = [];
  const others: number[] = [];
  // The first round only fills the page cache.
  for (let round = 0; round <= runs; round += 1) {
    await rm(join(folder, "charts"), { recursive: true, force: true });
    const own = await time(process.execPath, [
      join(installation, "bin/castle.js"),
      "diff",
      "HEAD",
      "-o",
      "json",
    ]);
    const other = await time("flux-local", ["diff", "hr", "--all-namespaces", "--path", "cluster"]);
    if (round === 0) continue;
    values.push(own);
    others.push(other);
    tell(
      `${round} of ${runs}: ${count} releases: castle ${own.toFixed(0)} ms, flux-local ${other.toFixed(0)} ms`,
    );
  }
  const against = { commit: `flux-local ${FLUX_LOCAL}`, values: others };
  return { what: `one of ${count} releases`, unit: "ms", values, against, wanted: "at most 0.5" };
}

async function writeFiles(root: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, path)), { recursive: true });
    await writeFile(join(root, path), text);
  }
}
