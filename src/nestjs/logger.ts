import { Logger as NestLogger } from '@nestjs/common'
import { describeError } from '../platform/base/index.ts'
import type { Logger } from '../platform/telemetry/index.ts'

type Fields = Readonly<Record<string, unknown>> & {
  readonly event?: string
  readonly error?: { readonly stack?: string }
}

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
  const line = `${text}${error === undefined ? '' : `: ${describeError(error)}`} (${pairs.join(' ')})`
  // Text from peers must not be able to begin a log entry of its own.
  return line.replace(/\s*[\r\n]\s*/g, ' ')
}

function shownValue(value: unknown): string {
  return typeof value === 'string' && /^[^\s"=()]+$/.test(value) ? value : JSON.stringify(value)
}
