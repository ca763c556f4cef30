import { describe, expect, it } from "vitest";
import { parseCastle } from "../../test/fixtures/proxmox-spec.ts";
import { parseSpec } from "./parse.ts";
import { warnings } from "./warnings.ts";

const LAB = "castle: home\nhypervisor: lab\n";
const STORAGE = "storage: { size: 10GiB, datastore: fast }\n";
const listDisks = (text: string) => parseCastle(`${LAB}${text}`).nodes.map(({ storage }) => storage);
const schedule = (cron: string) => `backup: { to: "s3://backups", schedule: "${cron}" }`;

function listProblems(text: string): readonly string[] {
  const parsed = parseSpec(`${LAB}${text}`, "castle.yaml");
  return "problems" in parsed ? parsed.problems.map(({ message }) => message) : [];
}

describe("storage", () => {
  it("is for the nodes with workloads, and pools and overrides may differ", () => {
    const nodes = `nodes:
  controlPlanes: { count: 1 }
  pools: { db: { names: [a, b], storage: { size: 1TiB } } }
  overrides: { home-worker-2: { storage: off }, b: { storage: { size: 2GiB, datastore: slow } } }`;
    expect(listDisks(`${STORAGE}${nodes}`)).toEqual([
      undefined,
      { size: 10, datastore: "fast" },
      undefined,
      { size: 1024, datastore: "fast" },
      { size: 2, datastore: "slow" },
    ]);
  });

  it("includes control planes that a patch makes schedulable", () => {
    expect(
      listDisks(`${STORAGE}talos: { patches: [{ cluster: { allowSchedulingOnControlPlanes: true } }] }`),
    ).not.toContain(undefined);
  });

  it("warns of a user volume that could take the data disk", () => {
    const patch =
      '{ apiVersion: v1alpha1, kind: UserVolumeConfig, name: a, provisioning: { diskSelector: { match: "!system_disk" } } }';
    const ids = warnings(parseCastle(`${LAB}${STORAGE}talos: { patches: [${patch}] }`)).map(({ id }) => id);
    expect(ids).toContain("volume-takes-data-disk");
  });
});

it.each([
  `${STORAGE}disks: { encryption: { key: static } }`,
  `${STORAGE}disks: { encryption: { key: nodeID, state: true } }`,
  schedule("*/15 0-6,22 ? JAN-mar sun"),
  schedule("@daily"),
])("accepts %s", (text) => {
  expect(listProblems(text)).toEqual([]);
});

it.each([
  ["storage: { size: 1500MiB }", "whole GiB"],
  ["nodes: { workers: { storage: { size: 100GB } } }", "probably 100GiB"],
  [`${STORAGE}nodes: { workers: { storage: off } }`, "no node gets a data disk"],
  [`${STORAGE}disks: { encryption: { key: nodeID } }`, "tied to a machine"],
  [`${STORAGE}talos: { version: v1.9.5 }\nkubernetes: { version: v1.32.0 }`, "Talos 1.10"],
  [`${STORAGE}kubernetes: { version: v1.29.0 }\ntalos: { version: v1.11.5 }`, "Kubernetes 1.30"],
  ['backup: { schedule: "0 3 * * *" }', "needs S3"],
  [schedule("0 3 * *"), "five fields"],
  [schedule("0 24 * * *"), "the hour"],
  [schedule("*/0 * * * *"), "the minute"],
  [schedule("0 3 * * 7"), "the day of the week"],
])("refuses %s", (text, message) => {
  expect(listProblems(text)).toEqual([expect.stringContaining(message)]);
});

it.each([
  ["v1.10.0", ["talos-loses-mounts", "talos-refuses-schedule"]],
  ["v1.10.5", []],
  ["v1.12.4", ["talos-loses-mounts"]],
  ["v1.12.10", []],
  ["v1.13.2", ["talos-loses-mounts"]],
])("knows the defects of Talos %s", (version, expected) => {
  const castle = parseCastle(`${LAB}${STORAGE}${schedule("@daily")}`);
  const ids = warnings({ ...castle, talos: { ...castle.talos, version } }).map(({ id }) => id);
  expect(ids.filter((id) => id.startsWith("talos-"))).toEqual(expected);
});
