import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreMissingFile } from "../../support/errors/failure.ts";
import { resolveSiteBase } from "./build-release.ts";
import { remoteUrls } from "./build/hugo-settings.ts";
import { HOST_FILES, REPOSITORY_FILES, VISIBLE_IGNORED_FILES } from "./build/output-rules.ts";
import type { Delivery } from "./delivery/delivery.ts";
import { assertSupportedLayout } from "./lock/site-lock.ts";
import { LOCK_FILE, parseSiteLock, type SiteLock } from "../../formats/site-lock.ts";
import { type Architecture, CASTLE_BASE_IMAGE, readBaseImage } from "../../clients/registry/base-image.ts";
import { FIRST_TIME, TIME_SPAN } from "../../clients/registry/site-image.ts";
import { SMALLEST_COMPRESSED, TEXT_ENDINGS } from "./pack/served-file.ts";
import { listPorts, renderServerConfiguration, SITE_ROOT } from "./pack/server-configuration.ts";
import type { PublishHost } from "./publish-site.ts";
import { quoteAlways } from "../../support/quote.ts";
import type { WrittenFile } from "./documents.ts";

interface DockerfileOptions {
  readonly lock: SiteLock;
  /** Port of the base image's own nginx. */
  readonly basePort: number;
  /** Of the base image; amd64 by default. The pages are built on the builder's own platform. */
  readonly architecture?: Architecture;
}

/** First line of castle's files for Docker. Files without it belong to the user. */
export const DOCKERFILE_MARK = "Made by castle publish --dockerfile";

/** Placeholder for the release's tag. */
const RELEASE = "@RELEASE@";
const STAGE = "/site";

/**
 * A Dockerfile for buildah and Docker: one stage builds the pages, the other serves them. The image has the same files
 * as castle's own; compressed copies have the same content.
 */
export function renderDockerfile({ lock, basePort, architecture = "amd64" }: DockerfileOptions): string {
  const ports = listPorts(basePort, lock);
  return `# ${DOCKERFILE_MARK} for use with buildah or Docker; castle publish needs neither.
#   docker build --build-arg RELEASE=SITE-$(git rev-parse --short=12 HEAD) \\
#     --build-arg COMMITTED=$(TZ=UTC git log -1 --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd) .
ARG BUILDER=${chooseBuilderImage(lock)}
ARG BASE=${lock.base}

# Stage 1: build the pages and the nginx configuration.
FROM \${BUILDER} AS builder
USER 0
ENV TZ=UTC LC_ALL=C LANG=C CI=true GOPROXY=off HUGO_SECURITY_HTTP_URLS=${lock.remote === undefined ? "none" : quoteAlways(remoteUrls(lock.remote))}
WORKDIR /src
COPY . .
ARG COMMITTED
${renderBuildStep(lock)}
# Remove settings for other hosts, hidden files and desktop metadata.
RUN cd ${STAGE}/${SITE_ROOT} && rm -f ${HOST_FILES.join(" ")} && find . -mindepth 1 \\( -name '.*' ! -name .well-known ${VISIBLE_IGNORED_FILES.map((name) => `-o -iname ${name}`).join(" ")} \\) \\
      -prune -exec rm -rf {} +
RUN chmod -R u=rwX,go=rX ${STAGE}
# Derive modification times from the content: nginx computes its ETag from time and size, and an edit may keep the size.
RUN cd ${STAGE}/${SITE_ROOT} && find . -type f | while read -r file; do \\
      hash=$(sha256sum "$file" | cut -c 1-8) && \\
      touch -d "@$((${FIRST_TIME} + 0x$hash % ${TIME_SPAN}))" "$file" || exit 1; \\
    done
# Compressed once here instead of at every request.
RUN cd ${STAGE}/${SITE_ROOT} && find . -type f -size +${SMALLEST_COMPRESSED - 1}c \\( ${TEXT_ENDINGS.map((ending) => `-iname '*.${ending}'`).join(" -o ")} \\) | \\
    while read -r file; do \\
      [ -e "$file.gz" ] || { gzip -9nc "$file" > "$file.gz" && touch -r "$file" "$file.gz"; } || exit 1; \\
    done
ARG RELEASE
${Object.entries(renderServerConfiguration({ release: RELEASE, ports }))
  .map(([path, text]) => writeText(`${STAGE}/${path}`, text))
  .join("\n")}

# Stage 2: the server and the pages, without compiler and source.
FROM --platform=linux/${architecture} \${BASE}
COPY --from=builder ${STAGE}/ /
EXPOSE ${ports.join(" ")}
`;
}

/** The image with the site's build tools; another one with them works as well. */
function chooseBuilderImage({ build, hugo }: SiteLock): string {
  if (build.kind === "hugo") {
    // The extended edition, like castle's own Hugo: the tags with std- cannot compile Sass.
    return `docker.io/hugomods/hugo:${hugo ?? ""}`;
  }
  if (build.kind === "none") return "docker.io/library/busybox:1.36.1";
  const usesNode = /^(?:sh -c )?(?:node|npm|npx|yarn|pnpm)\b/.test(build.command.join(" "));
  return `docker.io/library/${usesNode ? "node:20.19.5-bookworm" : "buildpack-deps:bookworm"}`;
}

