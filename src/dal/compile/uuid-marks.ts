// MySQL and SQLite store a `uuid` column as text. A mark on the column says that its values are converted to lower case.
import type * as K from 'kysely'
import { ast, MYSQL_UUID_COMMENT, type Node, SQLITE_UUID_TYPE } from '../core/index.ts'
import { compileMysql } from './compilers.ts'

const { is, raw, literal } = ast

const COMMENT = /(\bcomment\s*(['"])(?:\\.|\2\2|(?!\2)[^\\])*)\2/is

/** True for the definition of a `uuid` column that is not generated. */
export function isUuidDefinition(node: Node): node is K.ColumnDefinitionNode {
  if (!is(node, 'ColumnDefinitionNode') || node.generated) return false
  return is(node.dataType, 'DataTypeNode') && node.dataType.dataType === 'uuid'
}

export function withUuidMarks(engine: string, root: Node): Node {
  return ast.transformed(root, (node) => {
    if (!isUuidDefinition(node)) return node
    return engine === 'mysql' ? withComment(node) : { ...node, dataType: raw([SQLITE_UUID_TYPE]) }
  })
}

function withComment(column: K.ColumnDefinitionNode): K.ColumnDefinitionNode {
  const { frontModifiers = [], endModifiers = [] } = column
  const textOf = (modifier: Node): string => compileMysql(raw`${modifier}`).sql
  const text = [...frontModifiers, ...endModifiers].map(textOf).join(' ')
  // Generated in raw SQL, where no attribute may precede the expression.
  if (/\bas\s*\(/i.test(text.replace(COMMENT, ''))) return column
  if (!COMMENT.test(text))
    return { ...column, frontModifiers: [raw`comment ${literal(MYSQL_UUID_COMMENT)}`, ...frontModifiers] }
  // A column has one comment, so the application's gets the mark.
  const marked = (modifier: Node): Node =>
    COMMENT.test(textOf(modifier))
      ? raw([textOf(modifier).replace(COMMENT, `$1; ${MYSQL_UUID_COMMENT}$2`)])
      : modifier
  return { ...column, frontModifiers: frontModifiers.map(marked), endModifiers: endModifiers.map(marked) }
}
