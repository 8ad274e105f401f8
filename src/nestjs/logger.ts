import { Logger as NestLogger } from '@nestjs/common'
import { describeError, escapeControls } from '../platform/base/index.ts'
import type { Logger } from '../platform/telemetry/index.ts'

/** An error as a log record describes it. */
interface LoggedError {
  readonly message: string
  readonly stack?: string
  readonly cause?: LoggedError
}

type Fields = Readonly<Record<string, unknown>> & {
  readonly event?: string
  readonly error?: LoggedError
}

const LINE_BREAK = /\s*[\r\n]\s*/g

const nestLogger = new NestLogger('fenbu')

/** Writes each record to Nest's logger as one line of text, because Nest prints an object over many lines. */
export const NEST_LOGGER: Logger = {
  info: (message, fields: Fields) => nestLogger.log(lineOf(message, fields)),
  warn: (message, fields: Fields) => nestLogger.warn(lineOf(message, fields)),
  error: (message, fields: Fields) => nestLogger.error(lineOf(message, fields), fields.error?.stack),
}

function lineOf(message: string, { error, ...fields }: Fields): string {
  // The message of the event `warning` says nothing of its own.
  const { problem, ...others } = fields
  const isWarning = fields.event === 'warning'
  const text = isWarning ? String(problem) : message
  const pairs = Object.entries(isWarning ? others : fields).map(
    ([name, value]) => `${name}=${shownValue(value)}`,
  )
  const line = `${text}${error === undefined ? '' : `: ${describeError(unwrapped(error))}`} (${pairs.join(' ')})`
  // Text from peers must not be able to begin a log entry of its own.
  return escapeControls(line.replace(LINE_BREAK, ' '))
}

/** Replaces the line breaks of a logged error and of its causes, which a description would escape. */
function unwrapped(error: LoggedError): LoggedError {
  const { message, cause } = error
  return { ...error, message: message.replace(LINE_BREAK, ' '), ...(cause && { cause: unwrapped(cause) }) }
}

function shownValue(value: unknown): string {
  return typeof value === 'string' && /^[^\s"=()]+$/.test(value) ? value : JSON.stringify(value)
}
