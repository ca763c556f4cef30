import type { ImageRecipe } from "../clients/registry/recipe.ts";
import { versions } from "../support/versions.ts";
import { NODE_IMAGE, PROVISIONER_IMAGE, RESTIC_IMAGE } from "../manifests/platform/storage/images.ts";
import { busyboxBase, resticBase } from "./debian-base.ts";
import { goProgram } from "./go-program.ts";
import { HOST_NODE_LIBRARIES } from "./host-node.ts";
import { imagePart } from "./image-part.ts";
import { leafPart, type PartRecipe } from "./part.ts";

/** The official images are based on Alpine, whose BusyBox has all of these. */
const BUSYBOX_LINKS = Object.fromEntries(
  `awk base64 basename cat chgrp chmod chown cmp cp cut date dd df diff dirname du echo env false find grep gzip head id
  kill ln ls mkdir mkfifo mktemp mv nc printf ps readlink realpath rm rmdir sed seq sh sha256sum sleep sort stat sync tail
  tar tee test timeout touch tr true truncate uniq wc wget xargs`
    .split(/\s+/)
    .map((name) => [`usr/bin/${name}`, "busybox"]),
);

function describeImage(image: string, recipe: Omit<ImageRecipe, "repository" | "tags" | "base">): PartRecipe {
  const [repository = "", ...tags] = image.split(":");
  return imagePart({ ...recipe, repository, tags, base: false }, "storage");
}

/** The parts for data disks and scheduled backups, in dependency order. */
export const storageCatalogue: readonly PartRecipe[] = [
  goProgram({
    name: "restic",
    version: versions.restic,
    purpose: "Backs up and restores volumes",
    set: "storage",
    wanted: true,
    source: { group: "restic", package: "github.com/restic/restic/cmd/restic" },
  }),
  goProgram({
    name: "local-path-provisioner",
    version: versions.localPathProvisioner,
    purpose: "Creates volumes on the data disks",
    set: "storage",
    source: {
      group: "local-path-provisioner",
      package: "github.com/rancher/local-path-provisioner",
      ldflags: `-X main.VERSION=${versions.localPathProvisioner}`,
    },
  }),
  {
    name: "nodejs",
    version: "1",
    purpose: "A copy of the Node.js that runs castle, for castle's code in the cluster",
    ...leafPart("storage"),
    source: { kind: "host-node" },
  },
  describeImage(RESTIC_IMAGE, {
    name: "image-restic",
    tree: { debian: resticBase, links: BUSYBOX_LINKS },
    programs: { "/usr/bin/restic": "restic" },
    entrypoint: ["/usr/bin/restic"],
  }),
  describeImage(PROVISIONER_IMAGE, {
    name: "image-local-path-provisioner",
    programs: { "/usr/bin/local-path-provisioner": "local-path-provisioner" },
    entrypoint: [],
    command: ["/usr/bin/local-path-provisioner"],
  }),
  describeImage(NODE_IMAGE, {
    name: "image-nodejs",
    tree: { debian: busyboxBase, files: "nodejs", links: BUSYBOX_LINKS },
    programs: {},
    entrypoint: [],
    command: ["node"],
    environment: { LD_LIBRARY_PATH: HOST_NODE_LIBRARIES },
  }),
];
