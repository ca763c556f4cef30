import { z } from "zod";
import { OPTIONAL_CONTROLLERS } from "./castle.ts";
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
      return "its https:// or ssh:// address: Flux does not support the git:// protocol";
    return `the address of a Git repository${address.includes("@") ? " without a username or password" : ""}, such as https://git.lan/cluster.git`;
  },
);

export const gitopsSection = section({
  repository: repository.describe(
    "The repository that Flux follows. For a private one over HTTPS, castle reads USER:TOKEN once from CASTLE_GIT_TOKEN and saves it in the secret store; over SSH it creates a deploy key and prints the public key. Lab default: one on the lab's own Git server.",
  ),
  branch: text(
    /^(?![-/.])(?!.*(?:\.\.|\/\/|@\{))[^\s~^:?*[\\]+(?<![/.])$/,
    "the name of a branch, such as main",
  ).describe("The branch that Flux follows. Default: main."),
  ca: rootCertificates.describe(
    "The root certificate of the private CA that signed the certificate of the repository's HTTPS server. Default: public CAs.",
  ),
  path: relativePath.describe("The folder for this cluster's manifests. Default: clusters/NAME."),
  apps: z
    .array(relativePath, { error: "a list of folders in the repository, such as [kubernetes/apps]" })
    .max(100, { error: "a list of at most 100 folders" })
    .describe(
      "Your existing Flux trees, relative to the root of the repository; Flux applies each after the platform. The entry `PATH/apps/*`, where PATH is the value of `path`, makes each folder there an application. Default: only that entry.",
    ),
  components: z
    .array(z.enum(OPTIONAL_CONTROLLERS, { error: `one of ${OPTIONAL_CONTROLLERS.join(", ")}` }), {
      error: "a list of Flux controllers, such as [notification-controller]",
    })
    .describe(
      "Flux controllers to install in addition to the source, kustomize and Helm controllers. Default: none.",
    ),
}).partial();
