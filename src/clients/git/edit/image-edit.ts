import { isDeepStrictEqual } from "node:util";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { type ImagePlace, type PlaceRule, placeText, type Span } from "./image-place.ts";
import { findImagePlaces } from "./image-places.ts";
import { findDecidingPlaces } from "./kustomize-images.ts";
import { parseYamlText, type YamlText } from "./yaml-text.ts";

export interface YamlFile {
  readonly path: string;
  readonly bytes: Uint8Array;
}

export interface WantedImage {
  /** The image's name for people, without tag. */
  readonly name: string;
  /** The gitops.path that limited the search, for the error. */
  readonly folder?: string | undefined;
  /** Whether a name in a manifest refers to this image. */
  readonly isOurs: (name: string, place: ImagePlace) => boolean;
}

export interface Release {
  /** Empty for an image that is named only by its digest. */
  readonly tag: string;
  /** sha256:… */
  readonly digest: string;
}

/**
 * The one place where these files name the image.
 * @throws CastleError gitops/image-missing with the nearest candidates, gitops/image-ambiguous,
 *   gitops/image-unwritable with the rule
 */
export function findImage(files: readonly YamlFile[], wanted: WantedImage): ImagePlace {
  // Flux' ImageRepository names an image to look for its tags, and runs nothing.
  const places = files.flatMap(placesOf).filter(({ object }) => object?.kind !== IMAGE_REPOSITORY);
  const ours = places.filter((place) => wanted.isOurs(place.name, place));
  // A Kustomization or a chart may add the tag, so a place without one counts only if there is no other.
  const tagged = ours.filter(({ tag, digest }) => tag !== undefined || digest !== undefined);
  const matches = findDecidingPlaces(tagged.length > 0 ? tagged : ours, files);
  const bound = matches.find(({ rule }) => rule !== undefined);
  if (bound?.rule !== undefined) throw imageUnwritableError(bound, bound.rule);
  const [match, ...others] = matches;
  if (match === undefined) throw imageMissingError(wanted, places);
  if (others.length === 0) return match;
  throw new CastleError("gitops/image-ambiguous", {
    message: [
      `${matches.length} places reference the image ${wanted.name}; expected exactly one:`,
      ...matches.map(line),
    ].join("\n"),
    hint: "set gitops.path to the folder of one of them, or remove the image from the others",
    details: { image: wanted.name, places: matches.map(placeText) },
  });
}

const IMAGE_REPOSITORY = "ImageRepository";

/**
 * Where Flux is configured to look for new tags of the image. Without a mark on the line that runs it, that has no
 * effect.
 */
export function findWatchedPlaces(
  files: readonly YamlFile[],
  { isOurs }: WantedImage,
): readonly ImagePlace[] {
  return files
    .filter(({ bytes }) => Buffer.from(bytes).includes(IMAGE_REPOSITORY))
    .flatMap(placesOf)
    .filter((place) => place.object?.kind === IMAGE_REPOSITORY && isOurs(place.name, place));
}

/**
 * Refuses a line that Flux's image automation also writes, because that would soon replace the release.
 * @throws CastleError gitops/image-automated
 */
export function assertNotAutomated(place: ImagePlace): void {
  if (place.policy === undefined) return;
  throw new CastleError("gitops/image-automated", {
    message: describeAutomation(place),
    hint: `remove the comment {"$imagepolicy": …} from ${place.file}:${place.line}, then commit and push; or, to let Flux update that line: castle publish --push-only`,
    details: { file: place.file, line: place.line, policy: place.policy },
  });
}

export function describeAutomation(place: ImagePlace): string {
  return `${placeText(place)} is marked for the Flux image policy ${place.policy ?? ""}: Flux would replace this release with the policy's latest tag`;
}

/**
 * The file with the place's release replaced: no other byte changes, and the YAML says the same everywhere else.
 * @throws CastleError gitops/image-unwritable
 */
export function writeImage(
  file: YamlFile,
  place: ImagePlace,
  release: Release,
  name = place.name,
): Uint8Array {
  const before = parseYamlText(file.path, file.bytes);
  if (before === undefined) throw imageUnwritableError(place, "not-yaml");
  let text = before.text;
  // From the end, so that the earlier offsets stay valid.
  for (const { holds, start, end } of place.spans.toSorted((one, other) => other.start - one.start)) {
    text = text.slice(0, start) + spanText(holds, name, release) + text.slice(end);
  }
  const bytes = Buffer.from(text);
  const after = parseYamlText(file.path, bytes);
  if (after === undefined || !isOtherwiseEqual(before, after, place))
    throw imageUnwritableError(place, "not-yaml");
  return bytes;
}

