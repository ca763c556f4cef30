import { spawnSync } from "node:child_process";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { isMovingTag } from "../../clients/registry/moving-tag.ts";
import { renderServerConfiguration } from "./pack/server-configuration.ts";
import { LAYOUT, type SiteLock } from "../../formats/site-lock.ts";
import { DOCKERFILE_MARK, renderDockerfile, renderDockerignore, writeDockerFiles } from "./dockerfile.ts";

const base = `docker.io/library/nginx@sha256:${"a".repeat(64)}`;
const hugo: SiteLock = { layout: LAYOUT, base, build: { kind: "hugo" }, hugo: "0.165.0" };
const folder: SiteLock = { layout: LAYOUT, base, build: { kind: "none", output: "." } };
const command: SiteLock = {
  layout: LAYOUT,
  base,
  build: { kind: "command", command: ["npm", "run", "it's built"], output: "dist" },
};

describe("the Dockerfile of a site", () => {
  it.each([
    ["hugo", hugo],
    ["folder", folder],
    ["command", command],
  ])("of kind %s is reproducible, and matches the golden file", async (name, lock) => {
    const text = renderDockerfile({ lock, basePort: 80 });
    expect(renderDockerfile({ lock: structuredClone(lock), basePort: 80 })).toBe(text);
    // The nginx configuration is the same for all kinds.
    const own = name === "folder" ? text : text.replace(/^ARG RELEASE\n[^]*?\n\n(?=# Stage 2)/m, "");
    await expect(own).toMatchFileSnapshot(`golden/${name}.Dockerfile`);
    await expect(renderDockerignore(lock)).toMatchFileSnapshot(`golden/${name}.dockerignore`);
  });

  it("pins the base by its digest and the builder by its version", () => {
    const lines = renderDockerfile({ lock: hugo, basePort: 80 }).split("\n");
    expect(lines).toContain(`ARG BASE=${base}`);
    expect(lines).toContain("ARG BUILDER=docker.io/hugomods/hugo:0.165.0");
    for (const lock of [hugo, folder, command]) {
      const builder =
        /^ARG BUILDER=.*:(.*)$/m.exec(renderDockerfile({ lock, basePort: 80 }))?.[1] ?? "latest";
      expect(isMovingTag(builder)).toBe(false);
    }
  });

  it("listens on the lock's ports, and builds with Node.js if a shell runs npm", () => {
    const build = {
      kind: "command",
      command: ["sh", "-c", "npm ci && npm run build"],
      output: "dist",
    } as const;
    const text = renderDockerfile({ lock: { ...command, build, ports: [3000] }, basePort: 8080 });
    expect(text).toMatch(/BUILDER=docker.io\/library\/node:[^]*'listen 3000;'[^]*EXPOSE 8080 3000\n/);
  });

  it("lets Hugo fetch from the hosts that the lock names", () => {
    const text = renderDockerfile({ lock: { ...hugo, remote: ["fonts.lan"] }, basePort: 80 });
    expect(text).toMatch(/^ENV .* HUGO_SECURITY_HTTP_URLS='[^'\\]*fonts\[\.\]lan[^'\\]*'$/m);
  });

  it("leaves compiler and source in the first stage", () => {
    const [, last = ""] = renderDockerfile({ lock: hugo, basePort: 80, architecture: "arm64" }).split(
      "# Stage 2",
    );
    expect(last.match(/^(?:FROM|COPY|RUN|ADD|EXPOSE) .*$/gm)).toEqual([
      "FROM --platform=linux/arm64 ${BASE}",
      "COPY --from=builder /site/ /",
      "EXPOSE 8080 80",
    ]);
  });

  it("generates the same nginx configuration as castle's own image, byte for byte", () => {
    const release = "blog-0123456789ab";
    const text = renderDockerfile({ lock: folder, basePort: 80 }).replaceAll("\\\n", "\n");
    for (const [path, wanted] of Object.entries(renderServerConfiguration({ release, ports: [8080, 80] }))) {
      const script = new RegExp(
        `RUN mkdir -p \\S+ && (printf (?:(?!\\nRUN)[\\s\\S])*?) > /site/${path}\\n`,
      ).exec(text)?.[1];
      // As a shell reads the joined lines.
      const joined = (script ?? "").replaceAll("\n", " ");
      const result = spawnSync("sh", ["-c", joined], { env: { PATH: "/usr/bin:/bin", RELEASE: release } });
      expect(result.stdout.toString()).toBe(wanted);
    }
  });
});

const texts = {
  Dockerfile: `# ${DOCKERFILE_MARK} for Docker\nFROM a\n`,
  ".dockerignore": `# ${DOCKERFILE_MARK}.\n.git\n`,
};
let site: string;

beforeEach(async () => {
  site = await mkdtemp(join(tmpdir(), "castle-dockerfile-"));
});
afterEach(() => rm(site, { recursive: true, force: true }));

it("is written over the files that an earlier castle version generated", async () => {
  await writeFile(join(site, "Dockerfile"), `# ${DOCKERFILE_MARK} of last year\nFROM b\n`);
  expect((await writeDockerFiles(site, texts)).map(({ changed }) => changed)).toEqual([true, true]);
  expect(await readFile(join(site, "Dockerfile"), "utf8")).toBe(texts.Dockerfile);
  expect((await writeDockerFiles(site, texts)).map(({ changed }) => changed)).toEqual([false, false]);
});

it.each([
  ["a Dockerfile", "Dockerfile", "FROM nginx:1.29\nCOPY . /usr/share/nginx/html\n"],
  ["one that quotes castle's", "Dockerfile", `FROM nginx:1.29\n# as in "${DOCKERFILE_MARK}"\n`],
  ["an empty one", "Dockerfile", ""],
  ["a list of what Docker leaves out", ".dockerignore", "node_modules\n"],
])("is not written if the user has their own file: %s", async (_what, name, text) => {
  await writeFile(join(site, name), text);
  await expect(writeDockerFiles(site, texts)).rejects.toMatchObject({ code: "build/dockerfile-exists" });
  expect(await readdir(site)).toEqual([name]);
  expect(await readFile(join(site, name), "utf8")).toBe(text);
});

it("is not written if a folder has that name", async () => {
  await mkdir(join(site, "Dockerfile"));
  await expect(writeDockerFiles(site, texts)).rejects.toThrow(/not overwritten/);
  expect(await readdir(site)).toEqual(["Dockerfile"]);
});
