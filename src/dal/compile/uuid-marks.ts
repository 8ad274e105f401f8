// MySQL and SQLite store a `uuid` column as text. A mark on the column says that its values are converted to lower case.
import type * as K from 'kysely'
import { mapSql, sqlSpans } from '../../platform/base/index.ts'
import {
  ast,
  type EngineName,
  MYSQL_UUID_COMMENT,
  type Node,
  rulesOf,
  SQLITE_UUID_TYPE,
} from '../core/index.ts'
import { compileMysql } from './compilers.ts'

const { is, raw, literal } = ast

/** True for the definition of a `uuid` column that is not generated. */
export function isUuidDefinition(node: Node): node is K.ColumnDefinitionNode {
  if (!is(node, 'ColumnDefinitionNode') || node.generated) return false
  return is(node.dataType, 'DataTypeNode') && node.dataType.dataType === 'uuid'
}

/** The statement with the mark on each `uuid` column that it defines. For engines without a type for UUIDs. */
export function withUuidMarks(engine: EngineName, root: Node): Node {
  const { uuidMark } = rulesOf(engine)
  return ast.transformed(root, (node) => {
    if (!isUuidDefinition(node)) return node
    return uuidMark === 'comment' ? withComment(node) : { ...node, dataType: raw([SQLITE_UUID_TYPE]) }
  })
}

function withComment(column: K.ColumnDefinitionNode): K.ColumnDefinitionNode {
  const { frontModifiers = [], endModifiers = [] } = column
  const textOf = (modifier: Node): string => compileMysql(raw`${modifier}`).sql
  const text = [...frontModifiers, ...endModifiers].map(textOf).join(' ')

  // Raw SQL declares a generated column with `as (…)`, and no attribute may precede that.
  const code = mapSql(text, 'mysql', (span, kind) => (kind === 'code' ? span : ' '))
  if (/\bas\s*\(/i.test(code)) return column

  if (closingQuoteOfComment(text) === undefined)
    return { ...column, frontModifiers: [raw`comment ${literal(MYSQL_UUID_COMMENT)}`, ...frontModifiers] }

  // A column has only one comment, so the mark is appended to that of the application.
  const marked = (modifier: Node): Node => {
    const sql = textOf(modifier)
    const at = closingQuoteOfComment(sql)
    return at === undefined ? modifier : raw([`${sql.slice(0, at)}; ${MYSQL_UUID_COMMENT}${sql.slice(at)}`])
  }
  return { ...column, frontModifiers: frontModifiers.map(marked), endModifiers: endModifiers.map(marked) }
}

/** The position of the last quote of `comment '…'` among the attributes of a column. Undefined if there is no comment. */
function closingQuoteOfComment(attributes: string): number | undefined {
  let followsKeyword = false
  for (const { kind, start, end, isClosed } of sqlSpans(attributes, 'mysql')) {
    if (followsKeyword && kind === 'string' && isClosed) return end - 1
    followsKeyword = kind === 'code' && /\bcomment\s*$/i.test(attributes.slice(start, end))
  }
  return undefined
}
