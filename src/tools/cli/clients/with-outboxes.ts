import type { WaitingEvents } from '../../../outbox/internal.ts'
import { type OutboxDatabase, openOutboxDatabase } from '../../inspect/transactions/index.ts'
import type { TlsFlags } from '../input/tls.ts'
import { checkSchemaFlag, targetOf, withEngineCode } from './database-targets.ts'

export interface NamedOutbox {
  /** The name in `--url`, or else its URL without credentials. */
  readonly database: string
  readonly events: WaitingEvents
}

/** Opens the outbox of each `--url`, runs `action` and closes them. */
export async function withOutboxes(
  targets: readonly string[],
  schema: string | undefined,
  tls: TlsFlags,
  action: (outboxes: readonly NamedOutbox[]) => Promise<void>,
): Promise<void> {
  const parsed = targets.map((url) => targetOf(url, tls))
  checkSchemaFlag(schema, parsed)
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
    throw withEngineCode(cause, parsed)
  } finally {
    await Promise.allSettled(opened.map(({ close }) => close()))
  }
}
