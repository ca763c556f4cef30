import { versions } from "../../../support/versions.ts";

/** Has restic and BusyBox. Its entrypoint is restic. */
export const RESTIC_IMAGE = `docker.io/restic/restic:${versions.restic.slice(1)}`;

/** Has the program local-path-provisioner, and no shell. */
export const PROVISIONER_IMAGE = `docker.io/rancher/local-path-provisioner:${versions.localPathProvisioner}`;

/** Runs castle's own code in the cluster. Has Node.js and BusyBox. */
export const NODE_IMAGE = `docker.io/library/node:${versions.nodeImage}`;
