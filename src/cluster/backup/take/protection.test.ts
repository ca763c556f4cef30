import { expect, it } from "vitest";
import { describeWeakening } from "./protection.ts";

const s3 = { endpoint: "https://nas", region: "here", accessKey: "KEY-1111", secretKey: "hidden" };
const before = { place: "s3://backups", s3, retention: { count: 14 }, recipient: "age1" };

it.each([
  [{}, []],
  [{ retention: { count: 20, days: 3 } }, []],
  [{ retention: {} }, []],
  [{ retention: { days: 30 } }, ["keep backups for 30 days instead of the last 14 backups"]],
  [
    { place: "s3://old" },
    ["send scheduled backups to s3://old at https://nas instead of s3://backups at https://nas"],
  ],
  [{ s3: { ...s3, accessKey: "KEY-2222" } }, ["give the cluster the S3 key …2222 instead of …1111"]],
])("the change %j requires confirmation of %j", (change, expected) => {
  expect(describeWeakening(before, { ...before, ...change })).toEqual(expected);
});

it.each([
  [undefined, ["backup.ping"], []],
  [["backup.ping"], ["backup.ping", "backup.metrics"], []],
  [["backup.ping", "backup.metrics"], ["backup.ping"], ["stop the alerts of backup.metrics"]],
  [["backup.ping", "backup.metrics"], undefined, ["stop the alerts of backup.ping and backup.metrics"]],
])("a change of the alerts from %j to %j requires confirmation of %j", (from, to, expected) => {
  expect(describeWeakening({ ...before, alerts: from }, { ...before, alerts: to })).toEqual(expected);
});

it("needs no confirmation when Alertmanager takes over a receiver from the Job", () => {
  const keys = ["monitoring.receivers.ntfy"];
  expect(describeWeakening({ ...before, alerts: keys }, { ...before, alertmanagerKeys: keys })).toEqual([]);
});
