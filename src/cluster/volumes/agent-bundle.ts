import { readFile } from "node:fs/promises";
import { sha256 } from "../../support/sha256.ts";
import { NODE_IMAGE } from "../../manifests/platform/storage/images.ts";
import { STORAGE_NAMESPACE } from "../../manifests/platform/storage/layout.ts";
import type { KubernetesObject } from "../../clients/kubernetes/object.ts";
import { AGENT_ANNOTATION } from "../../formats/kubernetes-keys.ts";

/** For a container that needs nothing but the network. */
export const UNPRIVILEGED = {
  runAsNonRoot: true,
  runAsUser: 65_534,
  runAsGroup: 65_534,
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ["ALL"] },
  seccompProfile: { type: "RuntimeDefault" },
};

/** A bundle is gzipped JSON of file names and contents, because a ConfigMap holds at most 1 MiB. */
const LOADER = `const files = JSON.parse(zlib.gunzipSync(fs.readFileSync("/agent/bundle")));
for (const [name, text] of Object.entries(files)) {
  const file = path.join("/tmp/agent", name);
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, text);
}
import("/tmp/agent/main.mjs");`;

/** The parts of a pod that runs one of castle's bundles. */
export interface Agent {
  readonly configMap: KubernetesObject & { readonly binaryData: { readonly bundle: string } };
  /** For the pod, so that new code restarts it. */
  readonly annotations: Readonly<Record<string, string>>;
  readonly container: {
    readonly name: string;
    readonly image: string;
    readonly command: readonly string[];
    readonly securityContext: object;
    readonly volumeMounts: readonly object[];
  };
  readonly volumes: readonly object[];
}

/** What a pod needs to run src/features/backup/agent/NAME.main.ts, as scripts/bundle.js has bundled it. */
export async function loadAgent(name: string): Promise<Agent> {
  return buildAgent(name, await readFile(locateBundle(`agent-${name}.gz`)));
}

/** A file that scripts/bundle.js has written. */
export function locateBundle(name: string): URL {
  return new URL(`${import.meta.url.endsWith(".ts") ? "../../../dist" : "."}/${name}`, import.meta.url);
}

export function buildAgent(name: string, bundle: Buffer): Agent {
  const metadata = { name: `agent-${name}`, namespace: STORAGE_NAMESPACE };
  return {
    configMap: {
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata,
      binaryData: { bundle: bundle.toString("base64") },
    },
    annotations: { [AGENT_ANNOTATION]: sha256(bundle) },
    container: {
      name,
      image: NODE_IMAGE,
      command: ["node", "--eval", LOADER],
      securityContext: UNPRIVILEGED,
      volumeMounts: [
        { name: "agent", mountPath: "/agent" },
        { name: "tmp", mountPath: "/tmp" },
      ],
    },
    volumes: [
      { name: "agent", configMap: { name: metadata.name } },
      { name: "tmp", emptyDir: {} },
    ],
  };
}
