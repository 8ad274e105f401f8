import { log, useLogger } from '../../../platform/telemetry/index.ts'
import { printMessage } from '../output/output.ts'

export const LOG_LEVELS = ['info', 'warn', 'error'] as const
export const LOG_FORMATS = ['text', 'json'] as const

export interface LogFlags {
  readonly logLevel: (typeof LOG_LEVELS)[number]
  readonly logFormat: (typeof LOG_FORMATS)[number]
}

type Fields = Readonly<Record<string, unknown>>

/** Writes the log records and warnings of this process to stderr, one line each, until the result is called. */
export function startServerLog({ logLevel, logFormat }: LogFlags): () => void {
  const writer = (level: LogFlags['logLevel']) => (msg: string, fields: Fields) => {
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(logLevel)) return
    const time = new Date().toISOString()
    if (logFormat === 'json') printMessage(JSON.stringify({ time, level, msg, ...fields }))
    else printMessage([time, level.toUpperCase().padEnd(5), msg, ...pairsOf(fields)].join(' '))
  }
  const stop = useLogger({ info: writer('info'), warn: writer('warn'), error: writer('error') })
  // Node's own listener prints warnings without a time, and over several lines.
  const printers = process.listeners('warning')
  const onWarning = ({ name, message }: Error): void => log('warning', { type: name, problem: message })
  // A server must outlive the reader of its log.
  const ignore = (): void => undefined
  process.removeAllListeners('warning').on('warning', onWarning)
  process.stderr.on('error', ignore)
  return () => {
    stop()
    process.off('warning', onWarning)
    for (const printer of printers) process.on('warning', printer)
  }
}

function pairsOf(fields: Fields): readonly string[] {
  return Object.entries(fields).map(([name, value]) => {
    const isBare = typeof value === 'string' && /^[\w.:/-]+$/.test(value)
    return `${name}=${isBare ? value : JSON.stringify(value)}`
  })
}
