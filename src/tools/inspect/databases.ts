// Questions that go to several databases, of which some may be down.
import { nodeTimers } from '../../platform/host/index.ts'
import { withinTime } from './connections.ts'
import {
  type DatabaseSource,
  databasesOf,
  failureOf,
  type InspectSettings,
  notConfigured,
} from './settings.ts'
import type { DatabaseTarget } from './transactions/index.ts'
import type { Answers } from './types.ts'

/** Time limit of one database in a poll, and of its statements on MySQL, in ms. It is below that of the whole poll. */
export const STATEMENT_MS_MAX = 25_000

/** Like `databasesOf`. Throws `INSPECT_NOT_CONFIGURED` if there are none. */
export function targetsOf(settings: InspectSettings, source: DatabaseSource): readonly DatabaseTarget[] {
  const all = databasesOf(settings, source)
  if (all.length === 0) throw notConfigured(source)
  return all
}

/** Rejects only if no database answers. */
export async function askEach<Item>(
  source: DatabaseSource,
  targets: readonly DatabaseTarget[],
  read: (target: DatabaseTarget, signal: AbortSignal) => Promise<readonly Item[]>,
  signal: AbortSignal | undefined,
): Promise<Answers<Item>> {
  const answers = await Promise.allSettled(
    targets.map((target) =>
      withinTime(nodeTimers, { timeoutMs: STATEMENT_MS_MAX, signal }, (limit) => read(target, limit)),
    ),
  )
  const items = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
  const errors = answers.flatMap((answer, at) =>
    answer.status === 'rejected' ? { name: targets[at]!.name, error: answer.reason } : [],
  )
  const [first] = errors
  if (first === undefined) return { items }
  if (errors.length === targets.length) throw first.error

  const lines = errors.map(({ name, error }) => {
    const { message } = failureOf(error)
    return message.startsWith(`${name} `) ? message : `${name}: ${message}`
  })
  return { items, failure: { ...failureOf(first.error, source), message: lines.join('\n') } }
}
