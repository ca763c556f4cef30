import { z } from "zod";
import { sha1 } from "../../../support/sha1.ts";
import type { OutputFile } from "../build/output-tree.ts";
import type { SiteLock } from "../../../formats/site-lock.ts";
import type { SourceFacts } from "../release.ts";

interface SbomFacts {
  readonly tag: string;
  readonly source: Pick<SourceFacts, "commit" | "committedAt">;
  readonly lock: SiteLock;
  readonly files: readonly OutputFile[];
}

/**
 * The content of a release as an SPDX 2.3 document: base image, generator, and every file with its hashes.
 * @see https://spdx.github.io/spdx-spec/v2.3/
 */
export function renderSbom({ tag, source, lock, files }: SbomFacts): object {
  const [repository = "", digest = ""] = lock.base.split("@");
  const purl = `pkg:oci/${repository.split("/").at(-1)}@${encodeURIComponent(digest)}?repository_url=${repository}`;
  const { hugo } = lock;
  const site = "SPDXRef-Package-site";
  return {
    spdxVersion: "SPDX-2.3",
    dataLicense: "CC0-1.0",
    SPDXID: "SPDXRef-DOCUMENT",
    name: tag,
    // A unique name that follows from commit, base image and image format.
    documentNamespace: `urn:castle:release:${tag}:${source.commit}:${digest}:${lock.layout}:${lock.hugo ?? "none"}`,
    creationInfo: { created: source.committedAt, creators: ["Tool: castle"] },
    packages: [
      {
        SPDXID: site,
        name: tag,
        versionInfo: source.commit,
        downloadLocation: "NOASSERTION",
        // Only a package with this field may contain files.
        filesAnalyzed: true,
        packageVerificationCode: { packageVerificationCodeValue: verificationCode(files) },
      },
      dependency("base", repository, digest, purl),
      ...(hugo === undefined
        ? []
        : [dependency("hugo", "hugo", hugo, `pkg:golang/github.com/gohugoio/hugo@v${hugo}`)]),
    ],
    files: files.map(({ path, sha256, sha1 }, index) => ({
      SPDXID: `SPDXRef-File-${index}`,
      fileName: `./${path}`,
      checksums: [
        { algorithm: "SHA1", checksumValue: sha1 },
        { algorithm: "SHA256", checksumValue: sha256 },
      ],
    })),
    relationships: [
      relationship("SPDXRef-DOCUMENT", "DESCRIBES", site),
      relationship(site, "DEPENDS_ON", "SPDXRef-Package-base"),
      ...(lock.hugo === undefined ? [] : [relationship("SPDXRef-Package-hugo", "BUILD_TOOL_OF", site)]),
      ...files.map((_, index) => relationship(site, "CONTAINS", `SPDXRef-File-${index}`)),
    ],
  };
}

/** The package verification code, from the files' SHA-1 (SPDX, section 7.9). */
function verificationCode(files: readonly OutputFile[]): string {
  const hashes = files.map((file) => file.sha1);
  return sha1(hashes.toSorted().join(""));
}

function dependency(id: string, name: string, versionInfo: string, referenceLocator: string): object {
  const externalRefs = [{ referenceCategory: "PACKAGE-MANAGER", referenceType: "purl", referenceLocator }];
  const SPDXID = `SPDXRef-Package-${id}`;
  return { SPDXID, name, versionInfo, downloadLocation: "NOASSERTION", filesAnalyzed: false, externalRefs };
}

function relationship(spdxElementId: string, relationshipType: string, relatedSpdxElement: string): object {
  return { spdxElementId, relationshipType, relatedSpdxElement };
}

const files = z.object({
  files: z.array(
    z.object({
      fileName: z.string(),
      checksums: z.array(z.object({ algorithm: z.string(), checksumValue: z.string() })),
    }),
  ),
});

/** The files in a release's SPDX document: path → SHA-256 in hex. @throws ZodError, SyntaxError */
export function parseSbomFiles(text: string): ReadonlyMap<string, string> {
  return new Map(
    files.parse(JSON.parse(text)).files.flatMap(({ fileName, checksums }) => {
      const sha256 = checksums.find(({ algorithm }) => algorithm === "SHA256")?.checksumValue;
      return sha256 === undefined ? [] : [[fileName.replace(/^\.?\//, ""), sha256]];
    }),
  );
}
