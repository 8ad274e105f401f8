// Finds the programs that would fail, or give another result, on shards. No catalog says which tables their code uses, so this
// looks for names after the keywords that precede a table. It misses a name that follows a comma or is computed.
import { mapSql } from '../../../../platform/base/index.ts'
import { actualName, type Flavor, type Layout, type Table } from '../../../core/index.ts'
import type { Session } from '../../../engines/session.ts'
import { textRows } from './engine.ts'
import { PLAIN_ENGINES } from './plain-engines.ts'
import { tablesOf } from './plain-sources.ts'
import { type Program, readPrograms } from './programs.ts'

export interface ProgramFinding {
  readonly message: string
  readonly sql?: string
  /** The program's own statements use a table that they cannot use on shards. Any other finding may be harmless. */
  readonly isCertain: boolean
  /** On several sources, writes succeed and leave wrong data. */
  readonly isHazard: boolean
}

interface Surroundings {
  readonly flavor: Flavor
  readonly layout: Layout
  /** The schema of the source. */
  readonly schema: string
  /** The tables of the database by their names in lower case, which are qualified for those of another schema. */
  readonly tables: ReadonlyMap<string, Table>
  readonly routines: readonly Program[]
  /** The sharded tables have yet to get their suffixes. */
  readonly isAdoption: boolean
}

const SCHEMA: Readonly<Record<Flavor, string>> = {
  postgres: 'select current_schema()',
  mysql: 'select database()',
  sqlite: `select 'main'`,
}

