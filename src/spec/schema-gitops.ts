import { rootCertificates } from "./certificate.ts";
import { section, text } from "./schema-parts.ts";

const relativePath = text(
  /^(?!\/)(?!.*(?:^|\/)\.\.(?:\/|$))[^\s]+$/,
  "a path inside the repository, such as clusters/fortress",
);

const repository = text(
  /^(?:https?:\/\/[^\s/@]+\/[^\s]+|ssh:\/\/(?:[\w.-]+@)?[^\s/@:]+(?::[0-9]{1,5})?\/[^\s]+|[\w.-]+@[\w.-]+:[^\s]+)$/,
  (input) => {
    const address = typeof input === "string" ? input : "";
    if (address.startsWith("git://"))
      return "its https:// or ssh:// address: Flux does not speak the protocol git://";
    return `the address of a Git repository${address.includes("@") ? " without a name or a password" : ""}, such as https://git.lan/tazlab-k8s.git`;
  },
);

export const gitopsSection = section({
  repository: repository
    .describe(
      "The repository that Flux follows. For a private one over HTTPS, castle reads USER:TOKEN once from CASTLE_GIT_TOKEN and keeps it in the secret store; over SSH it creates a deploy key and prints the public part. Lab default: one on the lab's own Git server.",
    )
    .optional(),
  branch: text(
    /^(?![-/.])(?!.*(?:\.\.|\/\/|@\{))[^\s~^:?*[\\]+(?<![/.])$/,
    "the name of a branch, such as main",
  )
    .describe("The branch that Flux follows. Default: main.")
    .optional(),
  ca: rootCertificates
    .describe(
      "The root of a private authority that certifies the repository's HTTPS server. Default: public authorities.",
    )
    .optional(),
  path: relativePath.describe("The folder of this castle's manifests. Default: clusters/NAME.").optional(),
});
