// SHOW CREATE TABLE prints in utf8mb3. So it puts `?` for an emoji in the labels of an enum or set, and on MariaDB in a
// default, where it also prints binary values as text. A temporary copy of the column gives the exact values.
import { mapSql, sqlSpans } from '../../../../platform/base/index.ts'
import { statementOf } from '../../../compile/template.ts'
import type { RawValue } from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import { runAll, textRows } from './engine.ts'

/** In a line whose quoted parts are masked: the name, the type if it has labels, the labels, and a literal default with the text before it. */
const COLUMN = /^ {2}(`+) (?:(enum|set)\(([',]*)\))?(?:([^']*? DEFAULT )('+))?/d
const SUSPECT = /[?\ufffd]/
const COPY = 'fenbu_column'

export async function createStatementOf(session: Session, table: string): Promise<string> {
  // A conversion would also destroy the emoji in expressions.
  await runAll(session, ['set @fenbu_charset = @@character_set_results, character_set_results = binary'])
  const [row] = await textRows(session, `show create table ${quoted('mysql', table)}`).finally(() =>
    runAll(session, ['set character_set_results = @fenbu_charset']),
  )
  const lines = []
  for (const line of row![1]!.split('\n')) lines.push(await repaired(session, table, line))
  return lines.join('\n')
}

async function repaired(session: Session, table: string, line: string): Promise<string> {
  const { start, column, type, labels, before, fallback } = partsOf(line)
  if (!SUSPECT.test(labels + fallback)) return line
  const strings = sqlSpans(labels, 'mysql').filter(({ kind }) => kind === 'string')
  const numbers = strings.map((_, at) => (type === 'enum' ? at + 1 : 1n << BigInt(at)))
  const rows = ['default', ...numbers].map((value, at) => `(${at}, ${value})`)
  await runAll(session, [
    `drop temporary table if exists ${COPY}`,
    `create temporary table ${COPY} (fenbu_at integer primary key) select ${column} from ${quoted('mysql', table)} limit 0`,
    `insert into ${COPY} (fenbu_at, ${column}) values ${rows.join(', ')}`,
  ])
  const stored = await session.query(statementOf(`select ${column} from ${COPY} order by fenbu_at`))
  const [exactDefault, ...exactLabels] = stored.rows.map(([value = null]) => literalOf(value))
  // The grammar allows no introducer before a label.
  const list = type ? `${type}(${exactLabels.map((label) => label.replace(/^_binary /, ''))})` : ''
  return `  ${column} ${list}${before ? before + exactDefault : ''}${line.slice(start.length)}`
}

/** The groups of `COLUMN`, and as `start` all that it matches. Each is empty if it is absent. */
function partsOf(
  line: string,
): Record<'start' | 'column' | 'type' | 'labels' | 'before' | 'fallback', string> {
  // Each character of a quoted part becomes its quote, so that the positions stay the same.
  const masked = mapSql(line, 'mysql', (span, kind) =>
    kind === 'string' || kind === 'identifier' ? span.charAt(0).repeat(span.length) : span,
  )
  const [start = '', column = '', type = '', labels = '', before = '', fallback = ''] =
    COLUMN.exec(masked)?.indices?.map((range) => range && line.slice(...range)) ?? []
  return { start, column, type, labels, before, fallback }
}

export function literalOf(value: RawValue): string {
  if (value === null) return 'null'
  if (typeof value === 'string') return `'${value.replace(/['\\]/g, '\\$&')}'`
  return `_binary x'${(value as Buffer).toString('hex')}'`
}
