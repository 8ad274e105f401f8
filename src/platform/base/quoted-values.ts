// The parts of an error's message that quote the application's data. Its caller gets them, but no log record or warning does.
import { propertyOf } from './error.ts'

const LEFT_OUT = '…'
/** Most errors of a chain of causes that are examined. A chain may be circular. */
const CAUSES_MAX = 8
/** V8 quotes up to 40 characters of the text that `JSON.parse` refuses. */
const JSON_EXCERPT = /(?:Unexpected token '.{1,2}', )?(?:\.\.\.)?".{0,60}"(?:\.\.\.)? is not valid JSON/gs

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
    const { code, data, message, query, params } = Object(error)

    // Drizzle prints the statement with its parameters. Its cause has the reason.
    if (typeof query === 'string' && Array.isArray(params))
      return [String(message).replace(/^Failed query: /, '')]

    // This error is rebuilt in the caller's process.
    if (code === 'RPC_INPUT_INVALID') return data.issues.map((issue: Error) => String(issue.message))
    return quotations.get(Object(error)) ?? []
  } catch {
    return []
  }
}
