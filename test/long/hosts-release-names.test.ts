import { basename } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { findUpstream } from "../../src/parts/upstream.ts";
import { versions } from "../../src/support/versions.ts";
import { fetchModule } from "../fixtures/mirrored-parts.ts";
import { partsStore } from "../fixtures/parts.ts";

/** The release configuration is in the pinned sources of each program. */
async function openSources(group: string, module: string) {
  return (await fetchModule(group, module)).readFiles();
}

const talos = await openSources("talos", "github.com/siderolabs/talos");
const kubernetes = await openSources("kubernetes", "k8s.io/kubernetes");
const hugo = await openSources("hugo", "github.com/gohugoio/hugo");
const provider = await openSources("proxmox-provider", "github.com/bpg/terraform-provider-proxmox");
const runc = await openSources("runc", "github.com/opencontainers/runc");

function fillTemplate(template: string, values: Record<string, string>): string {
  return template.replaceAll(/\{\{ \.(\w+)[^}]*\}\}/g, (whole, name: string) => values[name] ?? whole);
}

describe.each([
  ["darwin", "arm64"],
  ["darwin", "amd64"],
  ["linux", "arm64"],
  ["linux", "amd64"],
] as const)("the downloads for %s/%s are in the release configuration of", (os, architecture) => {
  function findRelease(name: string) {
    const release = findUpstream(partsStore.part(name), { os, architecture });
    if (release?.kind !== "file") throw new Error(`${name} is not a release file`);
    return { ...release, file: basename(release.url), list: basename(release.checksums) };
  }

  test("Talos", () => {
    const { file, list } = findRelease("talosctl");
    expect(talos(".github/workflows/ci.yaml")).toMatch(new RegExp(`sha256sum .* ${file} .*> ${list}\n`));
  });

  test("Kubernetes", () => {
    const platforms = /KUBE_SUPPORTED_CLIENT_PLATFORMS=\(([^)]*)/.exec(kubernetes("hack/lib/golang.sh"));
    const platform = /\/bin\/(.+)\/kubectl$/.exec(findRelease("kubectl").url)?.[1];
    expect(platform).toBe(`${os}/${architecture}`);
    expect(platforms?.[1]?.split(/\s+/)).toContain(platform);
  });

  test("Hugo", () => {
    const { project, definitions, builds, archive_settings } = parse(hugo("hugoreleaser.yaml"));
    const goarch = os === "darwin" ? "universal" : architecture;
    const extended = builds.flatMap((build: { path: string; os: unknown[] }) =>
      build.path.endsWith("/extended") ? build.os : [],
    );
    const archs = expect.arrayContaining([expect.objectContaining({ goarch })]);
    expect(extended).toContainEqual(expect.objectContaining({ goos: os, archs }));
    const values = { Project: project, Tag: versions.hugo.slice(1), Goos: os, Goarch: goarch };
    const { extension } = (os === "darwin" ? definitions.archive_type_macos : archive_settings).type;
    expect(findRelease("hugo").file).toBe(
      `${fillTemplate(definitions.name_template_extended, values)}${extension}`,
    );
  });

  test("the Proxmox provider", () => {
    const name = "terraform-provider-proxmox";
    const { builds, archives, checksum } = parse(provider(".goreleaser.yaml"));
    const values = {
      ProjectName: name,
      Version: versions.proxmoxProvider.slice(1),
      Os: os,
      Arch: architecture,
    };
    expect([...builds[0].goos, ...builds[0].goarch]).toEqual(expect.arrayContaining([os, architecture]));
    expect(findRelease(name)).toMatchObject({
      file: `${fillTemplate(archives[0].name_template, values)}.${archives[0].formats[0]}`,
      list: fillTemplate(checksum.name_template, values),
      program: fillTemplate(builds[0].binary, values),
    });
  });

  test("runc", () => {
    expect(runc("Makefile")).toMatch(new RegExp(`RELEASE_ARGS := .*-a ${architecture} `));
    expect(runc("script/release_build.sh")).toMatch(
      /\$project\.\$arch"[^]*hashcmd:-sha256sum[^]*\$project\.\$hashcmd"/,
    );
    expect(findRelease("runc")).toMatchObject({ file: `runc.${architecture}`, list: "runc.sha256sum" });
  });
});
