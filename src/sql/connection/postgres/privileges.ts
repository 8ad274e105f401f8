import { classifySqlError } from '../sql-errors.ts'

/**
 * The end of a message about a failed statement, or nothing if the statement has not lacked a privilege. PostgreSQL names
 * the object that it has denied, but not the privilege.
 */
export function privilegeAdvice(error: unknown, statement: string): string {
  if (classifySqlError('postgres', error) !== 'missing-privilege') return ''
  return /\bcreate (?:table|schema)\b/i.test(statement)
    ? '; the role needs the CREATE privilege, unless fenbu schema migrate has created the tables'
    : "; the role needs select, insert, update and delete on fenbu's tables, and usage on their schema"
}
