import { AS_TEXT } from '../../../orm/internal.ts'
import { pgClientProxy } from '../proxy/pg-client.ts'
import { StatementGuard } from '../proxy/statement-guard.ts'
import type { Session } from '../session.ts'
import { withLiterals } from './queries.ts'

interface Result {
  readonly command?: string
  readonly rows: readonly unknown[]
}

export interface PoolClient {
  query(config: object): Promise<Result>
  release(isLost: boolean): void
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
}

/** Statements of a session return only `text` columns, or go through `selectJson`: Kysely has no way to override parsers. */
export function postgresSession(
  client: PoolClient,
  release: Session['release'] = (isLost) => client.release(isLost),
): Session {
  // The pool does not listen to a borrowed client, and an unhandled `error` event would end the process.
  const ignore = (): void => {}
  client.on('error', ignore)
  const deferred: {
    readonly text: string
    readonly onRows: ((rows: readonly unknown[]) => void) | undefined
  }[] = []
  const failed = (error: unknown): never => {
    guard.noteFailure(error)
    throw error
  }
  const query = <Row>(text: string, values?: readonly unknown[]): Promise<readonly Row[]> => {
    if (deferred.length === 0)
      return client.query({ text, values, types: AS_TEXT }).then(lastRows<Row>, failed)
    const before = deferred.splice(0)
    const message = `${before
      .map(
        (each) => `${each.text};
`,
      )
      .join('')}${withLiterals(text, values)}`
    return client.query({ text: message, types: AS_TEXT }).then((results) => {
      for (const [at, { onRows }] of before.entries()) onRows?.((results as unknown as Result[])[at]!.rows)
      return lastRows<Row>(results)
    }, failed)
  }
  const guard = postgresGuard({ query })
  return {
    handle: client,
    guard,
    lend(revocation) {
      guard.revocation = revocation
      return pgClientProxy(client, guard)
    },
    query,
    defer: (text, values, onRows) => void deferred.push({ text: withLiterals(text, values), onRows }),
    release(isLost) {
      release(isLost || guard.isOnReadOnlyServer)
      client.off('error', ignore)
    },
  }
}

/** A message with several statements has a result for each. Returns the rows of the last one before any COMMIT. */
function lastRows<Row>(result: Result | readonly Result[]): readonly Row[] {
  return ('rows' in result ? result : result.findLast(({ command }) => command !== 'COMMIT')!)
    .rows as readonly Row[]
}

export function postgresGuard(session: Pick<Session, 'query'>): StatementGuard {
  const setting = async (name: string): Promise<string> =>
    (await session.query<{ value: string }>(`select current_setting('${name}') as value`))[0]!.value
  return new StatementGuard({
    syntax: 'postgres',
    isolation: () => setting('transaction_isolation'),
    backslashQuotes: async () => ((await setting('standard_conforming_strings')) === 'on' ? '' : `'`),
  })
}
