import { type Statement, statementOf } from '../../compile/template.ts'
import { actualName, type Flavor, type Layout } from '../../core/index.ts'
import { quoted, type Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'

/** A process checks the schema of a source before it uses that source, if its last check is older than this. */
export const SCHEMA_CHECK_MS = 1_000
/** From this age a check runs beside the statements, so that a busy process never waits for one. */
const EARLY_CHECK_MS = 800

/** `xmin` changes with each change of a column. */
const POSTGRES = `select md5(string_agg(concat_ws('.', attrelid, attnum, xmin), ',' order by attrelid, attnum)) from pg_attribute
  where attrelid = any (array(select to_regclass(name) from unnest($1::text[]) name)) and attnum > 0`
const MYSQL = `select table_name, column_name, column_type, collation_name, column_default, extra, column_comment
  from information_schema.columns where table_schema = database() and table_name in`

/** By engine, the statement whose result changes with the columns of these tables. */
const FINGERPRINTS: Readonly<Record<Flavor, (tables: readonly string[]) => Statement>> = {
  postgres: (tables) =>
    statementOf(
      POSTGRES,
      tables.map((table) => quoted('postgres', table)),
    ),
  mysql: (tables) =>
    statementOf(`${MYSQL} (${tables.map(() => '?')}) order by table_name, ordinal_position`, ...tables),
  sqlite: () => statementOf('select schema_version from pragma_schema_version'),
}

/** Notices changes of the configured tables, whoever makes them, with one query for each source and second while it is in use. */
export class SchemaWatch {
  readonly #cluster: Cluster
  readonly #layout: Layout
  readonly #onChange: (source: number) => Promise<void>
  readonly #fingerprints: string[] = []
  readonly #checkedAtMs: number[] = []
  readonly #checks: (Promise<void> | undefined)[] = []

  constructor(cluster: Cluster, layout: Layout, onChange: (source: number) => Promise<void>) {
    this.#cluster = cluster
    this.#onChange = onChange
    this.#layout = layout
  }

  /** Returns a promise if the caller must wait for a check. */
  check(source: number): Promise<void> | undefined {
    const ageMs = performance.now() - (this.#checkedAtMs[source] ?? -Infinity)
    if (ageMs < EARLY_CHECK_MS) return undefined

    if (!this.#checks[source]) {
      this.#checks[source] = this.checkNow(source).finally(() => {
        this.#checks[source] = undefined
      })
      // A failure that lasts reaches the caller who waits for a later check.
      this.#checks[source].catch(() => {})
    }
    return ageMs < SCHEMA_CHECK_MS ? undefined : this.#checks[source]
  }

  async checkNow(source: number): Promise<void> {
    const tables = watchedTablesIn(this.#layout, source)
    const startMs = performance.now()

    if (tables.length > 0) {
      const fingerprint = await this.#cluster.sources[source]!.check((session) =>
        fingerprintOf(session, tables),
      )
      if (fingerprint !== this.#fingerprints[source]) await this.#onChange(source)
      this.#fingerprints[source] = fingerprint
    }
    this.#checkedAtMs[source] = startMs
  }
}

/** The first and the last actual table of each table in a source: a change begins with the one and ends with the other. */
function watchedTablesIn(layout: Layout, source: number): string[] {
  return [...layout.tables.values()].flatMap((table) =>
    layout
      .shardsOf(table)
      .filter((shard) => shard.source === source)
      .filter((_, at, own) => at === 0 || at === own.length - 1)
      .map((shard) => actualName(table.name, shard)),
  )
}

async function fingerprintOf(session: Session, tables: readonly string[]): Promise<string> {
  const statement = FINGERPRINTS[session.engine.name as Flavor](tables)
  return (await session.query(statement)).rows.join('\n')
}
