import { posix } from "node:path";
import { selectString, selectStrings, selectValues } from "./fields.ts";
import { splitReference } from "../../../clients/registry/image-name.ts";

export interface Engine {
  readonly name: string;
  /** Matches the end of an image's repository, so that mirrors count. */
  readonly images: RegExp;
  /** Below this major version, the second number is part of it. */
  readonly twoPartsBelow?: number;
  /** An earlier minor version cannot read the files either. */
  readonly hasOneWayMinors?: true;
  /** What a newer major version does with the files. Undefined: nothing that needs preparation. */
  readonly upgrade?: "refuses" | "converts";
}

const ENGINES: readonly Engine[] = [
  {
    name: "PostgreSQL",
    images:
      /\/(postgres(ql)?(-repmgr|-\d+(-c\d+s)?)?|postgis|(cloudnative-)?(pgvector|pgvecto[-.]rs|vectorchord)|vchord-(postgres|suite)|timescaledb(-ha|-postgis)?|paradedb|pgautoupgrade|pgrouting|postgres-documentdb|spilo-\d+)$/,
    twoPartsBelow: 10,
    upgrade: "refuses",
  },
  {
    name: "MySQL",
    images: /\/(mysql(-server|\/community-server)?|percona(-server|-xtradb-cluster)?)$/,
    twoPartsBelow: 9,
    hasOneWayMinors: true,
    upgrade: "converts",
  },
  {
    name: "MariaDB",
    images: /\/mariadb(-galera)?$/,
    twoPartsBelow: 11,
    hasOneWayMinors: true,
    upgrade: "converts",
  },
  {
    name: "MongoDB",
    images: /\/(mongo|mongodb(-sharded|-(community|enterprise)-server)?|percona-server-mongodb)$/,
    twoPartsBelow: 5,
    upgrade: "converts",
  },
  { name: "Elasticsearch", images: /\/elasticsearch(-oss)?$/, hasOneWayMinors: true, upgrade: "converts" },
  { name: "OpenSearch", images: /\/opensearch$/, hasOneWayMinors: true, upgrade: "converts" },
  { name: "InfluxDB", images: /\/influxdb$/, upgrade: "refuses" },
  { name: "Meilisearch", images: /\/meilisearch$/, twoPartsBelow: Infinity, upgrade: "refuses" },
  { name: "Cassandra", images: /\/cassandra$/, upgrade: "converts" },
  { name: "CouchDB", images: /\/couchdb$/, upgrade: "converts" },
  { name: "CockroachDB", images: /\/cockroach$/, twoPartsBelow: Infinity, upgrade: "converts" },
  { name: "Neo4j", images: /\/neo4j$/, upgrade: "converts" },
  { name: "RabbitMQ", images: /\/rabbitmq$/, upgrade: "converts" },
  { name: "SQL Server", images: /\/mssql\/server$/, upgrade: "converts" },
  { name: "Redis", images: /\/redis(-stack(-server)?)?$/ },
  { name: "Valkey", images: /\/valkey$/ },
];

export interface EngineVersion {
  readonly engine: Engine;
  /** Infinity for a tag that follows the newest release. */
  readonly major: number;
  /** NaN if the tag has none. */
  readonly minor: number;
}

/** Their tags start with the version of the extension. */
const EXTENSION = /\/(pgvector|pgvecto-rs|timescaledb[-\w]*|paradedb|vchord-\w+)$/;
const NEWEST = /^(latest|lts|alpine[\d.]*|bullseye|bookworm|trixie|jammy|noble|oracle)(-|$)/;

/** Undefined if the image is no known database, or does not show its version. */
export function readEngineVersion(image: string): EngineVersion | undefined {
  const { name: repository, tag = "" } = splitReference(`/${image}`);
  const engine = ENGINES.find(({ images }) => images.test(repository));
  if (engine === undefined) return undefined;
  const match =
    /(?:^|[-_])pg-?(\d+)(?:\.(\d+))?/.exec(tag) ??
    /-(\d+)(?:-c\d+s)?$/.exec(repository) ??
    (EXTENSION.test(repository) ? null : /^(?:v|version-)?(\d{1,4})(?:\.(\d+))?(?:[-._]|$)/.exec(tag));
  if (match !== null) return { engine, major: Number(match[1]), minor: Number(match[2]) };
  const isNewest = NEWEST.test(tag) || (tag === "" && !image.includes("@"));
  return isNewest ? { engine, major: Infinity, minor: Number.NaN } : undefined;
}

/** Undefined if the second version simply goes on with the files of the first, or if the first is unknown. */
export function classifyStep(
  from: EngineVersion,
  to: EngineVersion,
): "upgrade" | "downgrade" | "switch" | undefined {
  const { engine } = to;
  if (from.engine !== engine) return from.engine.upgrade && engine.upgrade && "switch";
  if (from.major === Infinity) return undefined;
  const countsMinor =
    to.major < (engine.twoPartsBelow ?? 0) || (engine.hasOneWayMinors && to.minor < from.minor);
  const step = to.major - from.major || (countsMinor ? to.minor - from.minor : 0);
  if (step < 0) return "downgrade";
  return step > 0 ? engine.upgrade && "upgrade" : undefined;
}

export function formatEngineVersion({ engine, major, minor }: EngineVersion): string {
  if (major === Infinity) return `the newest ${engine.name}`;
  const showsMinor = minor >= 0 && (engine.hasOneWayMinors ?? major < (engine.twoPartsBelow ?? 0));
  return `${engine.name} ${major}${showsMinor ? `.${minor}` : ""}`;
}

/** In the official image, and in Bitnami's. */
const DEFAULTS = new Map(
  Object.entries({
    PostgreSQL: ["/var/lib/postgresql/data", "/bitnami/postgresql/data"],
    MySQL: ["/var/lib/mysql", "/bitnami/mysql/data"],
    MariaDB: ["/var/lib/mysql", "/bitnami/mariadb/data"],
    MongoDB: ["/data/db", "/bitnami/mongodb/data/db"],
    Elasticsearch: ["/usr/share/elasticsearch/data", "/bitnami/elasticsearch/data"],
    OpenSearch: ["/usr/share/opensearch/data", "/bitnami/opensearch/data"],
    Redis: ["/data"],
    Valkey: ["/data"],
  }),
);

/** In the folder of a PostgreSQL whose tag follows the newest release. */
export const UNKNOWN_MAJOR = "MAJOR";

/** Where a container's database keeps its files. Undefined if it has none, or the folder is unknown. */
export function findDatabaseFolder(
  container: unknown,
): (EngineVersion & { readonly path: string }) | undefined {
  const image = selectString(container, "image") ?? "";
  const version = readEngineVersion(image);
  if (version === undefined) return undefined;
  const { engine, major } = version;
  const isBitnami = image.includes("bitnami");
  const usual =
    engine.name === "PostgreSQL" && major >= 18 && !isBitnami
      ? `/var/lib/postgresql/${major === Infinity ? UNKNOWN_MAJOR : major}/docker`
      : DEFAULTS.get(engine.name)?.[isBitnami ? 1 : 0];
  const command = ["command", "args"].flatMap((key) => selectStrings(container, key)).join(" ");
  const variable = selectValues(container, "env").find((one) => selectString(one, "name") === "PGDATA");
  const path =
    /--(?:datadir|dbpath|dir)[= ](\S+)/.exec(command)?.[1] ??
    (variable ? selectString(variable, "value") : usual);
  return path === undefined || path.includes("$")
    ? undefined
    : { ...version, path: posix.resolve("/", path) };
}
