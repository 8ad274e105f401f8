// The parts of an error's message that quote the application's data. Its caller gets them, but no log record or warning does.
import { propertyOf } from './error.ts'

const LEFT_OUT = '…'
/** Most errors of a chain of causes that are examined. A chain may be circular. */
const CAUSES_MAX = 8
/** V8 quotes up to 40 characters of the text that `JSON.parse` refuses. */
const JSON_EXCERPT = /(?:Unexpected token '.{1,2}', )?(?:\.\.\.)?".{0,60}"(?:\.\.\.)? is not valid JSON/gs
/** MySQL's errors 1062, 1292 and 1366, and PostgreSQL's 22P02, which quote the value that they refuse. */
const REFUSED_VALUE =
  /(?:Duplicate entry|[Ii]ncorrect \w+ value:) ('.*?')(?: for (?:key|column)|$)|invalid input (?:syntax for type|value for enum) [^:]{1,100}: (".*")/s

const quotations = new WeakMap<object, readonly string[]>()

/** Declares that these parts of an error's message quote a value. Returns the error. */
export function quoting<Failure extends object>(error: Failure, parts: readonly string[]): Failure {
  quotations.set(error, parts)
  return error
}

/** Like `quoting`, for the issues of a schema. Their paths stay, but many validators put the value into their messages. */
export function quotingIssues<Failure extends object>(
  error: Failure,
  issues: readonly { readonly message: string }[],
): Failure {
  return quoting(
    error,
    issues.map(({ message }) => message),
  )
}

/** Removes from `text` whatever the error or one of its causes quotes. An outer message often repeats an inner one. Never throws. */
export function withoutQuotedValues(text: string, error: unknown): string {
  let rest = text
  for (let each = error, depth = 0; each && depth < CAUSES_MAX; each = propertyOf(each, 'cause'), depth++)
    for (const part of quotedPartsOf(each)) if (part !== '') rest = rest.replaceAll(part, LEFT_OUT)
  return rest.includes(' is not valid JSON') ? rest.replace(JSON_EXCERPT, 'a text is not valid JSON') : rest
}

function quotedPartsOf(error: unknown): readonly string[] {
  try {
    const { code, data } = Object(error)

    // This error is rebuilt in the caller's process.
    if (code === 'RPC_INPUT_INVALID') return data.issues.map((issue: Error) => String(issue.message))
    return quotations.get(Object(error)) ?? partsOfSqlError(Object(error))
  } catch {
    return []
  }
}

/** The parts in which a database or an ORM repeats the parameters of a statement. */
function partsOfSqlError(error: Readonly<Record<string, unknown>>): readonly string[] {
  const { name, code, query, params, sqlMessage } = error
  const message = String(error['message'])

  // Drizzle prints the statement with its parameters. Its cause has the reason.
  if (typeof query === 'string' && Array.isArray(params)) return [message.replace(/^Failed query: /, '')]

  // Prisma prints the call with its arguments between its first line and its last one, which has the reason.
  if (name === 'PrismaClientValidationError') return [message.trim().split('\n').slice(1, -1).join('\n')]

  // Knex puts the statement with its values, and ` - `, before the message of a driver for MySQL or SQLite.
  const isOfKnexDriver = typeof sqlMessage === 'string' || String(code).startsWith('SQLITE_')
  const reasonAt = message.lastIndexOf(typeof sqlMessage === 'string' ? ` - ${sqlMessage}` : ' - ')
  const statement = isOfKnexDriver && reasonAt > 0 ? [message.slice(0, reasonAt)] : []
  return [
    ...statement,
    ...(REFUSED_VALUE.exec(message.slice(statement[0]?.length))?.slice(1).filter(Boolean) ?? []),
  ]
}