/** Whether the place already has the release's digest, and its tag if it has room for one. */
export function showsRelease({ tag, digest, spans }: ImagePlace, release: Release): boolean {
  const hasTag = spans.some(({ holds }) => holds !== "digest");
  return digest === release.digest && (!hasTag || (tag ?? "") === release.tag);
}

function placesOf({ path, bytes }: YamlFile): readonly ImagePlace[] {
  const text = parseYamlText(path, bytes);
  return text === undefined ? [] : findImagePlaces(text);
}

function spanText(holds: Span["holds"], name: string, { tag, digest }: Release): string {
  const reference = tag === "" ? `${name}@${digest}` : `${name}:${tag}@${digest}`;
  return { reference, "tag-and-digest": `${tag}@${digest}`, tag, digest }[holds];
}

/** Guards against a bug in castle: the documents must be equal except for the replaced values. */
function isOtherwiseEqual(before: YamlText, after: YamlText, place: ImagePlace): boolean {
  const old = new Set(place.spans.map(({ start, end }) => before.text.slice(start, end)));
  let changed = 0;
  const same = (one: unknown, other: unknown): boolean => {
    if (typeof one === "object" && one !== null && typeof other === "object" && other !== null) {
      const [left, right] = [Object.entries(one), Object.entries(other)];
      return (
        left.length === right.length &&
        left.every(([key, value], index) => right[index]?.[0] === key && same(value, right[index]?.[1]))
      );
    }
    if (isDeepStrictEqual(one, other)) return true;
    changed += 1;
    return old.has(String(one).trimEnd()) && typeof other === "string";
  };
  return (
    after.documents.every(({ errors }) => errors.length === 0) &&
    same(toPlainData(before), toPlainData(after)) &&
    changed <= place.spans.length
  );
}

function toPlainData({ documents }: YamlText): unknown[] {
  return documents.map((document): unknown => document.toJS({ maxAliasCount: -1 }));
}

function line(place: ImagePlace): string {
  return `  ${placeText(place)}`;
}

/** How many places a message shows. */
const MAX_SHOWN_PLACES = 5;

function imageMissingError({ name: image, folder }: WantedImage, places: readonly ImagePlace[]): CastleError {
  const nearest = places
    .toSorted((one, other) => countSharedWords(other.name, image) - countSharedWords(one.name, image))
    .slice(0, MAX_SHOWN_PLACES);
  return new CastleError("gitops/image-missing", {
    message: [
      `No manifest ${folder === undefined ? "" : `below ${folder} (gitops.path) `}references the image ${image}${nearest.length === 0 ? " or any other image" : "; closest matches:"}`,
      ...nearest.map(line),
    ].join("\n"),
    hint: `${folder === undefined ? "" : "if the manifest is in another folder, set gitops.path to that; otherwise "}commit a manifest that runs this image to the GitOps repository, or correct the site's image`,
    details: { image, nearest: nearest.map(placeText) },
  });
}

/** How many words two names share; the last ones say most. */
function countSharedWords(one: string, other: string): number {
  const words = new Set(one.toLowerCase().split(/[^a-z0-9]+/));
  const shared = other.toLowerCase().split(/[^a-z0-9]+/);
  return shared.reduce((sum, word, index) => sum + (words.has(word) ? 2 ** index : 0), 0);
}

const RULE_REASONS: Readonly<Record<PlaceRule, string>> = {
  alias: "it is a YAML alias",
  anchor: "it has or is inside a YAML anchor, so the edit would also apply elsewhere",
  "duplicate-key": "the document has a duplicate key",
  "multi-line": "its value spans multiple lines",
  "not-yaml": "the document is not valid YAML",
  sops: "the file is encrypted with SOPS, and an edit would break its checksum",
  tagged: "it has an explicit YAML tag",
  template: "the value is a template",
};

function imageUnwritableError(place: ImagePlace, rule: PlaceRule): CastleError {
  return new CastleError("gitops/image-unwritable", {
    message: `${placeText(place)} cannot be written (rule ${rule}): ${RULE_REASONS[rule]}`,
    hint: "specify the image as a literal value in a plain manifest, or in a Kustomization's images",
    details: { file: place.file, line: place.line, rule },
  });
}
