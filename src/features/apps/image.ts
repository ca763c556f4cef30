import { text } from "node:stream/consumers";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { type ImageName, parseImageName } from "../../clients/registry/image-name.ts";
import { platformManifest } from "../../clients/registry/image-pull.ts";
import { parseManifest } from "../../clients/registry/layout-image.ts";
import type { RegistryClient } from "../../clients/registry/registry-client.ts";
import { limitDocument } from "../../clients/registry/registry-response.ts";
import { type Report, runStep } from "../../support/journal/step.ts";
import { parseJson } from "../../support/json.ts";
import { selectPort } from "./ports.ts";

export interface Image extends ImageName {
  /** As the user wrote it. */
  readonly text: string;
  /** A tag or a digest. */
  readonly reference: string;
}

/** @throws CastleError command/usage, image/reference-invalid */
export function parseImage(text: string): Image {
  const [, name, tag = "latest", digest] =
    /^((?:[-\w.]{1,253}:\d{1,5}\/)?[-a-z\d_./]{1,255})(?::(\w[-\w.]{0,127}))?(?:@(sha256:[\da-f]{64}))?$/.exec(
      text,
    ) ?? [];
  if (name !== undefined) return { ...parseImageName(name), text, reference: digest ?? tag };
  throw new CastleError("command/usage", {
    message: "--image is not a valid image reference",
    hint: "use [REGISTRY/]NAME[:TAG][@DIGEST] in lower case, such as nginx:1.27",
  });
}

const DEFAULT_PORT = 80;
const keys = z
  .record(z.string(), z.unknown())
  .transform((record) => Object.keys(record))
  .catch([]);
const configShape = z.object({ config: z.object({ ExposedPorts: keys, Volumes: keys }) });

interface ImageSource {
  readonly registry: RegistryClient;
  readonly architecture: "amd64" | "arm64";
}

/** The port that an image exposes; 80 with a warning if that is unknown. @throws CastleError image/not-found */
export async function findImagePort(
  image: Image,
  { registry, architecture }: ImageSource,
  report: Report,
): Promise<number> {
  const assumeDefault = (why: string) => {
    report({
      type: "warning",
      message: `Assuming port ${DEFAULT_PORT}: ${why}`,
      hint: "use --port to set a different port",
    });
    return DEFAULT_PORT;
  };
  const read = async () => {
    const manifest = await platformManifest(registry, { ...image, architecture });
    const json = await registry.blob(
      image.repository,
      parseManifest(manifest.bytes).config.digest,
      (content) => text(limitDocument(content)),
    );
    const { ExposedPorts = [], Volumes = [] } = configShape.safeParse(parseJson(json)).data?.config ?? {};
    if (Volumes.length > 0) {
      report({
        type: "warning",
        message: `${image.text} stores data in ${Volumes.join(", ")}, which is lost when its container restarts`,
        hint: "mount a PersistentVolumeClaim there in deployment.yaml",
      });
    }
    const ports = ExposedPorts.flatMap((port) => /^(\d+)(?:\/tcp)?$/.exec(port)?.[1] ?? []).map(Number);
    return selectPort(ports) ?? assumeDefault(`${image.text} exposes no TCP port`);
  };
  const { port } = await runStep(report, { id: "app-image", title: `Image ${image.text}` }, async () => {
    const port = await read().catch((cause: unknown) => {
      if (!isFailure(cause)) throw cause;
      // The nodes may have a login or a route that this machine lacks.
      if (cause.code !== "image/not-found") return assumeDefault(cause.message);
      throw new CastleError(cause.code, {
        message: `The image ${image.text} was not found for linux/${architecture}`,
        hint: "check its name and tag; if only the nodes can reach it, --port skips this check",
        cause,
      });
    });
    return { port, detail: `port ${port}` };
  });
  return port;
}
