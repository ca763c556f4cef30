/* oxlint-disable typescript/no-unsafe-type-assertion -- only these fields are read */
import { expect, it } from "vitest";
import type { KubernetesApi } from "../../../../clients/kubernetes/api.ts";
import { PersistentVolumeClaims } from "../../../../clients/kubernetes/model/storage.ts";
import type { SurveyedClaim } from "../selection.ts";
import { listDatabases } from "./base-backup.ts";

const call: KubernetesApi["call"] = () => Promise.resolve({ status: 200, body: { items: [] }, warnings: [] });

it.each([
  ["ready", []],
  ["initializing", [{ primary: undefined }]],
])(
  "copies the files of a database without pods only if its claim is not being filled: %s",
  async (status, expected) => {
    const metadata = { namespace: "db", name: "pg-1", annotations: { "cnpg.io/pvcStatus": status } };
    const request = PersistentVolumeClaims.shape.parse({ metadata, spec: {} });
    const claim = { claim: "db/pg-1", database: "db/pg", request } as SurveyedClaim;
    const found = await listDatabases({ call } as KubernetesApi, [claim], new AbortController().signal);
    expect(found).toMatchObject(expected);
  },
);
