import { z } from "zod";
import { appShape } from "../../cluster/platform/apps/app.ts";
import { alertDocuments } from "./alerts.ts";

/** JSON documents for the platform, and parts of others. */

const revision = z.string().meta({ description: "BRANCH@sha1:COMMIT, applied by Flux" });

export const siteStatus = z.object({
  name: z.string(),
  host: z.string(),
  url: z.string(),
  certificate: z.enum(["pending", "valid", "failed", "none"]),
});

export const platformRaised = z.object({
  revision,
  ingress: z.string().optional().meta({ description: "The address of the sites" }),
  sites: z.array(z.object({ name: z.string(), host: z.string(), url: z.string().optional() })),
});

export const platformPlan = z.object({
  changes: z.array(z.object({ path: z.string(), change: z.enum(["written", "removed"]) })),
  edits: z.array(z.object({ path: z.string(), change: z.enum(["edited", "added", "removed"]) })).meta({
    description: "Files in castle's folder that were changed manually; castle up stops because of them",
  }),
  diff: z.string(),
  stoppedAlerts: z
    .array(z.string())
    .optional()
    .meta({ description: "The alert settings that the repository has and castle.yaml lacks" }),
  previous: z
    .object({ path: z.string(), moves: z.boolean(), ownerUnknown: z.literal(true).optional() })
    .optional()
    .meta({
      description:
        "The gitops.path that the repository has for this cluster, and whether its folders move to the new one. With ownerUnknown, it may be another cluster's",
    }),
});

export const platformStatus = z.object({
  healthy: z.boolean(),
  revision: z
    .string()
    .optional()
    .meta({ description: "The revision that Flux fetched last, BRANCH@sha1:COMMIT" }),
  source: z.string().meta({ description: "The message from Flux about the repository" }),
  components: z.array(
    z.object({
      name: z.string(),
      ready: z.boolean(),
      applying: z
        .boolean()
        .meta({ description: "Flux is applying a new revision; the cluster stays healthy" }),
      revision: z.string().optional(),
      message: z.string(),
    }),
  ),
  ingress: z.object({ wanted: z.string().optional(), address: z.string().optional() }),
  sites: z.array(siteStatus),
  applications: z.array(appShape).optional().meta({ description: "Not included in `healthy`" }),
});

const issuedCertificate = {
  secret: z.string().meta({ description: "namespace/name" }),
  state: z.enum(["pending", "valid", "failed"]),
  issuer: z.string().optional(),
  notAfter: z.string().optional(),
  daysLeft: z.int().optional(),
  message: z.string().optional().meta({ description: "The reason for the wait" }),
  error: z
    .string()
    .optional()
    .meta({ description: "The error of the last order, including its challenge's error" }),
  nextTry: z.string().optional(),
};

export const platformDocuments = {
  ...alertDocuments,
  CastleCertificates: z
    .object({
      castle: z.string(),
      certificates: z.array(z.object({ site: z.string(), host: z.string(), ...issuedCertificate })),
      own: z
        .array(z.object({ hosts: z.array(z.string()), ...issuedCertificate }))
        .meta({ description: "Certificates that other workloads requested from cert-manager" }),
    })
    .meta({ description: "castle certs; exit code 3 if one failed" }),
  SiteOpened: z
    .object({
      site: z.string(),
      host: z.string(),
      url: z.url().meta({ description: "The address for a browser on this machine" }),
    })
    .meta({ description: "castle open" }),
  Reconciled: z
    .object({
      castle: z.string(),
      revision,
      components: z.array(z.string()).meta({
        description:
          "The Kustomizations of the components and applications that the push affects; they are at this revision",
      }),
      unconcerned: z
        .array(z.string())
        .meta({ description: "The components that it does not affect; they stay at an earlier revision" }),
      applied: z
        .array(z.string())
        .meta({ description: "The components that Flux applied now, reverting any drift" }),
      suspended: z
        .array(z.string())
        .meta({ description: "The components that were not applied because they are suspended" }),
      removed: z
        .array(z.string())
        .meta({ description: "The Kustomizations of the applications that were removed" }),
      warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
      milliseconds: z.int().min(0).meta({ description: "Milliseconds" }),
    })
    .meta({ description: "castle reconcile" }),
} as const;
