import type { FindingBody, Rule, DoctorInput } from "../rule.ts";
import {
  type ContainerMount,
  containsPath,
  listContainerMounts,
} from "../../../manifests/read/objects/container-mounts.ts";
import { findDatabaseFolder, formatEngineVersion } from "../../../manifests/read/objects/database-engines.ts";
import {
  selectMap,
  selectString,
  selectStrings,
  selectValues,
} from "../../../manifests/read/objects/fields.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { isVariable } from "../../../manifests/read/objects/variables.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";
import { splitReference } from "../../../clients/registry/image-name.ts";

/** The official images, from any mirror, and those that are built on them. Others have their own folders. */
const OFFICIAL =
  /(?:^|^(?:index\.)?docker\.io\/|(?:^|\/)library\/)(?:postgres|mysql|mariadb|mongo)$|(?:^|\/)(?:postgis\/postgis|pgvector\/pgvector|immich-app\/postgres)$/;
const BITNAMI = /(?:^|\/)bitnami(?:legacy)?\/(?:postgresql|mysql|mariadb|mongodb)$/;
const SERVER = /^(?:-|(?:postgres|mysqld|mariadbd|mongod)$)/;
/** Options and variables with which the files may be anywhere. */
const FOLDER_OPTION = /^-[Dfh]|data.directory|config(?:.file)?(?:=|$)|defaults-(?:extra-)?file/;
const FOLDER_VARIABLE = /(?:DATA|VOLUME)_?DIR$|EXTRA_FLAGS$/;
const CONFIG_PATH = /\.(?:cnf|conf)$|\/conf(?:\.d)?$|^\/etc\/(?:my|mongo|postgres)/;
const OTHER_PURPOSE = /backup|dump|archive|wal|init|import|export|restore|log|te?mp|run|conf|cert|script/i;

export const databaseVolume: Rule = {
  id: "database-volume",
  title: "A database keeps its files outside its volume",
  requiredKinds: ["Deployment", "StatefulSet"],
  diagnose: (input) =>
    input.manifests.flatMap((workload) =>
      listContainerMounts(workload).flatMap(({ container, mounts }) =>
        checkFolder(input, workload, container, mounts),
      ),
    ),
};

function checkFolder(
  input: DoctorInput,
  workload: Manifest,
  container: unknown,
  mounts: readonly ContainerMount[],
): readonly FindingBody[] {
  if (!hasKnownFolder(input, workload, container, mounts)) return [];
  const found = findMisplacedVolume(container, mounts);
  if (found === undefined) return [];
  const { database, mount, rightPath, isHidden } = found;
  const volume = `${mount.claim === undefined ? "the volume" : `the claim ${mount.claim}`} at ${mount.path}`;
  const takesVariable = database.engine.name === "PostgreSQL" && !isHidden;
  // A running server, or one with an older image under the same tag, may be in service.
  const isCertain = input.at === undefined && database.major !== Infinity && !isHidden;
  return [
    {
      severity: isCertain ? "critical" : "warning",
      object: objectName(workload),
      message: `${formatEngineVersion(database)} keeps its files in ${database.path}, ${isHidden ? "where a temporary volume of the image hides" : "outside"} ${volume}`,
      evidence: [
        `${workload.origin}: image ${selectString(container, "image")}, mountPath ${mount.path}`,
        "the server does not start, or it loses its data with the container",
      ],
      fix: `if the server is running, dump its databases first. Then mount the volume at ${rightPath}${takesVariable ? ", or set PGDATA to a folder in the volume" : ""}`,
      command: editCommand(input, workload),
    },
  ];
}

/** The mount that is meant for the database's files, but does not get them. */
function findMisplacedVolume(container: unknown, mounts: readonly ContainerMount[]) {
  const database = findDatabaseFolder(container);
  const image = selectString(container, "image") ?? "";
  const usual = findDatabaseFolder({ image })?.path;
  if (database === undefined || usual === undefined) return undefined;
  const { path } = database;
  const isOfficial = !image.includes("bitnami");
  const expected = usual.replace(isOfficial ? /\/\w+\/docker$/ : /\/data\b.*/, "");
  const holder = mounts.find((mount) => containsPath(mount.path, path));
  // containerd mounts a temporary folder at an image's VOLUME, unless the pod has a mount at exactly that path.
  const isHidden =
    isOfficial &&
    holder !== undefined &&
    containsPath(expected, path) &&
    !containsPath(expected, holder.path);
  if (holder !== undefined && !isHidden) return undefined;
  const mount = (holder ? [holder] : mounts).find(
    (one) => isPersistent(one) && !one.isReadOnly && !OTHER_PURPOSE.test(one.path),
  );
  return mount && { database, mount, isHidden, rightPath: containsPath(expected, path) ? expected : path };
}

function isPersistent({ claim, volume }: ContainerMount): boolean {
  return (
    claim !== undefined || ["hostPath", "nfs", "iscsi"].some((type) => selectValues(volume, type).length > 0)
  );
}

/** Whether the container starts the image's server, and nothing that the doctor cannot read may move its files. */
function hasKnownFolder(
  input: DoctorInput,
  { namespace }: Manifest,
  container: unknown,
  mounts: readonly ContainerMount[],
): boolean {
  const { name: repository } = splitReference(selectString(container, "image") ?? "");
  if (!OFFICIAL.test(repository) && !BITNAMI.test(repository)) return false;
  const args = selectStrings(container, "args");
  const imported = selectValues(container, "envFrom").map((source) => listImported(input, namespace, source));
  return (
    selectValues(container, "command").length === 0 &&
    SERVER.test(args[0] ?? "-") &&
    !args.some((argument) => FOLDER_OPTION.test(argument)) &&
    !selectStrings(container, "env.name").some((name) => FOLDER_VARIABLE.test(name)) &&
    imported.every((names) => names?.every((name) => name !== "PGDATA" && !FOLDER_VARIABLE.test(name))) &&
    !mounts.some(({ path }) => CONFIG_PATH.test(path) || isVariable(path))
  );
}

/** The variables of an `envFrom` entry. Undefined if they are unknown. */
function listImported({ manifests }: DoctorInput, namespace: string, source: unknown) {
  const secret = selectString(source, "secretRef.name");
  const [kind, name] =
    secret === undefined ? ["ConfigMap", selectString(source, "configMapRef.name")] : ["Secret", secret];
  const found = manifests.find(
    (one) => one.kind === kind && one.namespace === namespace && one.name === name,
  );
  const keys = Object.keys({ ...selectMap(found?.body, "data"), ...selectMap(found?.body, "stringData") });
  return keys.length === 0 ? undefined : keys.map((key) => `${selectString(source, "prefix") ?? ""}${key}`);
}
