import type { EngineName } from './engine-rules.ts'
import { rulesOf } from './rules-by-engine.ts'

/** The tables in which this module keeps its state. `TEXT` stands for text of any length. */
const COLUMNS = {
  fenbu_layout: 'slot integer primary key, layout TEXT not null',
  fenbu_ddl: 'seq bigint primary key, state varchar(16) not null, entry TEXT not null',
  fenbu_step: 'step varchar(190) primary key, state varchar(64) not null',
} as const

export type OwnTable = keyof typeof COLUMNS

export const OWN_TABLES = Object.keys(COLUMNS) as readonly OwnTable[]

/** The tables of each source of a sharded database, by engine, for `fenbu schema`. */
export const DAL_TABLES: Readonly<Record<string, readonly { name: string; create: readonly string[] }[]>> =
  Object.fromEntries(
    (['postgres', 'mysql', 'sqlite'] as const).map((engine) => [
      engine,
      OWN_TABLES.map((name) => ({ name, create: [createOwnTableSql(engine, name)] })),
    ]),
  )

export function createOwnTableSql(engine: EngineName, table: OwnTable): string {
  const columns = COLUMNS[table].replaceAll('TEXT', rulesOf(engine).longTextType)
  return `create table if not exists ${table} (${columns})`
}
