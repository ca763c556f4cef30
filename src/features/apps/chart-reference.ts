import { posix } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";

export interface ChartReference {
  /** `local`: a folder of the GitOps repository. */
  readonly kind: "oci" | "helm" | "git" | "local";
  readonly url: string;
  /** Its name in a Helm repository, or its folder in Git. */
  readonly chart: string;
  /** In Git: a tag, a branch or a commit. */
  readonly version: string | undefined;
}

const HOST = String.raw`[a-zA-Z\d][-a-zA-Z\d.]*(?::\d{1,5})?`;
const PATH = String.raw`(?:/[-\w.~%]+)`;
const VERSION = String.raw`(?<version>\w[-\w.+/]*)`;
const FORMS = [
  ["oci", `(?<url>oci://${HOST}${PATH}+)(?:[:@]${VERSION})?`],
  ["git", String.raw`(?<url>https?://${HOST}${PATH}+)(?:/(?<chart>${PATH}+)/?|(?<=\.git))(?:@${VERSION})?`],
  ["helm", String.raw`(?<url>https?://${HOST}${PATH}*)/(?<chart>[-\w.]+)(?<!\.tgz|\.yaml)(?:@${VERSION})?`],
  ["local", String.raw`\.(?<chart>${PATH}+)/?`],
] as const;
const MAX_LENGTH = 500;

/** @throws CastleError command/usage */
export function parseChartReference(text: string): ChartReference {
  for (const [kind, form] of text.length > MAX_LENGTH ? [] : FORMS) {
    const groups = new RegExp(`^${form}$`).exec(text)?.groups;
    if (groups === undefined || text.split("/").includes("..")) continue;
    const { url = "", chart = "/", version } = groups;
    return { kind, url, chart: kind === "helm" ? chart : `.${posix.normalize(chart)}`, version };
  }
  // Without the text, which may contain a password.
  throw new CastleError("command/usage", {
    message: /:\/\/[^/]*@/.test(text)
      ? "--chart must not contain credentials, because it is written to Git"
      : "--chart is not a valid chart reference",
    hint: "use oci://HOST/PATH[:VERSION], https://REPOSITORY/CHART[@VERSION], https://HOST/REPOSITORY.git//FOLDER[@REF], or ./FOLDER of the GitOps repository",
  });
}