function renderBuildStep({ build }: SiteLock): string {
  const target = `${STAGE}/${SITE_ROOT}`;
  if (build.kind === "hugo") {
    return `RUN hugo --minify --noBuildLock --clock "$COMMITTED" --destination ${target} && \\
    find ${target} -name '*.map' -exec sed -i 's#"sourceRoot": "/src#"sourceRoot": ".#; s#"file:///src/#"./#g' {} +
# If baseURL has a path, move the site there and link to it from the root.
RUN folder=$(hugo config | tr "'" '"' | sed -nE \\
      's#^baseurl = "([a-z]+:)?//[^/"]*#baseurl = "#; s#^baseurl = "/*(.*[^/])/*"$#\\1#p') && \\
    if [ -n "$folder" ]; then \\
      mv ${target} ${STAGE}/root && mkdir -p "$(dirname "${target}/$folder")" && mv ${STAGE}/root "${target}/$folder" && \\
      ls -A "${target}/$folder" | while read -r name; do \\
        [ "$name" = "\${folder%%/*}" ] || ln -s "$folder/$name" "${target}/$name" || exit 1; \\
      done; \\
    fi`;
  }
  const copy = `mkdir -p ${target} && cp -R ${quoteAlways(`${build.output}/.`)} ${target}`;
  if (build.kind === "none") return `RUN ${copy}`;
  return `RUN SOURCE_DATE_EPOCH=$(date -d "$COMMITTED" +%s) ${build.command.map(quoteAlways).join(" ")} && ${copy}`;
}

/** With printf, because not every builder supports here-documents. */
function writeText(path: string, text: string): string {
  const lines = text.replace(/\n$/, "").split("\n").map(quoteAlways);
  const folder = path.slice(0, path.lastIndexOf("/"));
  return `RUN mkdir -p ${folder} && printf '%s\\n' \\
${lines.map((line) => `      ${line} \\`).join("\n")}
    | sed "s/${RELEASE}/\${RELEASE:?docker build --build-arg RELEASE=TAG}/" > ${path}`;
}

/** Files that Hugo leaves behind when it is run manually. */
const LEFT_BY_HUGO = [".hugo_build.lock", "public", "resources"];

/** Excludes the same files as castle publish. */
export function renderDockerignore({ build }: SiteLock): string {
  const names = [...REPOSITORY_FILES, ...(build.kind === "hugo" ? LEFT_BY_HUGO : [])];
  return `# ${DOCKERFILE_MARK}.\n${names.toSorted().join("\n")}\n`;
}

/**
 * Writes the files into a site's folder. Writes nothing if one of them exists and is not castle's.
 * @param texts by name
 * @throws CastleError build/dockerfile-exists
 */
export async function writeDockerFiles(
  folder: string,
  texts: Readonly<Record<string, string>>,
): Promise<readonly WrittenFile[]> {
  const files = await Promise.all(
    Object.entries(texts).map(async ([name, text]) => {
      const path = join(folder, name);
      // A folder or an unreadable file is never castle's.
      return {
        path,
        text,
        present: await readFile(path, "utf8")
          .catch(ignoreMissingFile)
          .catch(() => ""),
      };
    }),
  );
  const others = files.filter(({ present }) => present !== undefined && !isOwn(present));
  if (others.length > 0) throw foreignFiles(others.map(({ path }) => path));
  for (const { path, text, present } of files) if (present !== text) await writeFile(path, text);
  return files.map(({ path, text, present }) => ({ path, changed: present !== text }));
}

/** The mark elsewhere in the file is only a quotation. */
function isOwn(text: string): boolean {
  return text.split("\n", 1)[0]?.includes(DOCKERFILE_MARK) === true;
}

function foreignFiles(paths: readonly string[]): CastleError {
  return new CastleError("build/dockerfile-exists", {
    message: `${paths.join(" and ")} ${paths.length === 1 ? "was" : "were"} not generated by castle and therefore not overwritten; nothing was written`,
    hint: `castle publish works without a Dockerfile; to generate one, rename yours: mv ${paths.map((path) => `${path} ${path}.mine`).join(" && mv ")}`,
    details: { paths },
  });
}

/** Writes a Dockerfile and a .dockerignore that make the same image, into the site's folder for its author to commit. */
export async function writeDockerfile(
  host: PublishHost,
  target: Delivery,
  folder: string,
): Promise<readonly WrittenFile[]> {
  const lock = await readLockFile(folder);
  assertSupportedLayout(lock);
  const { port: basePort, document } = await readBaseImage(await resolveSiteBase(host, target, lock.base));
  // Other builders find castle's own base image where the site's first release pushed it.
  const base = lock.base.replace(`${CASTLE_BASE_IMAGE}@`, `${target.site.image}@`);
  return writeDockerFiles(folder, {
    Dockerfile: renderDockerfile({ lock: { ...lock, base }, basePort, architecture: document.architecture }),
    ".dockerignore": renderDockerignore(lock),
  });
}

async function readLockFile(folder: string): Promise<SiteLock> {
  const text = await readFile(join(folder, LOCK_FILE), "utf8").catch(() => undefined);
  const parsed = text === undefined ? undefined : parseSiteLock(text);
  if (parsed?.ok === true) return parsed.lock;
  throw new CastleError(text === undefined ? "source/lock-missing" : "source/lock-invalid", {
    message: `${folder} has no valid ${LOCK_FILE}, which defines how the image is built`,
    hint: "castle publish --lock",
  });
}
