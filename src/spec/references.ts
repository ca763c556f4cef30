import { posix } from "node:path";
import type { Secret } from "../support/secret.ts";
import type { Draft } from "./draft.ts";
import { formatPath, type Path } from "./problem.ts";
import { readYamlDocuments, type YamlDocument } from "./yaml-documents.ts";

export interface ReferencedFile {
  /** As on disk. */
  readonly bytes: Uint8Array;
  /** Decoded and decrypted. */
  readonly text: Secret;
  /** Whether SOPS encrypted it. Its values must then stay out of output and Git. */
  readonly encrypted: boolean;
  /** Why it could not be decrypted. It is left out then, which is enough for commands that configure nothing. */
  readonly locked?: UnreadableFile & { readonly isMissing?: true };
  /** A value that `castle up` saves in the secret store. */
  readonly isFromEnvironment?: true;
  /** A value that only the alert settings use. The nodes can be checked and configured without it. */
  readonly isForAlerts?: true;
  /** For a value from the environment, the one in the backup that is being restored. */
  readonly backedUp?: Secret | undefined;
  /** Only in the entry of `provideLiterals`. */
  readonly literals?: Literals;
}

/** A string of a patch with placeholders or their escapes, as it is written. */
export interface Template {
  /** A hash of the text and of the keys above it. The secret store contains these. */
  readonly id: string;
  readonly text: Secret;
}

export interface Literals {
  /** The templates that stay as they are written, because the nodes got them before castle replaced placeholders. */
  readonly ids: readonly string[];
  /** The templates, literal or not, whose nodes could not be read. */
  readonly assumed: readonly string[];
  /** Not even the secret store could be read, so the cluster may not exist. */
  readonly lacksStore?: boolean;
}

export interface UnreadableFile {
  /** The end of a sentence about the file, such as "does not exist". */
  readonly problem: string;
  readonly hint: string;
}

/** The files that castle.yaml names with "@path", by their paths from its folder, and its values by their placeholders. */
export type SpecFiles = ReadonlyMap<string, ReferencedFile | UnreadableFile>;

export const NOT_READ: UnreadableFile = { problem: "was not read", hint: "run the command again" };

export interface ReferencedText {
  readonly name: string;
  readonly text: string;
  readonly encrypted: boolean;
}

/** A file or a value that this path needs. Undefined: it is locked, or the draft has a problem now. */
export function readNeeded(draft: Draft, path: Path, name: string): ReferencedText | undefined {
  const file = draft.openFile(name) ?? NOT_READ;
  if ("locked" in file) return undefined;
  if (!("problem" in file)) return { name, text: file.text.reveal(), encrypted: file.encrypted };
  draft.problem(path, {
    message: `${formatPath(path)} needs ${name}, which ${file.problem}`,
    hint: file.hint,
  });
  return undefined;
}

/** The file of a reference at this path of castle.yaml; see `readNeeded`. */
export function readReference(draft: Draft, path: Path, reference: string): ReferencedText | undefined {
  return readNeeded(draft, path, posix.normalize(reference.slice(1).trim().replaceAll("\\", "/")));
}

interface ReferencedDocuments {
  readonly name: string;
  readonly encrypted: boolean;
  /** Without the empty ones. */
  readonly documents: readonly YamlDocument[];
}

/**
 * The YAML or JSON documents of the file that is named at this path.
 * @param reader whose rules for unquoted values apply; Helm has those of Kubernetes
 * @returns undefined if there is no "@path" there, if the file is locked, or if the draft has a problem now
 */
export function readReferencedDocuments(
  draft: Draft,
  path: Path,
  reader: "talos" | "kubernetes" = "kubernetes",
): ReferencedDocuments | undefined {
  const reference = draft.text(path);
  const file = reference?.startsWith("@") ? readReference(draft, path, reference) : undefined;
  if (file === undefined) return undefined;
  const read = readYamlDocuments(file.text, reader);
  if ("documents" in read) return { name: file.name, encrypted: file.encrypted, documents: read.documents };
  draft.problemIn(file.name, path, read);
  return undefined;
}
