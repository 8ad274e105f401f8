import { isFenbuError, shown, shownError } from '../../platform/base/index.ts'
import { engineError, isSocketError, isSqlRefusal } from '../../platform/engines/index.ts'
import type { WaitingEvents } from '../../transaction/internal.ts'
import { type OutboxDatabase, openOutboxDatabase, parseOutbox } from '../inspect/transactions/index.ts'
import { withDatabaseTls } from './database-tls.ts'
import { cliError } from './errors.ts'
import type { TlsFlags } from './tls.ts'

export interface NamedOutbox {
  /** The name in `--url`, or else its URL without credentials. */
  readonly database: string
  readonly events: WaitingEvents
}

const SCHEMA_NAME = /^[\p{L}\p{N}_-]{1,63}$/u

/** Opens the outbox of each `--url`, runs `action` and closes them. */
export async function withOutboxes(
  targets: readonly string[],
  schema: string | undefined,
  tls: TlsFlags,
  action: (outboxes: readonly NamedOutbox[]) => Promise<void>,
): Promise<void> {
  const parsed = targets
    .map((text) => parseOutbox('--url', text))
    .map((target) => ({ ...target, url: withDatabaseTls(target.url, tls) }))
  if (
    schema !== undefined &&
    !(SCHEMA_NAME.test(schema) && parsed.some(({ dialect }) => dialect === 'postgres'))
  )
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--schema is ${shown(schema)}; allowed: up to 63 letters, digits, _ and -, on PostgreSQL only`,
    )
  const opened: OutboxDatabase[] = []
  try {
    const outboxes: NamedOutbox[] = []
    for (const target of parsed) {
      const each = await openOutboxDatabase(target, schema)
      opened.push(each)
      outboxes.push({ database: target.name, events: await each.events() })
    }
    await action(outboxes)
  } catch (cause) {
    if (isFenbuError(cause)) throw cause
    if (parsed.some(({ dialect }) => isSqlRefusal(dialect, cause)))
      throw engineError('ENGINE_REFUSED', shownError(cause), { cause })
    throw isSocketError(cause) ? engineError('ENGINE_UNREACHABLE', shownError(cause), { cause }) : cause
  } finally {
    await Promise.allSettled(opened.map(({ close }) => close()))
  }
}
