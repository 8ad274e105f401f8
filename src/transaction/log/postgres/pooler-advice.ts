import { isFenbuError } from '../../../platform/base/index.ts'
import { engineError, TimeLimitError } from '../../../platform/engines/index.ts'
import type { LogEngine } from './log-schema.ts'

/**
 * Adds the remedy for PgBouncer to the timeouts of the log. A transaction writes its steps to the log while it holds a server
 * connection, so transactions that fill a pool which they share with the log all wait for it.
 */
export function withPoolerAdvice(engine: LogEngine): LogEngine {
  return {
    query: <Row>(...given: Parameters<LogEngine['query']>) => engine.query<Row>(...given).catch(advise),
    repeat: <Row>(...given: Parameters<LogEngine['repeat']>) => engine.repeat<Row>(...given).catch(advise),
    close: () => engine.close(),
  }
}

function advise(error: unknown): never {
  if (!isFenbuError(error, 'ENGINE_UNREACHABLE') || !(error.cause instanceof TimeLimitError)) throw error
  const text = `${error.message}; if the log is behind PgBouncer, transactions may hold all its server connections: give the log a pool of its own there, or connect it directly`
  throw engineError('ENGINE_UNREACHABLE', text, { cause: error.cause, outcome: error.outcome })
}
