import { existsSync, readdirSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { execa } from "execa";
import { expect, onTestFinished, test } from "vitest";
import { RESTIC_IMAGE } from "../../src/manifests/platform/storage/images.ts";
import { readCodeBlocks } from "../fixtures/manual.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const pages = readdirSync(join(root, "docs"), { encoding: "utf8", recursive: true })
  .filter((file) => file.endsWith(".md"))
  .map((file) => `docs/${file}`)
  .concat("README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md");
const read = (page: string) => readFileSync(join(root, page), "utf8");

/** Without blocks of code, whose brackets are no links. */
const prose = (page: string) => read(page).replaceAll(/^```[\s\S]*?^```$/gm, "");

/** As GitHub makes them: small letters, hyphens for spaces, no punctuation. */
const toAnchor = (heading: string) =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");
const anchors = (page: string) =>
  [...prose(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = ""]) => toAnchor(heading));
const isBroken = ({ target, anchor }: { target: string; anchor: string | undefined }) =>
  !existsSync(join(root, target)) || (anchor !== undefined && !anchors(target).includes(anchor));

/** Every link of a page to a file or heading of this repository, as the page writes it and as a path from the root. */
const linksOf = (page: string) =>
  [...prose(page).matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, link = ""]) => link)
    .filter((link) => !/^[a-z]+:/.test(link))
    .map((link) => {
      const [path = "", anchor] = link.split("#");
      return { link, target: path === "" ? page : join(dirname(page), path), anchor };
    });

test.each(pages)("the links in %s are valid", (page) => {
  expect(linksOf(page).filter(isBroken)).toEqual([]);
});

test("every page and heading that a message or a comment names exists", () => {
  const files = ["src", "dashboard", "scripts", "examples"].flatMap((folder) =>
    readdirSync(join(root, folder), { encoding: "utf8", recursive: true })
      .filter((file) => /(?<!\.test)\.(?:tsx?|js|sh)$|castle\.yaml$/.test(file))
      .map((file) => `${folder}/${file}`),
  );
  // A heading is named as `"Free space" in docs/PAGE.md`, or as `docs/PAGE.md#free-space`.
  const named = files.flatMap((file) =>
    Array.from(
      read(file).matchAll(/(?:"([^"\n]+)" in )?(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g),
      ([, heading, target = "", anchor]) => ({
        file,
        target,
        anchor: heading === undefined ? anchor : toAnchor(heading),
      }),
    ),
  );
  expect(named.filter(({ anchor }) => anchor !== undefined).length).toBeGreaterThan(15);
  expect(named.filter(isBroken)).toEqual([]);
});

test("the index links to every page under docs, directly or through the list of decisions", () => {
  const linked = ["docs/README.md", "docs/concepts/decisions/README.md"].flatMap((page) =>
    linksOf(page).map(({ target }) => target),
  );
  expect(linked.length).toBeGreaterThan(10);
  expect(pages.filter((page) => /^docs\/(?!README)/.test(page) && !linked.includes(page))).toEqual([]);
});

test.each(pages)("the source files that %s names exist", (page) => {
  const named = [...prose(page).matchAll(/`((?:src|test|bench|scripts|examples)\/[^`*\s]+)`/g)].map(
    ([, path = ""]) => path,
  );
  // `npm start` makes this one.
  const missing = named.filter((path) => path !== "examples/blog-src" && !existsSync(join(root, path)));
  expect(missing).toEqual([]);
});

test("the tour works with only Node.js and Git, prints what it shows, and creates nothing", async () => {
  const tour = "tutorials/tour";
  const home = await mkdtemp(join(tmpdir(), "castle-tour-"));
  onTestFinished(() => rm(home, { recursive: true }));
  const script = readCodeBlocks(tour, "sh")
    .flatMap((block) => block.split(/(?<!&&)\n/))
    .map((line) => `${line}\necho "exit $?"\n`);
  // The mirror refuses every download, as a machine without a network does.
  const env = { HOME: home, TMPDIR: home, PATH: process.env["PATH"], CASTLE_MIRROR: "http://127.0.0.1:1" };
  const { stdout } = await execa("bash", ["-O", "expand_aliases"], {
    cwd: root,
    input: `${script.join("")}git status --short --ignored`,
    env,
    extendEnv: false,
  });

  expect(stdout.match(/(?<=^exit )\d+$/gm)?.join(" ")).toBe("0 0 0 3 3 0 3");
  expect(stdout).toMatch(/its selector matches no pod[^]*^1 finding/m);
  const excerpts = readCodeBlocks(tour, "text").flatMap((block) => block.split("\n…\n"));
  expect(excerpts.length).toBeGreaterThan(3);
  expect(excerpts.filter((excerpt) => !stdout.includes(excerpt))).toEqual([]);
  expect(stdout).toMatch(/exit 3\n D clusters\/home\/photos.yaml$/);
});

test("the lab tutorial runs an image that a lab has without internet access", () => {
  expect(read("docs/tutorials/lab.md")).toContain(`image: ${RESTIC_IMAGE}\n`);
});

test("docs/tasks/troubleshooting.md links to every section of another page that fixes a problem", () => {
  const linked = new Set(
    linksOf("docs/tasks/troubleshooting.md").map(({ target, anchor }) => `${target}#${anchor}`),
  );
  const sections = pages
    .filter((page) => /^docs\/\w+\/(?!troubleshooting|commands)[^/]+$/.test(page))
    .flatMap((page) => anchors(page).map((anchor) => `${page}#${anchor}`))
    .filter((section) => /#(troubleshoot|fix-|repair-|recover-|resolve-|resume-)/.test(section));
  expect(sections.length).toBeGreaterThan(10);
  expect(sections.filter((section) => !linked.has(section))).toEqual([]);
});