const WRITE = String.raw`(?:insert(?:\s+ignore)?|replace|merge)\s+into|update|delete\s+from|truncate(?:\s+table)?`
const NAME = String.raw`[\p{L}\p{N}_$]+`
const USE = new RegExp(
  String.raw`\b(?:(${WRITE})|from|join|using)\s+(?:only\s+)?(?:(${NAME})\.)?(${NAME})`,
  'gu',
)
const CALL = new RegExp(String.raw`\bcall\s+(${NAME})|(${NAME})\s*\(`, 'gu')
/** The clock, random values and counters. `moddatetime` is PostgreSQL's trigger function in C for a time of change. */
const VOLATILE =
  /\b(?:current_(?:timestamp|date|time)|localtime(?:stamp)?|utc_(?:timestamp|date|time)|moddatetime|next\s+value)\b|\b(?:now|(?:clock|statement|transaction|unix)_timestamp|timeofday|sysdate|curdate|curtime|rand|random\w*|gen_random_\w+|uuid(?:_short|_generate_v[14]\w*|v[47])?|nextval|txid_current|pg_current_xact_id)(?=\s*\()|'now'/

const REMEDY = 'drop it, and do its work in the application'

export async function checkPrograms(
  session: Session,
  layout: Layout,
  command: 'adopt' | 'rebalance',
): Promise<ProgramFinding[]> {
  const programs = await readPrograms(session)
  if (programs.length === 0) return []

  const flavor = session.engine.name as Flavor
  const engine = PLAIN_ENGINES[flavor]
  const others = engine.otherTablesSql ? await textRows(session, engine.otherTablesSql) : []
  const names = [
    ...(await tablesOf(engine, session)),
    ...others.map(([, name = '']) => name.replaceAll('"', '')),
  ]
  const around: Surroundings = {
    flavor,
    layout,
    schema: String(await session.scalar(SCHEMA[flavor])),
    tables: new Map(names.map((name) => [name.toLowerCase(), logicalTableOf(layout, name)])),
    routines: programs.filter(({ kind }) => kind === 'routine'),
    isAdoption: command === 'adopt',
  }
  return programs.flatMap((program) => findingsOf(program, around))
}

/** The logical table of a name in the catalog, with or without a suffix. */
export function logicalTableOf(layout: Layout, name: string): Table {
  const isNamed = (table: Table): boolean =>
    table.name === name || layout.shardsOf(table).some((shard) => actualName(table.name, shard) === name)
  return [...layout.tables.values()].find(isNamed) ?? { type: 'unsharded', name, source: 0 }
}

function findingsOf(program: Program, around: Surroundings): ProgramFinding[] {
  const { kind, name, table, dropSql: sql } = program
  const own = table ? logicalTableOf(around.layout, table) : undefined
  const subject = `the ${kind} ${name}${table && ` on ${table}`}`
  const called = routinesCalledBy(program, around)

  const findings: ProgramFinding[] = []
  for (const each of [program, ...called]) {
    const actor = each === program ? subject : `${subject}, through the routine ${each.name},`
    const isCertain = each === program && kind !== 'policy'
    for (const fault of tableFaultsOf(each, own, around))
      findings.push({ message: `${actor} ${fault}; ${REMEDY}`, sql, isCertain, isHazard: kind !== 'policy' })

    const [volatile] = VOLATILE.exec(textOf(each, around)) ?? []
    if (volatile && own?.type === 'broadcast' && kind !== 'policy') {
      const message = `${actor} uses ${volatile}, which each source evaluates by itself, so the copies of the broadcast table will differ; drop it wherever it exists, and pass the value from the application`
      findings.push({ message, sql, isCertain: false, isHazard: true })
    }
  }

  // The catalog tells a rebalance which functions a rule or a policy needs. An ORM's migrations create all routines.
  const isCopied = kind === 'trigger' && own?.type !== 'unsharded' && !around.layout.isPlain
  for (const routine of isCopied ? called : []) {
    const message = `${subject} calls the routine ${routine.name}, which a rebalance does not copy; make sure that each new source has it`
    findings.push({ message, isCertain: false, isHazard: false })
  }
  return findings
}

/** `own` is the table for which the code runs. */
function tableFaultsOf(program: Program, own: Table | undefined, around: Surroundings): string[] {
  const isInEverySource = own !== undefined && own.type !== 'unsharded'

  return usesIn(program, around).flatMap(({ table, isWrite }) => {
    if (table.type === 'sharded' && around.isAdoption)
      return `uses the sharded table ${table.name}, which gets another name and is split`
    if (table.type === 'sharded' && own?.type === 'broadcast')
      return `uses the sharded table ${table.name}, whose rows differ between the sources`
    if (table.type === 'broadcast' && isWrite && own?.type !== 'broadcast')
      return `writes the broadcast table ${table.name}, and would change only one copy`
    // Each source of a plain layout has every table.
    if (table.type === 'unsharded' && isInEverySource && !around.layout.isPlain)
      return `uses ${table.name}, which only the first source has`
    return []
  })
}

/** Includes those that are called through others. */
function routinesCalledBy(program: Program, around: Surroundings): Program[] {
  const reached = new Set([program])
  for (const caller of reached) {
    const names = [...textOf(caller, around).matchAll(CALL)].map(([, procedure, name]) => procedure ?? name)
    for (const routine of around.routines)
      if (names.includes(routine.name.toLowerCase())) reached.add(routine)
  }
  return [...reached].slice(1)
}

function usesIn(program: Program, around: Surroundings): { table: Table; isWrite: boolean }[] {
  return [...textOf(program, around).matchAll(USE)].flatMap(([, write, qualifier, name = '']) => {
    const isOwnSchema = qualifier === undefined || qualifier === around.schema.toLowerCase()
    const table = around.tables.get(isOwnSchema ? name : `${qualifier}.${name}`)
    return table ? [{ table, isWrite: write !== undefined }] : []
  })
}

/** The code in lower case, without comments and the quotes of names. Strings stay, because they may hold dynamic SQL. */
function textOf({ code }: Program, { flavor }: Surroundings): string {
  const withoutComments = mapSql(code, flavor, (span, kind) => (kind === 'comment' ? ' ' : span))
  return withoutComments.replace(/["`]/g, '').toLowerCase()
}
