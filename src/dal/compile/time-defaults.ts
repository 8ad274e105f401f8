// Column defaults that read the clock.
import type * as K from 'kysely'
import { replaceInSql } from '../../platform/base/index.ts'
import { ast, type Node } from '../core/index.ts'

const { is, raw } = ast

const NOW = /^\s*(?:current_timestamp|now\(\s*\))\s*$/i
const ZONELESS_TYPE = /^\s*(?:date|datetime|timestamp)\s*(?:\(\d\))?\s*(?:without time zone\s*)?$/i
/** A reading of PostgreSQL's clock with its precision. */
const CLOCK =
  /\b(?:(?:current_|local)timestamp\b(\s*\(\d\))?|current_date\b|(?:now|(?:transaction|statement|clock)_timestamp)\(\s*\))/gi

/** True for exactly `current_timestamp` or `now()`. */
export function isNow(node: Node): boolean {
  if (is(node, 'FunctionNode')) return node.arguments.length === 0 && NOW.test(`${node.func}()`)
  return is(node, 'RawNode') && node.parameters.length === 0 && NOW.test(node.sqlFragments[0] ?? '')
}

/** True for the types of PostgreSQL that store the session's local time when they are given the current time. */
export function isZoneless(type: string): boolean {
  return ZONELESS_TYPE.test(type)
}

/** An expression of PostgreSQL with the clock read in UTC. It stays as it is if it names a zone or reads no clock. */
export function inUtc(expression: Node): Node {
  const node = is(expression, 'FunctionNode') && isNow(expression) ? raw`now()` : expression
  if (!is(node, 'RawNode') || node.sqlFragments.some((text) => /time ?zone|timestamptz/i.test(text)))
    return node
  const translated = (found: string, precision = ''): string => {
    if (/^current_date/i.test(found)) return "((current_timestamp at time zone 'UTC')::date)"
    return `(${/^local/i.test(found) ? `current_timestamp${precision}` : found} at time zone 'UTC')`
  }
  const fragments = node.sqlFragments.map((text) => replaceInSql(text, 'postgres', CLOCK, translated))
  return fragments.every((text, at) => text === node.sqlFragments[at])
    ? node
    : raw(fragments, ...node.parameters)
}

/** The type of a column as it was declared. */
export function declaredType({ dataType }: K.ColumnDefinitionNode): string {
  return is(dataType, 'RawNode') ? dataType.sqlFragments.join('') : (dataType as K.DataTypeNode).dataType
}

export function withDefault(column: K.ColumnDefinitionNode, defaultValue: Node): K.ColumnDefinitionNode {
  return { ...column, defaultTo: { kind: 'DefaultValueNode', defaultValue } }
}
